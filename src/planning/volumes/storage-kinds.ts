/** Decides which volumes and host paths are node-local storage. Pure. */

/** Host paths that hold no application data, together with everything below them. */
const SYSTEM_TREES = [
  '/boot',
  '/dev',
  '/etc/docker',
  '/etc/ssl/certs',
  '/lib',
  '/lib64',
  '/proc',
  '/run',
  '/sys',
  '/usr/bin',
  '/usr/lib',
  '/usr/sbin',
  '/usr/share/zoneinfo',
  '/usr/src',
  '/var/lib/belt',
  '/var/lib/containerd',
  '/var/lib/docker',
  '/var/log',
  '/var/run',
];

/** Host paths that hold no application data themselves. A path below one, such as /etc/letsencrypt, may. */
const SYSTEM_PATHS = [
  ...['/', '/bin', '/etc', '/sbin', '/tmp', '/usr', '/var/tmp'],
  ...['group', 'hostname', 'hosts', 'localtime', 'machine-id', 'os-release', 'passwd', 'resolv.conf', 'timezone'].map(
    (file) => `/etc/${file}`,
  ),
];

export function isWithin(path: string, tree: string): boolean {
  return tree === '/' || path === tree || path.startsWith(`${tree}/`);
}

/** A host path without repeated or trailing slashes. */
export function cleanPath(path: string): string {
  return path.replace(/\/+/g, '/').replace(/(.)\/$/, '$1');
}

export function isSystemPath(path: string): boolean {
  const clean = cleanPath(path);
  return SYSTEM_PATHS.includes(clean) || clean.endsWith('.sock') || SYSTEM_TREES.some((tree) => isWithin(clean, tree));
}

/** The volume whose files a host path in Docker's own directory leads to. */
export const volumeAt = (path: string): string | undefined =>
  /\/volumes\/([^/]+)\/_data(\/|$)/.exec(cleanPath(path))?.[1];

const NETWORK_FILE_SYSTEMS = /nfs|cifs|smb|ceph|gluster|lustre|sshfs|davfs|juicefs|seaweed|moosefs/i;
const NETWORK_PLUGINS = /rbd|s3|\befs\b|rclone|netshare|rexray|cloudstor|\bcsi\b/i;

/** Whether a file system type or a volume plugin stores its data off the node. */
function isNetworkStorage(name: string): boolean {
  return NETWORK_FILE_SYSTEMS.test(name) || NETWORK_PLUGINS.test(name);
}

/** Classifies a file system type. Memory file systems do not survive a reboot, so their content is disposable. */
export function fileSystemKind(type: string): 'local' | 'network' | 'disposable' {
  if (type === 'tmpfs' || type === 'ramfs') return 'disposable';
  return isNetworkStorage(type) ? 'network' : 'local';
}

/** Classifies a volume by its driver and options. An unrecognized plugin counts as local, which is the safe choice. */
export function volumeKind(
  driver: string | undefined,
  options: Readonly<Record<string, string>> | null | undefined,
): ReturnType<typeof fileSystemKind> {
  if (driver === undefined || driver === '' || driver === 'local') return fileSystemKind(options?.['type'] ?? '');
  return isNetworkStorage(driver) ? 'network' : 'local';
}

/** The host path of a volume that is a bind mount in another spelling. */
export function boundPath(options: Readonly<Record<string, string>> | null | undefined): string | undefined {
  return /(^|,)r?bind(,|$)/.test(options?.['o'] ?? '') ? options?.['device'] : undefined;
}

/** The type of the file system that holds `path`, given the text of /proc/self/mountinfo. */
export function fileSystemOf(path: string, mountInfo: string): string {
  let best = { point: '', type: '' };
  for (const line of mountInfo.split('\n')) {
    const [mount = '', source = ''] = line.split(' - ');
    const point = (mount.split(' ')[4] ?? '').replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    // A later mount on the same point hides the earlier one.
    if (point !== '' && isWithin(path, point) && point.length >= best.point.length)
      best = { point, type: source.split(' ')[0] ?? '' };
  }
  return best.type;
}
