/** Runs a belt command and measures its resource usage. */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The published program, built by `npm run build`. */
export const PROGRAM = process.env['BELT'] ?? fileURLToPath(new URL('../../dist/belt.cjs', import.meta.url));
/** The sampling interval, in ms. */
const SAMPLE_MS = 10;

export interface Cost {
  readonly wallMs: number;
  /** CPU time of the process and the children that it has waited for. */
  readonly cpuMs: number;
  /** Peak resident memory, in MB. */
  readonly peakMb: number;
  readonly stdout: string;
}

export interface RunOptions {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** Terminates the program after this time, in ms. */
  readonly timeout?: number;
  /** Interrupts a server once it has printed its address. */
  readonly serves?: boolean;
}

/** Runs a program and measures it, including the children that it waits for. Rejects if the program fails. */
export async function measureCommand(argv: readonly string[], options: RunOptions): Promise<Cost> {
  const { exit, stderr, ...cost } = await measureAttempt(argv, options);
  if (exit !== 0) throw new Error(`${argv.join(' ').slice(0, 300)}: exit ${exit}: ${stderr.slice(-2000)}`);
  return cost;
}

/** Like {@link measureCommand}, but also resolves if the program fails. */
export async function measureAttempt(
  [command = '', ...args]: readonly string[],
  { serves = false, ...options }: RunOptions,
): Promise<Cost & { readonly exit: number | null; readonly stderr: string }> {
  const startedAt = performance.now();
  const child = spawn(command, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  let [stdout, stderr, cpuMs, peakMb] = ['', '', 0, 0];
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
  if (serves) child.stdout.once('data', () => child.kill('SIGINT'));
  const sample = (): void => {
    try {
      const stat = readFileSync(`/proc/${child.pid}/stat`, 'utf8')
        .replace(/^.*\) /s, '')
        .split(' ');
      const peak = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'));
      // A tick is 10 ms. A process that has exited reports no memory.
      cpuMs = stat.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) * 10;
      peakMb = Math.max(peakMb, Number(peak?.[1] ?? 0) / 1024);
    } catch {
      // The process has exited since the last sample.
    }
  };
  const timer = setInterval(sample, SAMPLE_MS);
  const exit = await new Promise<number | null>((resolve, reject) =>
    child.once('error', reject).once('close', resolve),
  ).finally(() => clearInterval(timer));
  return { wallMs: performance.now() - startedAt, cpuMs, peakMb, stdout, stderr, exit };
}

export const belt = (...args: readonly string[]): string[] => beltAt(PROGRAM, ...args);

export const beltAt = (program: string, ...args: readonly string[]): string[] => [
  process.execPath,
  '--disable-warning=ExperimentalWarning',
  program,
  ...args,
];

/** Prints a table row. */
export const row = (...cells: readonly string[]): void => void process.stdout.write(`| ${cells.join(' | ')} |\n`);

export const formatCost = ({ wallMs, cpuMs, peakMb }: Cost): string[] => [
  (wallMs / 1000).toFixed(2),
  (cpuMs / 1000).toFixed(2),
  peakMb.toFixed(0),
];
