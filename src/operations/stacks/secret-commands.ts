/** Runs the commands of secrets with `driver: exec`. A project may come from someone else, so each requires consent. */
import { spawn } from 'node:child_process';
import { hash as computeHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { addAbortSignal } from 'node:stream';

import { within } from '../../concurrency/clock.ts';
import { claimHash, type FileClaim } from '../../config/consent.ts';
import { BeltError, cmd } from '../../errors.ts';
import { currentUser, ownershipProblem } from '../../files/own-folder.ts';
import { formatCommand } from '../../hint.ts';
import { unescaped } from '../../planning/stacks/compose.ts';
import { CONTENT_BYTES_MAX } from '../../planning/stacks/convert.ts';
import { requireApproval } from '../../workspace/consent.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { LoadedProject } from './read-compose.ts';

const COMMAND_MS = 60_000;
const PROGRAM_BYTES_MAX = 256 << 20;
const WORD = /(?:[^\s'"\\|&;<>`]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+/gs;
const INTERPRETER = /^((ba|da|z)?sh|env|node|perl|php|python[\d.]*|ruby)$/;

interface SecretCommand {
  readonly key: string;
  readonly words: readonly string[];
  readonly claim: FileClaim;
}

/** Splits a command as a shell would. Null for an open quote, or for syntax that requires a shell. */
export function splitCommand(command: string): string[] | null {
  if (command.replaceAll(WORD, '').trim() !== '') return null;
  const unquote = (_all: string, escaped?: string, single?: string, double = ''): string =>
    escaped ?? single ?? double.replaceAll(/\\(["\\$`])/g, '$1');
  return command.match(WORD)?.map((word) => word.replaceAll(/\\(.)|'([^']*)'|"((?:[^"\\]|\\.)*)"/gs, unquote)) ?? null;
}

/** The digests of the project's programs that the command names, so that an edited script is asked about again. */
function programsIn([program = '', ...args]: readonly string[], folder: string): string[] {
  const scripts = INTERPRETER.test(path.basename(program))
    ? args.flatMap((word) => [word, ...word.split(/[\s|&;()]+/)])
    : [];
  return [...new Set([program, ...scripts])].flatMap((word) => {
    const file = path.resolve(folder, word);
    if (!file.startsWith(folder + path.sep) || !isProgram(file)) return [];
    const user = currentUser();
    const why = user === null ? null : ownershipProblem(file, user);
    if (why !== null)
      throw new BeltError('refused', `Refusing to run a program that other users can modify: ${why}`, {
        hint: cmd`ls -l ${file}`,
      });
    return computeHash('sha256', readFileSync(file));
  });
}

function isProgram(file: string): boolean {
  try {
    const facts = statSync(file);
    return facts.isFile() && facts.size <= PROGRAM_BYTES_MAX;
  } catch {
    // An argument need not be a valid path.
    return false;
  }
}

/** The commands of the secrets that a service uses. Throws `config` for an invalid one. */
export function secretCommands({ project, folder }: LoadedProject): SecretCommand[] {
  const used = Object.values(project.services).flatMap(({ secrets }) => secrets.map(({ source }) => source));
  return Object.entries(project.secrets).flatMap(([key, { driver, driver_opts: options, external }]) => {
    if (driver !== 'exec' || external || !used.includes(key)) return [];
    const command = unescaped(String(options?.['command'] ?? ''));
    const words = splitCommand(command);
    if (words === null)
      throw new BeltError('config', `Secret ${key} requires a valid driver_opts.command`, {
        hint: "The command runs without a shell. For a pipe, write: sh -c 'FIRST | SECOND'",
      });
    const does = `runs ${JSON.stringify(command)} on this computer with your permissions`;
    const hash = claimHash(folder, 'secret', key, words, programsIn(words, folder));
    return {
      key,
      words,
      claim: { key: `secrets.${key}`, place: `Stack ${project.name}`, first: 'ask' as const, does, hash },
    };
  });
}

/** Each secret's value, by key. Throws `protected` without consent, and `failed`. */
export async function runSecretCommands(ws: WorkspaceView, loaded: LoadedProject): Promise<Map<string, Uint8Array>> {
  const commands = secretCommands(loaded);
  const { files, envFiles, profiles, name } = loaded.request;
  const flags = Object.entries({ 'compose-file': files, 'env-file': envFiles, profile: profiles }).flatMap(
    ([flag, values]) => values.map((value) => `--${flag}=${value}`),
  );
  await requireApproval(
    ws,
    commands.map(({ claim }) => claim),
    formatCommand(['belt', 'stack', 'config', '--trust', ...flags, ...(name ? [name] : [])]),
  );
  const outputs = new Map<string, Uint8Array>();
  // One at a time, because a password manager may prompt on the terminal.
  for (const command of commands) outputs.set(command.key, await run(ws, command, loaded.folder));
  return outputs;
}

async function run(ws: WorkspaceView, { key, words }: SecretCommand, cwd: string): Promise<Buffer> {
  const [program = '', ...args] = words;
  const signal = within(COMMAND_MS, ws.signal);
  const child = spawn(program, args, { cwd, env: ws.ports.env, stdio: ['ignore', 'pipe', 'inherit'] });
  const read = async (): Promise<Buffer> => {
    let output = Buffer.alloc(0);
    for await (const chunk of addAbortSignal(signal, child.stdout)) {
      output = Buffer.concat([output, chunk]);
      if (output.length > CONTENT_BYTES_MAX.secret + 2)
        throw new Error(`it printed more than ${CONTENT_BYTES_MAX.secret} bytes`);
    }
    return output;
  };
  try {
    const [[code, killedBy], output] = await Promise.all([once(child, 'exit', { signal }), read()]);
    if (code !== 0) throw new Error(`it exited with ${code ?? killedBy}`);
    return output.at(-1) === 10 ? output.subarray(0, output.at(-2) === 13 ? -2 : -1) : output;
  } catch (error) {
    if (child.pid !== undefined) child.kill('SIGKILL');
    ws.signal.throwIfAborted();
    const why = signal.aborted ? `it timed out after ${COMMAND_MS / 1000}s` : (error as Error).message;
    throw new BeltError('failed', `Failed to get secret ${key} from ${program}: ${why}. Nothing was changed.`, {
      hint: `Check that the secret's command works in ${cwd}.`,
    });
  }
}
