/** Computes resource usage from two scrapes of a node. Pure. */
import type { Labels, Metric } from './exposition.ts';

interface NetworkUsage {
  readonly receiveBytesPerSecond: number | null;
  readonly transmitBytesPerSecond: number | null;
}

/** Rates are null until there are two scrapes, and after a counter was reset. */
export interface TaskUsage extends NetworkUsage {
  /** Docker's task ID. */
  readonly task: string;
  readonly node: string;
  readonly service: string;
  readonly stack: string | null;
  /** Null for a global service. */
  readonly slot: number | null;
  /** 100 is one core, as in `docker stats`. */
  readonly cpuPercent: number | null;
  readonly memoryBytes: number;
  readonly memoryLimitBytes: number | null;
}

export interface NodeUsage extends NetworkUsage {
  readonly node: string;
  readonly cpus: number;
  /** 100 is all cores. */
  readonly cpuPercent: number | null;
  readonly memoryBytes: number;
  readonly memoryTotalBytes: number;
  /** Of the file system that holds Docker's data. */
  readonly diskBytes: number;
  readonly diskTotalBytes: number;
  /** What `df` calls available. Blocks that are reserved for root are neither used nor free. */
  readonly diskFreeBytes: number;
  readonly tasks: TaskUsage[];
}

export interface ServiceUsage extends NetworkUsage {
  readonly service: string;
  readonly stack: string | null;
  readonly tasks: number;
  readonly cpuPercent: number | null;
  readonly memoryBytes: number;
}

interface Counters {
  readonly cpuSeconds: number | null;
  readonly receiveBytes: number | null;
  readonly transmitBytes: number | null;
}

/** The counters of one scrape, which are all that the next one needs. */
export interface UsageCounters extends Counters {
  /** The node's time, in seconds. */
  readonly time: number;
  readonly totalCpuSeconds: number;
  readonly tasks: ReadonlyMap<string, Counters>;
}

/** Traffic on these interfaces also crosses a physical one, or never leaves the node. */
const VIRTUAL = /^(docker|br-|belt|vx|virbr|wg|tun)/;
const IDLE_MODES = ['idle', 'iowait'];

const total = (values: readonly (number | null)[]): number | null =>
  values.every((value) => value === null) ? null : values.reduce<number>((sum, value) => sum + (value ?? 0), 0);

function rate(now: number | null, before: number | null | undefined, seconds: number): number | null {
  return now === null || before == null || now < before || !(seconds > 0) ? null : (now - before) / seconds;
}

const percent = (share: number | null): number | null => (share === null ? null : Math.round(share * 1000) / 10);
const rounded = (value: number | null): number | null => (value === null ? null : Math.round(value));

function networkUsage(now: Counters, before: Counters | undefined, seconds: number): NetworkUsage {
  return {
    receiveBytesPerSecond: rounded(rate(now.receiveBytes, before?.receiveBytes, seconds)),
    transmitBytesPerSecond: rounded(rate(now.transmitBytes, before?.transmitBytes, seconds)),
  };
}

/** The `Use%` of `df`. */
export const diskPercent = ({ diskBytes, diskFreeBytes }: Pick<NodeUsage, 'diskBytes' | 'diskFreeBytes'>): number =>
  diskBytes === 0 ? 0 : Math.ceil((100 * diskBytes) / (diskBytes + diskFreeBytes));

/** Null if the metrics have no host figures. */
export function usageOf(
  node: string,
  metrics: readonly Metric[],
  before?: UsageCounters,
): { readonly usage: NodeUsage; readonly counters: UsageCounters } | null {
  const samples = new Map(metrics.map((metric) => [metric.name, metric.samples]));
  const sum = (name: string, where: (labels: Labels) => boolean = () => true): number | null =>
    total((samples.get(name) ?? []).filter(({ labels }) => where(labels)).map(({ value }) => value));
  const time = sum('node_time_seconds');
  if (time === null) return null;
  const isPhysical = ({ device = '' }: Labels): boolean => !VIRTUAL.test(device);
  const dataMount = samples.get('belt_data_filesystem_info')?.[0]?.labels['mountpoint'];
  const disk = (name: string): number => sum(name, ({ mountpoint }) => mountpoint === dataMount) ?? 0;
  const seconds = time - (before?.time ?? time);
  const tasks = tasksOf(node, samples, before, seconds);
  const counters = {
    time,
    totalCpuSeconds: sum('node_cpu_seconds_total') ?? 0,
    cpuSeconds: sum('node_cpu_seconds_total', ({ mode = '' }) => !IDLE_MODES.includes(mode)),
    receiveBytes: sum('node_network_receive_bytes_total', isPhysical),
    transmitBytes: sum('node_network_transmit_bytes_total', isPhysical),
    tasks: new Map(tasks.map(({ usage, counters }) => [usage.task, counters])),
  };
  const memoryTotalBytes = sum('node_memory_MemTotal_bytes') ?? 0;
  const cpuSeconds = counters.totalCpuSeconds - (before?.totalCpuSeconds ?? 0);
  const usage = {
    node,
    cpus: samples.get('node_cpu_seconds_total')?.filter(({ labels }) => labels['mode'] === 'idle').length ?? 0,
    cpuPercent: percent(rate(counters.cpuSeconds, before?.cpuSeconds, cpuSeconds)),
    memoryBytes: memoryTotalBytes - (sum('node_memory_MemAvailable_bytes') ?? 0),
    memoryTotalBytes,
    diskBytes: disk('node_filesystem_size_bytes') - disk('node_filesystem_free_bytes'),
    diskTotalBytes: disk('node_filesystem_size_bytes'),
    diskFreeBytes: disk('node_filesystem_avail_bytes'),
    ...networkUsage(counters, before, seconds),
    tasks: tasks.map((task) => task.usage),
  };
  return { usage, counters };
}

function tasksOf(
  node: string,
  samples: ReadonlyMap<string, Metric['samples']>,
  before: UsageCounters | undefined,
  seconds: number,
): { readonly usage: TaskUsage; readonly counters: Counters }[] {
  const keyOf = ({ service, slot }: Labels): string => `${service} ${slot}`;
  const byTask = (name: string): ReadonlyMap<string, number> =>
    new Map(samples.get(name)?.map(({ labels, value }) => [keyOf(labels), value]));
  const cpu = byTask('container_cpu_usage_seconds_total');
  const memory = byTask('container_memory_working_set_bytes');
  const limit = byTask('container_spec_memory_limit_bytes');
  const received = byTask('container_network_receive_bytes_total');
  const transmitted = byTask('container_network_transmit_bytes_total');
  return (samples.get('belt_task_info') ?? []).map(({ labels }) => {
    const { task_id: task = '', service = '', stack = null, slot } = labels;
    const [key, earlier] = [keyOf(labels), before?.tasks.get(task)];
    const counters = {
      cpuSeconds: cpu.get(key) ?? null,
      receiveBytes: received.get(key) ?? null,
      transmitBytes: transmitted.get(key) ?? null,
    };
    const usage = {
      task,
      node,
      service,
      stack,
      slot: Number(slot) || null,
      cpuPercent: percent(rate(counters.cpuSeconds, earlier?.cpuSeconds, seconds)),
      memoryBytes: memory.get(key) ?? 0,
      memoryLimitBytes: limit.get(key) || null,
      ...networkUsage(counters, earlier, seconds),
    };
    return { usage, counters };
  });
}

/** Adds up the tasks of each service. */
export function usageByService(tasks: readonly TaskUsage[]): ServiceUsage[] {
  return [...Map.groupBy(tasks, ({ service }) => service)].map(([service, own]) => {
    const cpuPercent = total(own.map((task) => task.cpuPercent));
    return {
      service,
      stack: own[0]?.stack ?? null,
      tasks: own.length,
      cpuPercent: cpuPercent === null ? null : percent(cpuPercent / 100),
      memoryBytes: total(own.map((task) => task.memoryBytes)) ?? 0,
      receiveBytesPerSecond: total(own.map((task) => task.receiveBytesPerSecond)),
      transmitBytesPerSecond: total(own.map((task) => task.transmitBytesPerSecond)),
    };
  });
}
