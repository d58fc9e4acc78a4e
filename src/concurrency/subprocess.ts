/** Runs another program to its end, without a shell. Daemons and programs that stream use `spawn` directly. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';

import { waitingFor } from './trace.ts';

interface StartOptions {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal;
  /** The program's standard input. */
  readonly input?: string | Uint8Array | undefined;
}

export interface ProgramOptions extends StartOptions {
  readonly timeoutMs?: number;
  /** The limit for each output stream. Default: 16 MiB. */
  readonly maxBytes?: number;
  /** Ends the program after a timeout. Default: SIGTERM, which lets a script clean up. */
  readonly killSignal?: NodeJS.Signals;
  readonly encoding?: 'utf8' | 'latin1';
}

export interface ProgramResult {
  readonly stdout: string;
  readonly stderr: string;
  /** Null if the program did not start or was killed. */
  readonly code: number | null;
  /** Null after exit code 0. Otherwise the last line of stderr, or the system's reason. */
  readonly failure: string | null;
  readonly isMissing: boolean;
  readonly isTimedOut: boolean;
}

/** Collects the program's output. A failure is a result. */
export function tryProgram(program: string, args: readonly string[], options: ProgramOptions): Promise<ProgramResult> {
  const { input, timeoutMs: timeout, maxBytes: maxBuffer = 16 << 20, encoding = 'utf8', ...rest } = options;
  const ended = new Promise<ProgramResult>((resolve) => {
    const child = execFile(program, args, { ...rest, timeout, maxBuffer, encoding }, (error, stdout, stderr) => {
      const code = error === null ? 0 : error.code;
      resolve({
        stdout,
        stderr,
        code: typeof code === 'number' ? code : null,
        failure: error && (stderr.trim().split('\n').at(-1) || error.message.trim()),
        // A failed search ends with EACCES if PATH has a directory that this user cannot read.
        isMissing: code === 'ENOENT' || (code === 'EACCES' && !program.includes('/')),
        isTimedOut: error?.killed === true,
      });
    });
    child.stdin?.on('error', () => undefined).end(input);
  });
  return waitingFor(program, ended);
}

/** Returns the program's standard output. Rejects with its standard error as the message if it fails. */
export async function programOutput(
  program: string,
  args: readonly string[],
  options: ProgramOptions,
): Promise<string> {
  const { stdout, stderr, failure, isMissing } = await tryProgram(program, args, options);
  if (failure !== null) throw new Error(isMissing ? `${program} not found in PATH` : stderr.trim() || failure);
  return stdout;
}

/** Runs the program on belt's own terminal. `signal` in the result is a name such as `TERM`. */
export async function runAttached(
  program: string,
  args: readonly string[],
  { input, stdout = 'inherit', ...options }: StartOptions & { readonly stdout?: 'inherit' | 'ignore' },
): Promise<{ readonly code: number | null; readonly signal: string | null }> {
  const child = spawn(program, args, {
    ...options,
    stdio: [input === undefined ? 'inherit' : 'pipe', stdout, 'inherit'],
  });
  child.stdin?.on('error', () => undefined).end(input);
  const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
  return { code, signal: signal?.replace(/^SIG/, '') ?? null };
}
