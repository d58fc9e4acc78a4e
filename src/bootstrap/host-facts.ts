/** What a host says of itself before anything is installed: the answer to `templates/bootstrap/survey.sh`, read. */

/** A process that is a Docker Engine of the host. */
export interface RunningDaemon {
  /** 0 is the system's engine, any other user's is rootless. */
  readonly uid: number;
  /** The names of the flags that it was started with. */
  readonly flags?: readonly string[];
  /** The program, as `/proc` has it. */
  readonly program: string;
}

/** A service of systemd, in systemd's words. */
export interface Unit {
  /** `loaded`, `masked`, `not-found` … */
  readonly load: string;
  /** `active`, `inactive`, `failed` … */
  readonly active: string;
  /** `enabled`, `disabled`, `static` …; empty where systemd does not say. */
  readonly file: string;
}

export interface EngineFacts {
  /** Where dockerd is on the PATH, null where it is not. */
  readonly program: string | null;
  /** Where the `docker` command is. */
  readonly client: string | null;
  /** `20.10.24`; null where no engine is installed or it does not say. */
  readonly version: string | null;
  readonly running: readonly RunningDaemon[];
  /** /etc/docker/daemon.json; null: there is none. */
  readonly config: Readonly<Record<string, unknown>> | 'damaged' | null;
  /** What /var/run/docker.sock is after its links, null where it is no socket. */
  readonly socket: string | null;
  /** The running engine's storage driver; only surveyed where daemon.json sets `data-root`. */
  readonly storageDriver: string | null;
}

export interface HostFacts {
  /** `PRETTY_NAME` of os-release. */
  readonly system: string;
  /** `ID` and the words of `ID_LIKE`, the host's own first. */
  readonly family: readonly string[];
  /** The major number of `VERSION_ID`; null where there is none. */
  readonly release: number | null;
  readonly isSystemd: boolean;
  /** The program that is process 1. */
  readonly init: string;
  readonly packager: string | null;
  /** Version of glibc as numbers; null: another C library. */
  readonly glibc: readonly [number, number] | null;
  /** Whether its programs have 32 bits; its kernel may have 64 all the same. */
  readonly is32Bit: boolean;
  /** How far the host's clock is ahead of this computer's, ms, within a second or two; null where it did not say. */
  readonly aheadMs: number | null;
  /** The same for two addresses of one host, and for no two hosts. */
  readonly instance: string | null;
  /** /etc/machine-id; hosts that were cloned share it. */
  readonly machineId: string | null;
  readonly engine: EngineFacts;
  readonly units: ReadonlyMap<string, Unit>;
  /** Packages around engines that are installed at least in part: name → dpkg's word for how far. */
  readonly packages: ReadonlyMap<string, string>;
  /** Null where the kernel does not say. */
  readonly memoryMb: number | null;
  /** The host's IPv4 addresses. Empty if the kernel does not list them. */
  readonly addresses?: readonly string[];
  /** What an engine would store its layers on, as `stat -f` calls it; null where one is there already. */
  readonly fileSystem: string | null;
  readonly freeKb: ReadonlyMap<string, { readonly kb: number; readonly mount: string }>;
  readonly freeFiles: ReadonlyMap<string, number>;
  readonly readOnly: readonly string[];
  /** Mounts from which no program may be run. */
  readonly noExec: readonly string[];
  /** A source of packages whose name was not found, where none was found and reached. */
  readonly unresolved: string | null;
  /** The same for one that was found and does not answer, `host:port`. */
  readonly unreached: string | null;
  readonly firewall: 'ufw' | 'firewalld' | null;
  readonly usesProxy: boolean;
  /** Another program has the port of the mesh, as a WireGuard of the host's own mostly does. */
  readonly isMeshPortTaken: boolean;
}

/** Package managers that the survey looks for. */
const PACKAGERS = /^(apt-get|dnf|yum|zypper|apk|pacman)$/;
/** Folders that stand in lines to type: none that a shell reads as more than a path. */
const FOLDER = /^\/[A-Za-z0-9_./-]*$/;

interface Readings {
  readonly all: (name: string) => readonly string[];
  /** The first, cut to a length that can be shown; null for none. */
  readonly one: (name: string) => string | null;
  readonly words: (name: string) => readonly string[][];
}

function readingsOf(values: ReadonlyMap<string, readonly string[]>): Readings {
  const all = (name: string): readonly string[] => values.get(name) ?? [];
  return {
    all,
    one: (name) => all(name)[0]?.slice(0, 300) || null,
    words: (name) => all(name).map((line) => line.split(' ')),
  };
}

const engineIn = ({ all, one, words }: Readings): HostFacts['engine'] => ({
  program: one('engine'),
  client: one('client'),
  version: /version (\d+\.\d+(\.\d+)?)/.exec(one('engine-version') ?? '')?.[1] ?? null,
  running: words('daemon').map(([uid, program = '', ...flags]) => ({
    uid: Number(uid),
    program,
    ...(flags.length > 0 ? { flags } : {}),
  })),
  config: parseConfig(all('engine-config')[0]),
  socket: one('socket'),
  storageDriver: one('storage-driver'),
});

type Disks = Pick<HostFacts, 'fileSystem' | 'freeKb' | 'freeFiles' | 'readOnly' | 'noExec'>;

const disksIn = ({ all, one, words }: Readings): Disks => ({
  fileSystem: one('file-system'),
  freeKb: new Map(
    words('free').map(([folder = '', kb, mount = '']) => [
      folder,
      { kb: Number(kb), mount: FOLDER.test(mount) ? mount : folder },
    ]),
  ),
  freeFiles: new Map(words('files').map(([folder = '', free]) => [folder, Number(free)])),
  readOnly: all('read-only'),
  noExec: all('no-exec').filter((mount) => FOLDER.test(mount)),
});

function systemIn({ all }: Readings): Pick<HostFacts, 'system' | 'family' | 'release'> {
  const os = new Map(
    all('os').map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1).replaceAll('"', '')]),
  );
  return {
    system: (os.get('PRETTY_NAME') || os.get('ID') || 'an unknown system').slice(0, 80),
    family: [os.get('ID') ?? '', ...(os.get('ID_LIKE') ?? '').split(' ')].filter((word) => word !== ''),
    release: Number.parseInt(os.get('VERSION_ID') ?? '', 10) || null,
  };
}

/** Reads facts by name, each with all its values. Nothing in them is trusted to be there or of a shape. */
export function parseHost(values: ReadonlyMap<string, readonly string[]>, isSystemd: boolean): HostFacts {
  const readings = readingsOf(values);
  const { all, one, words } = readings;
  const glibc = /^glibc (\d+)\.(\d+)/.exec(one('libc') ?? '');
  const units = parseUnits(all('unit'));
  return {
    ...systemIn(readings),
    isSystemd,
    init: one('init') ?? 'unknown',
    packager: PACKAGERS.exec(one('manager') ?? '')?.[0] ?? null,
    is32Bit: one('bits') === '32',
    glibc: glibc === null ? null : [Number(glibc[1]), Number(glibc[2])],
    aheadMs: /^-?\d{1,15}$/.test(one('ahead') ?? '') ? Number(one('ahead')) : null,
    instance: one('instance'),
    machineId: /^[0-9a-f]{32}$/.test(one('machine-id') ?? '') ? one('machine-id') : null,
    engine: engineIn(readings),
    units,
    packages: new Map(
      words('package').flatMap(([name = '', status = '']) =>
        ['not-installed', 'config-files'].includes(status) ? [] : [[name, status] as const],
      ),
    ),
    addresses: (values.get('addresses')?.[0] ?? '').split(' ').filter(Boolean),
    memoryMb: /^\d{1,12}$/.test(one('memory') ?? '') ? Math.round(Number(one('memory')) / 1024) : null,
    ...disksIn(readings),
    unresolved: one('unresolved'),
    unreached: one('unreached'),
    firewall:
      one('firewall') === 'ufw' ? 'ufw' : units.get('firewalld.service')?.active === 'active' ? 'firewalld' : null,
    usesProxy: one('proxy') !== null,
    isMeshPortTaken: one('mesh-port') !== null,
  };
}

/** A daemon.json in base64. */
function parseConfig(base64: string | undefined): EngineFacts['config'] {
  if (base64 === undefined) return null;
  const text = Buffer.from(base64, 'base64').toString('utf8');
  // An empty file is one that Docker Engine takes.
  if (text.trim() === '') return {};
  try {
    const config = JSON.parse(text) as unknown;
    return typeof config === 'object' && config !== null && !Array.isArray(config)
      ? (config as Record<string, unknown>)
      : 'damaged';
  } catch {
    return 'damaged';
  }
}

/** `Key=value` lines of `systemctl show`, units parted by empty lines. */
function parseUnits(lines: readonly string[]): Map<string, Unit> {
  const units = new Map<string, Unit>();
  let held = new Map<string, string>();
  for (const line of [...lines, '']) {
    const [, key, value = ''] = /^(\w+)=(.*)$/.exec(line) ?? [];
    if (key !== undefined) held.set(key, value);
    else {
      const id = held.get('Id');
      if (id !== undefined && units.size < 20)
        units.set(id, {
          load: held.get('LoadState') ?? '',
          active: held.get('ActiveState') ?? '',
          file: held.get('UnitFileState') ?? '',
        });
      held = new Map();
    }
  }
  return units;
}
