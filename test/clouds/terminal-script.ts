/** Simulates a terminal session by running a script's commands one at a time in a single shell. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';

import { LOOPBACK_ONLY, SHARED_CACHE } from '../shared-cache.ts';
import { BELT } from '../program.ts';

const BIN = path.dirname(BELT);

export interface CommandResult {
  readonly command: string;
  readonly exit: number;
  /** Stdout and stderr, interleaved. */
  readonly output: string;
  readonly ms: number;
}

export interface Session {
  readonly results: readonly CommandResult[];
  /** The commands with a non-zero exit code. */
  readonly errors: readonly CommandResult[];
}

/**
 * Runs each line of `script` in a shell in `folder`, with belt on the PATH. Skips empty lines and comments. The shell
 * gets a minimal environment plus `env`.
 */
export async function runScript(
  script: string,
  folder: string,
  env: Readonly<Record<string, string>>,
): Promise<Session> {
  const shell = spawn('bash', ['--norc', '--noprofile'], {
    cwd: folder,
    env: {
      PATH: `${BIN}:${process.env['PATH'] ?? ''}`,
      HOME: folder,
      ...SHARED_CACHE,
      ...LOOPBACK_ONLY,
      SHELL: '/bin/bash',
      ...env,
    },
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  shell.stdout.setEncoding('utf8');
  shell.stdin.write('exec 2>&1\n');
  const results: CommandResult[] = [];
  const lines = script.split('\n').map((line) => line.replace(/\s+#.*$/, '').trim());
  for (const command of lines.filter((one) => one !== '' && !one.startsWith('#'))) {
    const startMs = performance.now();
    const { exit, output } = await runCommand(shell, command);
    results.push({ command, exit, output, ms: performance.now() - startMs });
  }
  shell.stdin.end();
  await once(shell, 'close');
  return { results, errors: results.filter(({ exit }) => exit !== 0) };
}

/** Runs a command and reads until the shell prints its exit code, after a marker that no output contains. */
function runCommand(shell: ReturnType<typeof spawn>, line: string): Promise<{ exit: number; output: string }> {
  return new Promise((resolve, reject) => {
    let output = '';
    const onOutput = (text: string): void => {
      output += text;
      // biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
      const [all, exit] = /\u0001(\d+)\n$/.exec(output) ?? [];
      if (all === undefined) return;
      shell.stdout?.off('data', onOutput);
      shell.off('close', onClose);
      resolve({ exit: Number(exit), output: output.slice(0, -all.length) });
    };
    const onClose = (): void => reject(new Error(`the shell exited at: ${line}\n${output}`));
    shell.stdout?.on('data', onOutput);
    shell.once('close', onClose);
    // Redirect stdin, so that a command cannot consume the following lines.
    shell.stdin?.write(`${line}${/<\s*\S+$/.test(line) ? '' : ' </dev/null'}\nprintf '\\1%d\\n' $?\n`);
  });
}

/** Summarizes a session on one line. */
export function summarize(name: string, { results, errors }: Session): string {
  const seconds = results.reduce((sum, { ms }) => sum + ms, 0) / 1_000;
  return `first hour on ${name}: ${results.length} commands, ${errors.length} errors, ${seconds.toFixed(0)} s`;
}
