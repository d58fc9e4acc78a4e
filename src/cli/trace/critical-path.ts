/** Finds the chain of phases that determined a command's duration, and what each of them did. Pure. */

/** Times are monotonic ms. */
export interface Wait {
  readonly title: string;
  readonly startMs: number;
  readonly endMs: number;
}

/** `cpuMs` and `bytes` are those of the whole process while the phase ran. */
export interface Phase extends Wait {
  readonly cpuMs: number;
  readonly bytes: number;
  readonly parts: readonly (Phase | Wait)[];
}

export interface Timeout {
  readonly message: string;
  /** The title of the innermost phase. */
  readonly phase: string;
}

/** Shorter phases get no row. */
const SHOWN_MS = 50;
const MB = 1e6;

const isPhase = (part: Phase | Wait): part is Phase => 'parts' in part;
const durationOf = ({ startMs, endMs }: Wait): number => endMs - startMs;
const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export const secondsText = (ms: number): string => `${(ms / 1000).toFixed(1)}s`;

/** From the end backwards, takes the part that ended last before the following one began. */
function chainOf<Part extends Wait>(parts: readonly Part[]): Part[] {
  const chain: Part[] = [];
  let beforeMs = Number.POSITIVE_INFINITY;
  for (const part of parts.toSorted((a, b) => b.endMs - a.endMs || a.startMs - b.startMs))
    if (part.endMs <= beforeMs) {
      chain.push(part);
      beforeMs = part.startMs;
    }
  return chain.toReversed();
}

interface Usage {
  readonly ms: number;
  readonly cpuMs: number;
  readonly bytes: number;
  readonly waits: readonly Wait[];
}

/** A transfer moves at least 1 MB per second. A slower one is reported as a wait, with its size. */
function activityOf({ ms, cpuMs, bytes, waits }: Usage): string {
  const size = `${Math.round(bytes / MB)} MB`;
  if (bytes >= MB && bytes / MB >= ms / 1000) return `transferred ${size}`;
  if (cpuMs >= ms / 2) return 'computed';

  const longest = [...Map.groupBy(waits, ({ title }) => title)]
    .map(([title, same]) => ({ title, ms: sum(same.map(durationOf)) }))
    .sort((a, b) => b.ms - a.ms)
    .slice(0, 2)
    .filter((wait) => wait.ms >= Math.max(SHOWN_MS, ms / 10))
    .map((wait) => `${wait.title} (${secondsText(wait.ms)})`);
  const waited = longest.length === 0 ? 'waited' : `waited for ${longest.join(' and ')}`;
  return bytes >= MB ? `${waited}, and transferred ${size}` : waited;
}

function rowsOf(phase: Phase, depth: number): string[] {
  const inner = chainOf(phase.parts.filter(isPhase)).filter((one) => durationOf(one) >= SHOWN_MS);
  // A wait that runs beside a phase is background work, such as the renewal of the lease.
  const isBeside = (wait: Wait): boolean => inner.some((one) => one.startMs < wait.endMs && wait.startMs < one.endMs);
  const own: Usage = {
    ms: durationOf(phase) - sum(inner.map(durationOf)),
    cpuMs: phase.cpuMs - sum(inner.map(({ cpuMs }) => cpuMs)),
    bytes: phase.bytes - sum(inner.map(({ bytes }) => bytes)),
    waits: chainOf(phase.parts.filter((part) => !isPhase(part) && part.endMs <= phase.endMs && !isBeside(part))),
  };

  const row = (ms: number, indent: number, text: string): string =>
    `${secondsText(ms).padStart(7)}  ${'  '.repeat(indent)}${text}`;
  if (inner.length === 0) return [row(own.ms, depth, `${phase.title}: ${activityOf(own)}`)];

  const rows = [row(durationOf(phase), depth, phase.title), ...inner.flatMap((one) => rowsOf(one, depth + 1))];
  if (own.ms >= SHOWN_MS) rows.push(row(own.ms, depth + 1, `other: ${activityOf(own)}`));
  return rows;
}

export const criticalPathLines = (command: Phase): string[] => ['Critical path:', ...rowsOf(command, 0)];

/** One line for each different timeout, with its count. */
export function timeoutLines(timeouts: readonly Timeout[]): string[] {
  const byText = Map.groupBy(timeouts, ({ message, phase }) => `${phase}: ${message}`);
  return [...byText].map(([text, { length }]) => (length === 1 ? text : `${text} (${length} times)`));
}
