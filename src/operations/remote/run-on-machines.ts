/** Runs a shell command on many machines, streams the output, and returns one outcome per machine. */
import { Readable } from 'node:stream';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, type Outcome } from '../../errors.ts';
import { SharedInput } from '../../files/shared-input.ts';
import type { MachineRecord } from '../../state/state.ts';
import { compressNames } from '../../range/compress.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { ExitStatus } from '../../ssh/channel.ts';
import { exitCodeOf } from '../../ssh/exit-code.ts';
import { readLines } from '../../ssh/lines.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** Total output kept, in characters. JSON escaping can grow it sixfold, and a string holds at most 2^29. */
const BUFFERED_MAX = 64 << 20;

/** Receives each output line with its newline, or raw bytes. A returned promise is awaited before the next call. */
export type OnOutput = (name: string, stream: 'stdout' | 'stderr', output: string | Uint8Array) => Promise<void> | void;

export interface RunResult {
  readonly status: ExitStatus;
  /** Empty if the output was streamed. */
  readonly stdout: string;
  readonly stderr: string;
}

interface RunOptions {
  readonly concurrency: number;
  readonly onOutput: OnOutput | null;
  readonly byLine?: boolean;
  readonly withStdin?: boolean;
}

/** The operator's stdin for several machines; null if it is a terminal. */
export function shareStdin({ ports }: Workspace): SharedInput | null {
  const stdin = ports.pipedStdin?.() ?? null;
  return stdin === null ? null : new SharedInput(stdin);
}

/**
 * Runs `commandFor` on up to `concurrency` machines at a time. Without `onOutput` the output is kept. A single machine's
 * output may be binary, and is passed on unchanged unless `byLine`. Throws `unknown_machine` beforehand.
 */
export async function runOnMachines(
  ws: Workspace,
  names: readonly string[],
  commandFor: (machine: MachineRecord) => string,
  { concurrency, onOutput, byLine = false, withStdin = false }: RunOptions,
): Promise<Outcome<RunResult>[]> {
  const cluster = ws.cluster();
  const machines = await requireMachines(ws, cluster, names);
  const access = new RemoteAccess(ws, cluster);
  await using stdin = withStdin ? shareStdin(ws) : null;
  let buffered = 0;
  const outcomes = await runAll(
    machines,
    async (machine, signal): Promise<RunResult> => {
      await using connection = await access.connect(machine, signal);
      const streamOptions = { raw: machines.length === 1 && !byLine, input: stdin ?? '' };
      if (onOutput !== null)
        return await streamCommand(connection, machine.name, commandFor(machine), onOutput, signal, streamOptions);
      const parts = { stdout: [] as Uint8Array[], stderr: [] as Uint8Array[] };
      let size = 0;
      const keep: OnOutput = (_name, stream, bytes) => {
        size += bytes.length;
        if (buffered + size <= BUFFERED_MAX) parts[stream].push(bytes as Uint8Array);
      };
      const { status } = await streamCommand(connection, machine.name, commandFor(machine), keep, signal, {
        ...streamOptions,
        raw: true,
      });
      if (buffered + size > BUFFERED_MAX) throw outputLimitError(machine, status);
      buffered += size;
      return { status, stdout: Buffer.concat(parts.stdout).toString(), stderr: Buffer.concat(parts.stderr).toString() };
    },
    { limit: concurrency, signal: ws.signal, nameOf: (machine) => machine.name },
  );
  await access.pinNewKeys();
  ws.signal.throwIfAborted();
  return outcomes;
}

function outputLimitError({ name }: MachineRecord, status: ExitStatus): BeltError {
  const message = `The command exited with ${exitCodeOf(status)}. Its output was dropped, because the output of all machines exceeds ${BUFFERED_MAX >> 20} MiB.`;
  return new BeltError('remote_command', message, { machine: name, hint: 'Omit --json to stream all output.' });
}

/** Runs a command with optional `input` on stdin. Streams its output by line, or as raw bytes with `raw`. */
export async function streamCommand(
  connection: SshConnection,
  name: string,
  command: string,
  onOutput: OnOutput,
  signal: AbortSignal,
  { input = '', raw = false }: { readonly input?: string | SharedInput; readonly raw?: boolean } = {},
): Promise<RunResult> {
  const stream = await connection.stream(command, { signal });
  const failedInput = new Promise<never>((_, reject) => {
    if (typeof input === 'string') return void stream.stdin.end(input);
    // A read error must not look like the end of the input. A command that exits early is not an error.
    const source = Readable.from(input.read(), { objectMode: false });
    source.once('error', (cause) =>
      reject(new BeltError('failed', `Failed to read stdin: ${cause.message}`, { cause })),
    );
    source.pipe(stream.stdin.on('error', () => undefined));
  });
  const forward = async (from: typeof stream.stdout, to: 'stdout' | 'stderr'): Promise<void> => {
    if (raw) for await (const bytes of from) await onOutput(name, to, bytes as Uint8Array);
    else for await (const text of readLines(from)) await onOutput(name, to, `${text}\n`);
  };
  const finished = Promise.all([stream.exit, forward(stream.stdout, 'stdout'), forward(stream.stderr, 'stderr')]);
  const [status] = await Promise.race([finished, failedInput]);
  return { status, stdout: '', stderr: '' };
}

/** Converts an outcome to its JSON form. */
export function runDocument(outcome: Outcome<RunResult>) {
  const { name } = outcome;
  if (!outcome.ok) return { name, exitCode: null, stdout: null, stderr: null, error: outcome.error.toJSON() };
  const { status, stdout, stderr } = outcome.value;
  return { name, exitCode: exitCodeOf(status), stdout, stderr, error: null };
}

/** The run's error. Null on success, or if a single machine has an exit code. `codes` has null for unreachable ones. */
export function runError(outcomes: readonly Outcome<RunResult>[], codes: readonly (number | null)[]): BeltError | null {
  const [first] = outcomes;
  if (outcomes.length === 1) return first?.ok === false ? first.error : null;
  const failed = outcomes.filter((_, at) => codes[at] !== 0).map(({ name }) => name);
  if (failed.length === 0) return null;
  const code = failed.length < outcomes.length ? 'partly' : 'remote_command';
  return new BeltError(code, `The command failed or could not be run on ${compressNames(failed)}`);
}
