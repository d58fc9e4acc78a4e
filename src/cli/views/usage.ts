/** The tables of `belt top`, and the report of nodes that did not answer. */
import { type BeltError, EXIT } from '../../errors.ts';
import { diskPercent, type NodeUsage, type ServiceUsage, type TaskUsage } from '../../planning/metrics/usage.ts';
import { compressNames } from '../../range/compress.ts';
import type { Columns } from '../output/table.ts';
import type { Ui } from '../output/ui.ts';
import { formatBytes } from '../../range/bytes.ts';

type Usage = Pick<TaskUsage, 'cpuPercent' | 'receiveBytesPerSecond' | 'transmitBytesPerSecond'>;

const perSecond = (bytes: number | null): string | null => (bytes === null ? null : `${formatBytes(bytes)}/s`);
const share = (used: number, total: number | null, percent = Math.round((100 * used) / (total ?? 0))): string =>
  total ? `${formatBytes(used)} / ${formatBytes(total)} (${percent}%)` : formatBytes(used);

const CPU: Columns<Usage> = { CPU: ({ cpuPercent }) => (cpuPercent === null ? null : `${cpuPercent.toFixed(1)}%`) };
const NETWORK: Columns<Usage> = {
  'NET IN': ({ receiveBytesPerSecond }) => perSecond(receiveBytesPerSecond),
  'NET OUT': ({ transmitBytesPerSecond }) => perSecond(transmitBytesPerSecond),
};

export const NODE_COLUMNS: Columns<NodeUsage> = {
  NAME: ({ node }) => node,
  CPUS: ({ cpus }) => cpus,
  ...CPU,
  MEMORY: ({ memoryBytes, memoryTotalBytes }) => share(memoryBytes, memoryTotalBytes),
  DISK: (node) => share(node.diskBytes, node.diskTotalBytes, diskPercent(node)),
  ...NETWORK,
  TASKS: ({ tasks }) => tasks.length,
};

export const SERVICE_COLUMNS: Columns<ServiceUsage> = {
  NAME: ({ service }) => service,
  TASKS: ({ tasks }) => tasks,
  ...CPU,
  MEMORY: ({ memoryBytes }) => formatBytes(memoryBytes),
  ...NETWORK,
};

/** As `belt stack ps` names a task. */
export const taskName = ({ service, slot, node }: TaskUsage): string => `${service}.${slot ?? node}`;

export const TASK_COLUMNS: Columns<TaskUsage> = {
  NAME: taskName,
  NODE: ({ node }) => node,
  ...CPU,
  MEMORY: ({ memoryBytes, memoryLimitBytes }) => share(memoryBytes, memoryLimitBytes),
  ...NETWORK,
};

const SORT_FIELDS: Readonly<Record<string, string>> = {
  cpu: 'cpuPercent',
  memory: 'memoryBytes',
  disk: 'diskBytes',
  netin: 'receiveBytesPerSecond',
  netout: 'transmitBytesPerSecond',
};

/** Maps a heading in `--sort` to its numeric field, because cells such as 900MB and 1.2GB do not sort as text. */
export const numericSort = (sort: string | undefined): string | undefined =>
  sort?.replace(/^.*?(?=-?$)/, (key) => SORT_FIELDS[key.toLowerCase().replace(/[ _-]/g, '')] ?? key);

/** Warns about the nodes that failed, and returns the exit code. Throws the first error if no node answered. */
export function reportFailures(
  ui: Ui,
  failures: readonly { readonly node: string; readonly error: BeltError }[],
  hasResults: boolean,
): number {
  const [first] = failures;
  if (first === undefined) return EXIT.done;
  if (!hasResults) throw first.error;
  for (const same of Map.groupBy(failures, ({ error }) => error.code).values()) {
    const { message, next } = (same[0] ?? first).error;
    const range = compressNames(same.map(({ node }) => node));
    ui.warn(`No metrics from ${range}: ${message}${next ? ` (next: ${next})` : ''}`, 'agent_problem');
  }
  return EXIT.partly;
}
