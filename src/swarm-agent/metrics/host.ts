/** Host metrics, with node-exporter's names and labels. */
import { counter, gauge, type Metric } from '../../planning/metrics/exposition.ts';
import { numberAfter, parseInterfaces, type ReadFile, rowsOf } from './kernel-files.ts';
import { holds, type HostMount, hostMounts } from '../engine/host-mounts.ts';

export interface HostPorts {
  readonly read: ReadFile;
  /** Throws if the file system cannot be read. */
  readonly statfs: (
    path: string,
  ) => Readonly<Record<'bsize' | 'blocks' | 'bfree' | 'bavail' | 'files' | 'ffree', number>>;
  /** The directory that holds Docker's data, or the agent's on a machine without an engine. */
  readonly dataFolder: string;
  /** The other directories that the node must be able to write. */
  readonly otherFolders?: readonly string[];
  /** Ms since 1970. */
  readonly now: number;
}

/** The columns of `/proc/stat`. Guest time is already included in `user`. */
const CPU_MODES = ['user', 'nice', 'system', 'idle', 'iowait', 'irq', 'softirq', 'steal'];
const TICKS_PER_SECOND = 100;
const MEMORY_FIELDS = ['MemTotal', 'MemAvailable', 'MemFree', 'Buffers', 'Cached', 'SwapTotal', 'SwapFree'];
const SECTOR_BYTES = 512;
/** node-exporter's default: RAM disks, loop devices and partitions. */
const IGNORED_DISKS = /^(z?ram|loop|fd|(h|s|v|xv)d[a-z]+|nvme\d+n\d+p)\d+$/;
/** `statfs` on a network or FUSE mount can block for minutes, so only these are measured. */
const LOCAL_FILESYSTEMS = /^(ext[234]|xfs|btrfs|zfs|f2fs|bcachefs|vfat)$/;

export function hostMetrics(ports: HostPorts): Metric[] {
  const { read, now } = ports;
  const [stat, memory] = [read('/proc/stat'), read('/proc/meminfo')];
  const limited = containerMemory(read, numberAfter(memory, 'MemTotal:') * 1024);
  const load = read('/proc/loadavg').split(' ').map(Number.parseFloat);
  const cpus = rowsOf(stat.slice(0, stat.indexOf('\nintr') + 1)).filter(([name = '']) => /^cpu\d/.test(name));
  return [
    gauge('node_time_seconds', 'System time in seconds since 1970.', now / 1000),
    gauge('node_boot_time_seconds', 'Boot time in seconds since 1970.', numberAfter(stat, 'btime')),
    counter(
      'node_cpu_seconds_total',
      'Seconds that each CPU spent in each mode.',
      cpus.flatMap(([name = '', ...ticks]) =>
        CPU_MODES.map((mode, at) => [{ cpu: name.slice(3), mode }, Number(ticks[at]) / TICKS_PER_SECOND] as const),
      ),
    ),
    ...[1, 5, 15].map((minutes, at) => gauge(`node_load${minutes}`, `${minutes}-minute load average.`, load[at])),
    ...MEMORY_FIELDS.map((field) =>
      gauge(
        `node_memory_${field}_bytes`,
        `${field} in /proc/meminfo.`,
        limited[field] ?? numberAfter(memory, `${field}:`) * 1024,
      ),
    ),
    ...filesystemMetrics(ports),
    ...diskMetrics(read('/proc/diskstats')),
    ...networkMetrics(read('/proc/net/dev')),
  ];
}

/** In a machine that is a container, /proc/meminfo describes the host, and the root cgroup has the limit. */
function containerMemory(read: ReadFile, hostBytes: number): Readonly<Record<string, number>> {
  const own = (v2: string, v1: string): string =>
    read(`/sys/fs/cgroup/memory.${v2}`) || read(`/sys/fs/cgroup/memory/memory.${v1}`);
  const limit = Number.parseInt(own('max', 'limit_in_bytes'), 10);
  if (!(limit < hostBytes)) return {};
  const free = Math.max(0, limit - Number.parseInt(own('current', 'usage_in_bytes'), 10));
  const cached = Number(/^(?:file|total_cache) (\d+)$/m.exec(own('stat', 'stat'))?.[1] ?? 0);
  return { MemTotal: limit, MemFree: free, MemAvailable: Math.min(limit, free + cached), Cached: cached, Buffers: 0 };
}

function filesystemMetrics({ read, statfs, dataFolder, otherFolders = [] }: HostPorts): Metric[] {
  const holdsData = (mount: HostMount): boolean => holds(mount, dataFolder);
  const byDepth = hostMounts(read).filter(
    (one) => LOCAL_FILESYSTEMS.test(one.fstype) || one.mountpoint === '/' || (one.fstype === 'tmpfs' && holdsData(one)),
  );
  const data = byDepth.findLast(holdsData);
  const used = [dataFolder, ...otherFolders].flatMap((folder) => byDepth.findLast((one) => holds(one, folder)) ?? []);
  // A device is also listed for each of its bind mounts.
  const distinct = [...Map.groupBy(byDepth, ({ device }) => device).values()].map(
    (same) => used.find((one) => same.includes(one)) ?? (same[0] as HostMount),
  );
  const measured = distinct.flatMap(({ device, fstype, mountpoint, isReadOnly }) => {
    try {
      return { labels: { device, fstype, mountpoint }, isReadOnly, stats: statfs(mountpoint) };
    } catch {
      return [];
    }
  });
  const each = (name: string, help: string, value: (stats: ReturnType<typeof statfs>) => number): Metric =>
    gauge(
      `node_filesystem_${name}`,
      help,
      measured.map(({ labels, stats }) => [labels, value(stats)]),
    );
  return [
    each('size_bytes', 'Size of the file system in bytes.', ({ blocks, bsize }) => blocks * bsize),
    each('free_bytes', 'Free bytes, including those reserved for root.', ({ bfree, bsize }) => bfree * bsize),
    each('avail_bytes', 'Bytes available to users other than root.', ({ bavail, bsize }) => bavail * bsize),
    each('files', 'Number of inodes.', ({ files }) => files),
    each('files_free', 'Number of free inodes.', ({ ffree }) => ffree),
    gauge(
      'node_filesystem_readonly',
      'Whether the file system is read-only.',
      measured.map(({ labels, isReadOnly }) => [labels, Number(isReadOnly)]),
    ),
    gauge(
      'belt_used_filesystem_info',
      'The file systems that Docker Engine and the agent write.',
      distinct.filter((one) => used.includes(one)).map(({ mountpoint }) => [{ mountpoint }, 1]),
    ),
    gauge(
      'belt_data_filesystem_info',
      "The file system that holds Docker's data.",
      data === undefined ? [] : [[{ mountpoint: data.mountpoint }, 1]],
    ),
  ];
}

function diskMetrics(text: string): Metric[] {
  const disks = rowsOf(text).filter(([, , device = '']) => !IGNORED_DISKS.test(device));
  const each = (name: string, help: string, column: number, unit: number): Metric =>
    counter(
      `node_disk_${name}_total`,
      help,
      disks.map((row) => [{ device: row[2] ?? '' }, Number(row[column]) * unit]),
    );
  return [
    each('read_bytes', 'Bytes read.', 5, SECTOR_BYTES),
    each('written_bytes', 'Bytes written.', 9, SECTOR_BYTES),
    each('io_time_seconds', 'Seconds spent doing I/O.', 12, 0.001),
  ];
}

function networkMetrics(text: string): Metric[] {
  const interfaces = parseInterfaces(text);
  const kinds = { bytes: 'Bytes', packets: 'Packets', errs: 'Errors', drop: 'Dropped packets' };
  return ['receive', 'transmit'].flatMap((direction, half) =>
    Object.entries(kinds).map(([kind, title], at) =>
      counter(
        `node_network_${direction}_${kind}_total`,
        `${title} on the ${direction} side of each interface.`,
        interfaces.map(({ device, columns }) => [{ device }, columns[half * 8 + at]]),
      ),
    ),
  );
}
