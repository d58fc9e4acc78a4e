/** Runs system programs for the agent. */
import { execFile } from 'node:child_process';

/** Runs a program with the given stdin and returns its stdout. Rejects if the program fails. */
export type RunProgram = (program: string, args: readonly string[], stdin: string) => Promise<string>;

/** A program's timeout in ms, and its maximum output in bytes. */
const PROGRAM = { timeout: 10_000, maxBuffer: 16 * 1024 * 1024 } as const;

export const runProgram: RunProgram = (program, args, stdin) =>
  new Promise((resolve, reject) => {
    const env = { PATH: '/usr/sbin:/sbin:/usr/bin:/bin', LC_ALL: 'C' };
    const child = execFile(program, [...args], { ...PROGRAM, env }, (error, stdout, stderr) =>
      error === null ? resolve(stdout) : reject(new Error(stderr.trim() || error.message, { cause: error })),
    );
    child.stdin?.on('error', () => {});
    child.stdin?.end(stdin);
  });
