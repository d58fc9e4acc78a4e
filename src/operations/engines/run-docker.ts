/** Runs the docker client on the operator's computer. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

import { interruption, within } from '../../concurrency/clock.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Ports } from '../../workspace/workspace.ts';
import { noteSpent } from '../../files/spent-buffers.ts';

/** The most output that is kept of each stream, in characters. */
export const OUTPUT_MAX = 32 * 1024 * 1024;

/** The limit for a call that transfers no image. */
const TIMEOUT_MS = 300_000;

export interface DockerRun {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface DockerRunOptions {
  readonly input?: string;
  /** Receives stdout, which is then not returned. */
  readonly output?: Writable;
  /** Called with each piece of text that docker prints. */
  readonly onText?: (text: string) => void;
  /** Null for work whose duration depends on an image's size or on the user's command. Default: five minutes. */
  readonly timeoutMs?: number | null;
}

/** Resolves with any exit code. Throws `config` if docker is not installed, `timeout` and `interrupted`. */
export async function runDocker(
  { cwd, env, signal, dockerCli }: Pick<Ports, 'cwd' | 'env' | 'signal' | 'dockerCli'>,
  args: readonly string[],
  { input, output, onText, timeoutMs = TIMEOUT_MS }: DockerRunOptions = {},
): Promise<DockerRun> {
  if (dockerCli !== undefined) return dockerCli(args, input);

  const limited = timeoutMs === null ? signal : within(timeoutMs, signal);
  const child = spawn('docker', args, { cwd, env, signal: limited });
  child.stdin.on('error', () => undefined).end(input);
  const read = async (stream: Readable): Promise<string> => {
    let text = '';
    for await (const chunk of stream.setEncoding('utf8') as AsyncIterable<string>) {
      text = (text + chunk).slice(-OUTPUT_MAX);
      onText?.(chunk);
    }
    return text;
  };
  try {
    const piped =
      output &&
      pipeline(
        child.stdout.on('data', (chunk: Buffer) => noteSpent(chunk.length)),
        output,
      ).then(
        () => null,
        (error: unknown) => error,
      );
    const [[code], stdout, stderr, failure] = await Promise.all([
      once(child, 'close') as Promise<[number | null]>,
      piped === undefined ? read(child.stdout) : '',
      read(child.stderr),
      piped,
    ]);
    // If docker failed by itself, its own message is the better one.
    if (failure && (code === 0 || code === null)) throw failure;
    return { code, stdout, stderr };
  } catch (error) {
    if (signal.aborted) throw interruption(signal);
    if (limited.aborted)
      throw new BeltError('timeout', `Timed out waiting for docker ${args.find((arg) => /^[a-z]+$/.test(arg)) ?? ''}`, {
        hint: { commands: [cmd`docker info`], rerun: true },
      });
    if (child.pid !== undefined) throw error;
    throw new BeltError('config', 'This command requires the Docker CLI, which is not installed on this computer', {
      cause: error,
      hint: 'Install it with the Compose plugin: https://docs.docker.com/engine/install/',
    });
  }
}
