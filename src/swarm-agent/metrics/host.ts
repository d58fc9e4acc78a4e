/** Host metrics, with node-exporter's names and labels. */
import { counter, gauge, type Labels, type Metric } from '../../planning/metrics/exposition.ts';
import { numberAfter, parseInterfaces, type ReadFile, rowsOf } from './kernel-files.ts';
import { holds, type HostMount, hostMounts } from '../engine/host-mounts.ts';
import { type Mount, parseMounts } from '../../planning/volumes/mount-info.ts';
import { localPath, mayBlock } from './service-folders.ts';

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
  /** The host paths that services write. They may lead to a network mount that hangs. */
  readonly serviceFolders?: readonly string[];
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

const isOnDisk = ({ fstype, mountpoint }: Mount): boolean => LOCAL_FILESYSTEMS.test(fstype) || mountpoint === '/';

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

/** The local mounts that hold `folders`. */
function mountsOf(folders: readonly string[], mounts: readonly HostMount[], own: readonly Mount[]): HostMount[] {
  const blocking = [...mounts, ...own].filter(mayBlock);
  const paths = folders.flatMap((folder) => localPath(folder, blocking) ?? []);
  const holders = new Set(paths.flatMap((path) => mounts.findLast((one) => holds(one, path)) ?? []));
  return [...holders].filter((one) => isOnDisk(one) || one.fstype === 'tmpfs');
}

/**
 * A path at which the agent sees the host's `mount`, given its `own` mounts. Its sandbox may have missed a later mount,
 * and `statfs` would then measure the file system below.
 */
function visiblePath(mount: Mount, own: readonly Mount[]): string | undefined {
  if (own.length === 0) return mount.mountpoint;

  const isSame = (one: Mount | undefined): boolean => one?.deviceNumber === mount.deviceNumber;
  return [mount, ...own.filter(isSame)]
    .map(({ mountpoint }) => mountpoint)
    .find((path) => {
      const above = own.filter((one) => holds(one, path)).sort((a, b) => a.mountpoint.length - b.mountpoint.length);
      return isSame(above.at(-1)) && !above.some(mayBlock);
    });
}

/** A device is listed for each of its bind mounts, and one of those can be read-only by itself. */
function distinctMounts(mounts: readonly HostMount[], used: readonly HostMount[]): HostMount[] {
  const byDevice = Map.groupBy(mounts, (one) => (one.fstype === 'tmpfs' ? one.deviceNumber : one.device));
  return [...byDevice.values()].flatMap((same) => {
    const written = used.filter((one) => same.includes(one));
    const first = written[0] ?? (same[0] as HostMount);
    return [...new Set([first, written.find(({ isReadOnly }) => isReadOnly) ?? first])];
  });
}

function filesystemMetrics({ read, statfs, dataFolder, otherFolders = [], serviceFolders = [] }: HostPorts): Metric[] {
  const mounts = hostMounts(read);
  const own = parseMounts(read('/proc/self/mountinfo'));
  const ofServices = mountsOf(serviceFolders, mounts, own);

  const holdsData = (mount: HostMount): boolean => holds(mount, dataFolder);
  const byDepth = mounts.filter((one) => isOnDisk(one) || (one.fstype === 'tmpfs' && holdsData(one)));
  const data = byDepth.findLast(holdsData);
  const ofNode = [dataFolder, ...otherFolders].flatMap((folder) => byDepth.findLast((one) => holds(one, folder)) ?? []);
  const used = [...ofNode, ...ofServices];
  const distinct = distinctMounts([...byDepth, ...ofServices], used);

  const labelsOf = ({ device, fstype, mountpoint }: Mount): Labels => ({ device, fstype, mountpoint });
  const measured = distinct.flatMap((mount) => {
    const path = ofNode.includes(mount) ? mount.mountpoint : visiblePath(mount, own);
    try {
      return path === undefined ? [] : { labels: labelsOf(mount), stats: statfs(path) };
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
      distinct.map((one) => [labelsOf(one), Number(one.isReadOnly)]),
    ),
    gauge(
      'belt_used_filesystem_info',
      'The file systems that Docker Engine, the agent or only services write.',
      distinct
        .filter((one) => used.includes(one))
        .map((one) => [{ mountpoint: one.mountpoint, writer: ofNode.includes(one) ? 'node' : 'services' }, 1]),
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
