/** Preflight checks that decide whether a host can be bootstrapped, before anything is changed. Pure. */
import { BeltError, cmd, type HintInput } from '../errors.ts';
import { type Command, formatCommand } from '../hint.ts';
import { firewallName, type HostFirewall, openPortsCommand } from '../net/host-firewall.ts';
import { AGENT_PORT, DATA_PATH_PORT, ENGINE_PORT, GOSSIP_PORT, MESH_PORT, SWARM_PORT } from '../net/ports.ts';
import type { Facts } from './facts.ts';
import type { HostFacts } from './host-facts.ts';
import { evaluateConfig } from './evaluate-config.ts';
import { engineWarnings, evaluateEngine } from './evaluate-engine.ts';
import { libatomicBlockers } from './runtime-library.ts';
import type { DesiredState, HostDemands } from './desired-state.ts';
import { CLOCK_SKEW_MAX_MS } from '../certs/profiles.ts';

/** A problem that blocks bootstrap. `reason` is a sentence fragment, and `hint` is the command that fixes it. */
export interface BootstrapBlocker {
  readonly reason: string;
  readonly hint: HintInput;
}

/** The C library that the agent's Node.js is built for. */
const GLIBC: readonly [number, number] = [2, 28];
/** Clock skew above this value causes a warning, in ms. */
const CLOCK_WARNING_MS = 30_000;

/** Less memory causes a warning. The smallest cloud machines have 512 MB, some of which the kernel reserves. */
const MEMORY_MIN_MB = 400;

/** The disk space that each step needs, in KB by directory. Includes both the archives and their unpacked files. */
const REQUIRED_DISK_KB: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  runtime: { '/opt': 230_000 },
  engine: { '/usr': 350_000, '/var': 250_000 },
  agent: { '/opt': 8_000 },
  certificate: { '/var': 2_000 },
};
/** The free inodes that an installation needs, with a margin. */
const INODES_MIN = 5_000;

/** Throws `unfit_host`, listing everything that blocks the planned steps. */
export function requireSuitableHost(facts: Facts, desired: HostDemands, planned: ReadonlySet<string>): void {
  if (facts.host === null || planned.size === 0) return;
  const blockers = bootstrapBlockers(facts.host, desired, planned);
  if (planned.has('runtime') && systemBlocker(facts.host, desired.asRoot) === null)
    blockers.push(...libatomicBlockers(facts, desired));
  const [first] = blockers;
  if (first === undefined) return;
  throw new BeltError(
    'unfit_host',
    `Cannot bootstrap ${desired.machine}: ${blockers.map(({ reason }) => reason).join('; ')}`,
    { machine: desired.machine, hint: first.hint },
  );
}

/** Lists the problems that block the planned steps, most permanent first. */
export function bootstrapBlockers(
  host: HostFacts,
  desired: HostDemands,
  planned: ReadonlySet<string>,
): BootstrapBlocker[] {
  const { asRoot } = desired;
  const permanent = systemBlocker(host, asRoot);
  // Other problems are irrelevant on an unsupported system.
  if (permanent !== null) return [permanent];
  const engine = evaluateEngine(host, desired.engine, asRoot);
  const config = evaluateConfig(host, desired.engine, asRoot, desired.mayRestart);
  const installs = planned.has('engine') && engine.do === 'install' && engine.recipe.packages.length > 0;
  return [
    ...clockBlockers(host, planned, asRoot),
    ...addressBlockers(host, desired),
    ...(planned.has('mesh') && host.isMeshPortTaken ? [{ reason: PORT_TAKEN, hint: cmd`${asRoot} ss -lunp` }] : []),
    ...(planned.has('engine') && engine.do === 'refuse' ? [engine] : []),
    ...(planned.has('engine-config') && config.do === 'refuse' ? [config] : []),
    ...diskBlockers(host, planned, installs, asRoot),
    ...(installs ? sourceBlockers(host, desired) : []),
  ];
}

function addressBlockers({ addresses = [] }: HostFacts, { expectedAddress, machine }: HostDemands): BootstrapBlocker[] {
  if (!expectedAddress || addresses.length === 0 || addresses.includes(expectedAddress)) return [];
  const hint: HintInput = { commands: [cmd`belt restart ${machine}`], verbatim: true };
  return [{ reason: `its private interface with ${expectedAddress} is not up`, hint }];
}

const PORT_TAKEN = `the mesh requires port ${MESH_PORT}/udp, which is in use (possibly by another WireGuard interface)`;

function systemBlocker(
  { system, isSystemd, init, glibc, is32Bit }: HostFacts,
  asRoot: Command,
): BootstrapBlocker | null {
  const hint = cmd`${asRoot} cat /etc/os-release`;
  if (!isSystemd) return { reason: `the agent requires systemd, but this is ${system} with ${init} as PID 1`, hint };
  if (is32Bit) return { reason: `the agent requires a 64-bit system, but this is 32-bit ${system}`, hint };
  if (glibc === null || glibc[0] < GLIBC[0] || (glibc[0] === GLIBC[0] && glibc[1] < GLIBC[1]))
    return {
      reason: `the agent requires glibc ${GLIBC.join('.')} or newer, but ${system} has ${glibc === null ? 'a different C library' : `glibc ${glibc.join('.')}`}`,
      hint,
    };
  return null;
}

/** Reports an unreachable package repository. Skipped behind a proxy, which does the resolving and connecting. */
function sourceBlockers(
  { unresolved, unreached, usesProxy }: HostFacts,
  { asRoot, engine }: HostDemands,
): BootstrapBlocker[] {
  if (usesProxy || engine.proxy !== undefined) return [];
  if (unresolved !== null)
    return [
      {
        reason: `the package repository ${unresolved} cannot be resolved`,
        hint: cmd`${asRoot} cat /etc/resolv.conf`,
      },
    ];
  if (unreached === null) return [];
  return [
    {
      reason: `the package repository ${unreached} is unreachable. Use a NAT gateway, an HTTP proxy (machine_proxy=http://HOST:PORT) or an image that includes Docker Engine`,
      hint: cmd`belt cluster update --help`,
    },
  ];
}

function clockBlockers({ aheadMs }: HostFacts, planned: ReadonlySet<string>, asRoot: Command): BootstrapBlocker[] {
  return aheadMs === null || Math.abs(aheadMs) <= CLOCK_SKEW_MAX_MS || !planned.has('certificate')
    ? []
    : [{ reason: clockText(aheadMs), hint: cmd`${asRoot} timedatectl set-ntp true` }];
}

/** Formats clock skew, such as `its clock is 3 h behind this computer's`. */
function clockText(aheadMs: number): string {
  const seconds = Math.round(Math.abs(aheadMs) / 1000);
  const [unit, size] = (
    [
      ['d', 86_400],
      ['h', 3_600],
      ['min', 60],
      ['s', 1],
    ] as const
  ).find(([, length]) => seconds >= length * 2) ?? ['s', 1];
  return `its clock is ${Math.round(seconds / size)} ${unit} ${aheadMs < 0 ? 'behind' : 'ahead of'} this computer's`;
}

/** Reports mounts with too little free space. `requiredByMount` is the required KB by mount. */
function fullMounts(
  { freeKb }: HostFacts,
  requiredByMount: ReadonlyMap<string, number>,
  asRoot: Command,
): BootstrapBlocker[] {
  return [...requiredByMount].flatMap(([mount, kb]) => {
    const free = Math.min(...[...freeKb.values()].filter((one) => one.mount === mount).map((one) => one.kb));
    const reason = `${mount} has ${Math.floor(free / 1000)} MB free, but ${Math.ceil(kb / 1000)} MB are required`;
    return free < kb ? [{ reason, hint: cmd`${asRoot} df -h ${mount}` }] : [];
  });
}

function diskBlockers(
  host: HostFacts,
  planned: ReadonlySet<string>,
  installs: boolean,
  asRoot: Command,
): BootstrapBlocker[] {
  const requiredKb = new Map<string, number>();
  for (const step of planned) {
    if (step === 'engine' && !installs) continue;
    for (const [folder, kb] of Object.entries(REQUIRED_DISK_KB[step] ?? {}))
      requiredKb.set(folder, (requiredKb.get(folder) ?? 0) + kb);
  }
  const found: BootstrapBlocker[] = [];
  const requiredByMount = new Map<string, number>();
  for (const [folder, kb] of requiredKb) {
    const mount = host.freeKb.get(folder)?.mount ?? '/';
    if (host.readOnly.includes(folder))
      found.push({ reason: `${folder} is not writable`, hint: cmd`${asRoot} findmnt --target ${folder}` });
    else requiredByMount.set(mount, (requiredByMount.get(mount) ?? 0) + kb);
    const files = host.freeFiles.get(folder);
    if (files !== undefined && files < INODES_MIN)
      found.push({ reason: `${mount} has too few free inodes (${files})`, hint: cmd`${asRoot} df -i ${folder}` });
  }
  found.push(...fullMounts(host, requiredByMount, asRoot));
  const noExecMount = host.noExec.find(
    (mount) => planned.has('runtime') && (mount === '/' || mount.startsWith('/opt')),
  );
  if (noExecMount !== undefined)
    found.push({
      reason: `${noExecMount} is mounted noexec`,
      hint: cmd`${asRoot} mount -o remount,exec ${noExecMount}`,
    });
  return found;
}

/** Returns the keys of `engine_config` that bootstrap skips, because it may not restart the running engine. */
export function skippedConfigKeys({ host }: Facts, desired: DesiredState): readonly string[] {
  if (host === null) return [];
  const config = evaluateConfig(host, desired.engine, desired.asRoot, desired.mayRestart);
  if (config.do === 'write') return config.waiting ?? [];
  return config.do === 'wait' ? config.keys : [];
}

/** Returns warnings about a usable host. They do not include the machine's name. */
export function hostWarnings(facts: Facts, desired: DesiredState): string[] {
  const { host } = facts;
  if (host === null) return [];
  const { aheadMs, firewall, noExec, memoryMb, fileSystem } = host;
  const hasEngine = desired.engine.kind !== 'none';
  const skipped = skippedConfigKeys(facts, desired);
  const isOpened = desired.created !== undefined || host.namesAgentPort;
  return [
    ...engineWarnings(host, desired.engine),
    ...(skipped.length > 0
      ? [
          `changing ${skipped.join(', ')} in engine_config requires a restart of Docker Engine: belt bootstrap --restart-engine ${desired.machine}`,
        ]
      : []),
    ...(aheadMs !== null && Math.abs(aheadMs) > CLOCK_WARNING_MS ? [clockText(aheadMs)] : []),
    ...(firewall === null || isOpened ? [] : [firewallText(firewall, desired)]),
    ...(hasEngine && memoryMb !== null && memoryMb < MEMORY_MIN_MB
      ? [`only ${memoryMb} MB of memory; the agent and Docker Engine use about 200 MB`]
      : []),
    ...(hasEngine && fileSystem === 'overlayfs'
      ? ['/var/lib/docker is on overlayfs (as in a container), so Docker Engine uses the slow vfs storage driver']
      : []),
    ...(hasEngine && noExec.some((mount) => mount.startsWith('/var'))
      ? [
          "/var is mounted noexec, so containers will not start until you move Docker's data-root (and /var/lib/containerd on Docker 29 or newer)",
        ]
      : []),
  ];
}

/** Builds the firewall warning. Docker's own ports have no authentication, so its command does not open them. */
function firewallText(firewall: NonNullable<HostFirewall>, { asRoot, cluster }: DesiredState): string {
  const tcp = [ENGINE_PORT, AGENT_PORT].map((port) => `${port}/tcp`);
  const isMesh = cluster.mesh === true;
  const script = isMesh
    ? openPortsCommand(firewall, [`${MESH_PORT}/udp`, ...tcp], { trustedInterface: 'belt0' })
    : openPortsCommand(firewall, tcp);
  const command = formatCommand(cmd`${asRoot} sh -c ${script}`);
  if (isMesh) return `${firewallName(firewall)} is active. To open the ports that nodes require, run: ${command}`;

  const dockers = `${SWARM_PORT}/tcp, ${GOSSIP_PORT}/tcp, ${GOSSIP_PORT}/udp, ${DATA_PATH_PORT}/udp and ESP`;
  return `${firewallName(firewall)} is active. Open ${dockers} to the nodes' network, or to everyone once belt network secure has restricted them. To open belt's ports, run: ${command}`;
}

/** Summarizes the host for a dry run: operating system, engine or package manager, proxy and free disk space. */
export function describeHost({ system, engine, freeKb, packages, packager, usesProxy }: HostFacts): string {
  const running = engine.running.find(({ uid }) => uid === 0);
  const origin = ['docker-ce', 'docker.io', 'moby-engine'].find((name) => packages.has(name));
  const from = running?.program.startsWith('/snap/') === true ? 'snap' : origin;
  const engineText =
    engine.program === null && running === undefined
      ? `no Docker Engine (package manager: ${packager ?? 'unknown'})`
      : `Docker Engine ${engine.version ?? '(unknown version)'}${from === undefined ? '' : ` (${from})`}${running === undefined ? ', not running' : ''}`;
  const minFreeKb = Math.min(...[...freeKb.values()].map(({ kb }) => kb));
  return `${system}, ${engineText}${usesProxy ? ', behind a proxy' : ''}${Number.isFinite(minFreeKb) ? `, ${Math.floor(minFreeKb / 1_000_000)} GB free` : ''}`;
}
