/** Parses the output of `templates/bootstrap/survey.sh`, which describes a host before anything is installed. */
import { type HostFirewall, parseFirewall } from '../net/host-firewall.ts';

/** A Docker Engine process on the host. */
export interface RunningDaemon {
  /** 0 for the system engine. Any other user's engine is rootless. */
  readonly uid: number;
  /** The names of the flags that it was started with. */
  readonly flags?: readonly string[];
  /** The executable's path, according to `/proc`. */
  readonly program: string;
}

/** The state of a systemd unit, as systemd reports it. */
export interface Unit {
  /** `loaded`, `masked`, `not-found` … */
  readonly load: string;
  /** `active`, `inactive`, `failed` … */
  readonly active: string;
  /** `enabled`, `disabled`, `static`, etc. Empty if systemd does not report it. */
  readonly file: string;
}

export interface EngineFacts {
  /** The path of dockerd, or null if it is not on the PATH. */
  readonly program: string | null;
  /** The path of the `docker` command. */
  readonly client: string | null;
  /** A version such as `20.10.24`. Null if no engine is installed or its version is unknown. */
  readonly version: string | null;
  readonly running: readonly RunningDaemon[];
  /** The content of /etc/docker/daemon.json, or null if the file does not exist. */
  readonly config: Readonly<Record<string, unknown>> | 'damaged' | null;
  /** The content of /etc/docker/daemon.json.belt, which lists the keys that came from `engine_config`. */
  readonly managed?: Readonly<Record<string, unknown>>;
  /** The resolved path of /var/run/docker.sock, or null if it is not a socket. */
  readonly socket: string | null;
  /** The running engine's storage driver; only surveyed where daemon.json sets `data-root`. */
  readonly storageDriver: string | null;
  /** Whether /var/lib/docker is known to hold no data. */
  readonly isEmpty: boolean;
  /** Whether the preparation at boot has configured the engine, and nobody has used or changed it since. */
  readonly isUnused?: true;
}

export interface HostFacts {
  /** `PRETTY_NAME` of os-release. */
  readonly system: string;
  /** `ID`, followed by the entries of `ID_LIKE`. */
  readonly family: readonly string[];
  /** The major number of `VERSION_ID`, or null if it is missing. */
  readonly release: number | null;
  readonly isSystemd: boolean;
  /** The program that runs as PID 1. */
  readonly init: string;
  readonly packager: string | null;
  /** The major and minor version of glibc, or null for another C library. */
  readonly glibc: readonly [number, number] | null;
  /** Whether the userland is 32-bit. The kernel may still be 64-bit. */
  readonly is32Bit: boolean;
  /** How far the host's clock is ahead of this computer's, in ms, accurate to a second or two. Null if unknown. */
  readonly aheadMs: number | null;
  /** Uniquely identifies the host, regardless of the address used to reach it. */
  readonly instance: string | null;
  /** /etc/machine-id; hosts that were cloned share it. */
  readonly machineId: string | null;
  readonly engine: EngineFacts;
  readonly units: ReadonlyMap<string, Unit>;
  /** The dpkg status of each fully or partly installed engine-related package, by name. */
  readonly packages: ReadonlyMap<string, string>;
  /** Null if the kernel does not report it. */
  readonly memoryMb: number | null;
  /** The host's IPv4 addresses. Empty if the kernel does not list them. */
  readonly addresses?: readonly string[];
  /** The file system for a new engine's layers, as named by `stat -f`. Null if an engine is already in use. */
  readonly fileSystem: string | null;
  readonly freeKb: ReadonlyMap<string, { readonly kb: number; readonly mount: string }>;
  readonly freeFiles: ReadonlyMap<string, number>;
  readonly readOnly: readonly string[];
  /** Mount points with the noexec option. */
  readonly noExec: readonly string[];
  /** A package repository whose name did not resolve. Only set if no repository was reachable. */
  readonly unresolved: string | null;
  /** Like `unresolved`, but the `host:port` of a repository that resolved and did not respond. */
  readonly unreached: string | null;
  readonly firewall: HostFirewall;
  /** Whether a firewall denies incoming, forwarded or outgoing traffic by default. */
  readonly filtersTraffic: boolean;
  /** Whether one of its rules may admit the agent's port by its number. */
  readonly namesAgentPort: boolean;
  /** The digest of belt's rules for that firewall. Null unless they are loaded. */
  readonly openedPorts: string | null;
  /** Whether a flush has removed the running engine's firewall rules. */
  readonly lacksEngineRules: boolean;
  /** The networks in the IPv4 routing table. */
  readonly routes: readonly string[];
  readonly usesProxy: boolean;
  /** Whether another program uses the mesh port, usually an existing WireGuard interface. */
  readonly isMeshPortTaken: boolean;
}

/** Package managers that the survey looks for. */
const PACKAGERS = /^(apt-get|dnf|yum|zypper|apk|pacman)$/;
/** Paths without shell metacharacters, which are safe in suggested commands. */
const FOLDER = /^\/[A-Za-z0-9_./-]*$/;

interface SurveyReader {
  readonly all: (name: string) => readonly string[];
  /** Returns the first value, truncated for display, or null. */
  readonly one: (name: string) => string | null;
  readonly words: (name: string) => readonly string[][];
}

function surveyReader(values: ReadonlyMap<string, readonly string[]>): SurveyReader {
  const all = (name: string): readonly string[] => values.get(name) ?? [];
  return {
    all,
    one: (name) => all(name)[0]?.slice(0, 300) || null,
    words: (name) => all(name).map((line) => line.split(' ')),
  };
}

function managedIn(base64: string | undefined): Pick<EngineFacts, 'managed'> {
  const managed = parseConfig(base64);
  return managed === null || managed === 'damaged' ? {} : { managed };
}

const engineIn = ({ all, one, words }: SurveyReader): HostFacts['engine'] => ({
  program: one('engine'),
  client: one('client'),
  version: /version (\d+\.\d+(\.\d+)?)/.exec(one('engine-version') ?? '')?.[1] ?? null,
  running: words('daemon').map(([uid, program = '', ...flags]) => ({
    uid: Number(uid),
    program,
    ...(flags.length > 0 ? { flags } : {}),
  })),
  config: parseConfig(all('engine-config')[0]),
  ...managedIn(all('engine-managed')[0]),
  socket: one('socket'),
  storageDriver: one('storage-driver'),
  isEmpty: one('engine-empty') === 'yes',
  ...(one('engine-unused') === 'yes' && { isUnused: true }),
});

type Disks = Pick<HostFacts, 'fileSystem' | 'freeKb' | 'freeFiles' | 'readOnly' | 'noExec'>;

const disksIn = ({ all, one, words }: SurveyReader): Disks => ({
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

function systemIn({ all }: SurveyReader): Pick<HostFacts, 'system' | 'family' | 'release'> {
  const os = new Map(
    all('os').map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1).replaceAll('"', '')]),
  );
  return {
    system: (os.get('PRETTY_NAME') || os.get('ID') || 'an unknown system').slice(0, 80),
    family: [os.get('ID') ?? '', ...(os.get('ID_LIKE') ?? '').split(' ')].filter((word) => word !== ''),
    release: Number.parseInt(os.get('VERSION_ID') ?? '', 10) || null,
  };
}

/** Parses the survey's values, grouped by name. Any value may be missing or malformed. */
export function parseHost(values: ReadonlyMap<string, readonly string[]>, isSystemd: boolean): HostFacts {
  const reader = surveyReader(values);
  const { all, one, words } = reader;
  const glibc = /^glibc (\d+)\.(\d+)/.exec(one('libc') ?? '');
  const units = parseUnits(all('unit'));
  return {
    ...systemIn(reader),
    isSystemd,
    init: one('init') ?? 'unknown',
    packager: PACKAGERS.exec(one('manager') ?? '')?.[0] ?? null,
    is32Bit: one('bits') === '32',
    glibc: glibc === null ? null : [Number(glibc[1]), Number(glibc[2])],
    aheadMs: parseAhead(one('ahead')),
    instance: one('instance'),
    machineId: /^[0-9a-f]{32}$/.test(one('machine-id') ?? '') ? one('machine-id') : null,
    engine: engineIn(reader),
    units,
    packages: new Map(
      words('package').flatMap(([name = '', status = '']) =>
        ['not-installed', 'config-files'].includes(status) ? [] : [[name, status] as const],
      ),
    ),
    addresses: (values.get('addresses')?.[0] ?? '').split(' ').filter(Boolean),
    memoryMb: /^\d{1,12}$/.test(one('memory') ?? '') ? Math.round(Number(one('memory')) / 1024) : null,
    ...disksIn(reader),
    unresolved: one('unresolved'),
    unreached: one('unreached'),
    firewall: parseFirewall(all('firewall')),
    filtersTraffic: one('firewall') !== null,
    namesAgentPort: one('agent-port') !== null,
    openedPorts: one('opened-ports'),
    lacksEngineRules: one('engine-rules') === 'missing',
    routes: words('routes').flat(),
    usesProxy: one('proxy') !== null,
    isMeshPortTaken: one('mesh-port') !== null,
  };
}

/** Parses a base64-encoded daemon.json. */
function parseConfig(base64: string | undefined): EngineFacts['config'] {
  if (base64 === undefined) return null;
  const text = Buffer.from(base64, 'base64').toString('utf8');
  // Docker Engine accepts an empty file.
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

/** Parses the `Key=value` lines of `systemctl show`. Empty lines separate the units. */
function parseUnits(lines: readonly string[]): Map<string, Unit> {
  const units = new Map<string, Unit>();
  let properties = new Map<string, string>();
  for (const line of [...lines, '']) {
    const [, key, value = ''] = /^(\w+)=(.*)$/.exec(line) ?? [];
    if (key !== undefined) properties.set(key, value);
    else {
      const id = properties.get('Id');
      if (id !== undefined && units.size < 20)
        units.set(id, {
          load: properties.get('LoadState') ?? '',
          active: properties.get('ActiveState') ?? '',
          file: properties.get('UnitFileState') ?? '',
        });
      properties = new Map();
    }
  }
  return units;
}

export const parseAhead = (text: string | null | undefined): number | null =>
  /^-?\d{1,15}$/.test(text ?? '') ? Number(text) : null;
