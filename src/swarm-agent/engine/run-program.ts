/** Runs system programs for the agent. */
import { programOutput } from '../../concurrency/subprocess.ts';

/** Runs a program with the given stdin and returns its stdout. Rejects if the program fails. */
export type RunProgram = (program: string, args: readonly string[], stdin: string) => Promise<string>;

const SYSTEM = { timeoutMs: 10_000, env: { PATH: '/usr/sbin:/sbin:/usr/bin:/bin', LC_ALL: 'C' } } as const;

export const runProgram: RunProgram = (program, args, input) => programOutput(program, args, { ...SYSTEM, input });
