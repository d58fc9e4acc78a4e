/** The bootstrap of many machines: a sliding window, one connection each, seeds shared within a datacenter. */
import { join } from 'node:path';

import { usesOwnServers } from '../machines/driver-traits.ts';
import { isBeltError, type Outcome } from '../errors.ts';
import { cacheFolder } from '../files/user-folders.ts';
import type { Machine } from '../machines/machine.ts';
import type { Report } from '../machines/progress.ts';
import { loginText } from '../net/addresses.ts';
import { operatorAddress } from '../planning/network/reach.ts';
import { Grants } from '../planning/steps/grants.ts';
import { monotonicMs } from '../concurrency/clock.ts';
import { runAll } from '../concurrency/run-all.ts';
import { together } from '../concurrency/together.ts';
import { agentBundle } from '../swarm-agent/bundle.ts';
import { bootstrapMachine, type Bootstrapped, type MachineJob } from './bootstrap-machine.ts';
import type { Remote } from './conversation.ts';
import type { Facts } from './facts.ts';
import { rootCommand } from './login.ts';
import { type OtherHost, sameHostError } from './origin.ts';
import { type ArchiveTarget, keptAgent, runtimeArchive, type RuntimeArchive, runtimeDigest } from './runtime.ts';
import { npmRegistry, pinnedRuntime } from './runtime-download.ts';
import { findRuntime, hostRuntime } from './runtime-program.ts';
import { hasOlderRuntime, keptPrograms } from './runtime-upgrade.ts';
import { Seeds } from './seeds.ts';
import type { Signer } from './signer.ts';
import type { RecordedIdentity } from './recorded-identity.ts';
import {
  agentConfig,
  serviceFiles,
  type BootstrapCluster,
  type EngineSpec,
  type DesiredState,
} from './desired-state.ts';

/** Progress text by step ID. */
const ACTIVITIES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    connect: 'connecting',
    'cloud-init': 'waiting for cloud-init',
    preparation: 'waiting for the preparation at boot',
    identity: 'removing the old identity',
    hostname: 'setting the hostname',
    kernel: 'configuring the kernel',
    proxy: 'configuring the proxy',
    runtime: 'installing Node.js',
    agent: 'installing the agent',
    configuration: 'configuring the agent',
    service: 'installing the agent service',
    certificate: 'issuing a certificate',
    start: 'starting the agent',
    engine: 'installing Docker',
    'engine-config': 'configuring Docker',
    mesh: 'setting up WireGuard',
    nfs: 'installing the NFS client',
    firewall: 'opening ports in the firewall',
  }),
);

/** A connection to one machine; one of src/ssh is one. */
export interface MachineConnection {
  stream(command: string): Promise<Remote>;
  close(): Promise<void>;
  /** Set if the machine's temporary host key is being replaced over this connection. */
  readonly pinned?: Promise<void> | undefined;
}

export interface BootstrapOrder {
  readonly machines: readonly Machine[];
  readonly cluster: BootstrapCluster;
  readonly signer: Signer;
  readonly checkClock?: MachineJob['checkClock'];
  /** Which engine a machine shall have. */
  readonly engineOf: (machine: Machine) => EngineSpec;
  /** Opens a connection whose host key was judged, and pins a key that is new. */
  readonly connect: (machine: Machine, signal: AbortSignal) => Promise<MachineConnection>;
  readonly signal: AbortSignal;
  /** Whether a machine gets its files by links on this host. Default: those of `local` do. */
  readonly linked?: ((machine: Machine) => boolean) | undefined;
  /** Machines at once. Default 50. */
  readonly limit?: number | undefined;
  readonly dryRun?: boolean | undefined;
  /** Sign new certificates although the old ones hold. */
  readonly renew?: DesiredState['renew'] | undefined;
  /** The ids of the only steps that may act. */
  readonly only?: readonly string[] | undefined;
  /** Also replaces the runtime and the agent of a machine that works with an older line of Node.js. */
  readonly upgradesRuntime?: boolean | undefined;
  /** Give hosts that belt did not make their machines' names too (`rename_hosts`). */
  readonly renameHosts?: boolean | undefined;
  /** Who our side holds a machine to be. */
  readonly standingOf: (machine: Machine) => RecordedIdentity | Promise<RecordedIdentity>;
  /** An identity of another machine or cluster that lies on these machines goes. */
  readonly anew?: boolean | undefined;
  /** Must allow the erasure of each identity that only `anew` removes. Default: none is allowed. */
  readonly grants?: Grants | undefined;
  /** Engines may be restarted where `engine_config` wants it; one machine after another then. */
  readonly restartEngine?: boolean | undefined;
  /** Whether the machine boots with the user's `cloud_init` file, which may install and start Docker. */
  readonly hasFirstBoot?: ((machine: Machine) => boolean) | undefined;
  /** What another machine of the cluster says of the host it stands on. Default: it is gone. */
  readonly hostOf?: ((machine: string) => Promise<OtherHost>) | undefined;
  readonly now?: (() => number) | undefined;
  /** Where machines download the runtime. Default: the npm registry, unless `archiveOf` is set. */
  readonly downloadOf?: MachineJob['downloadOf'] | undefined;
  /** The packed runtime for an architecture; default: the pinned one. */
  readonly archiveOf?: ((target: ArchiveTarget) => Promise<RuntimeArchive>) | undefined;
  /** Told of each step that begins, `node1: agent`. */
  readonly report?: Report | undefined;
  /** The seeds and the hosts met so far, if concurrent orders share them. */
  readonly seeds?: Seeds | undefined;
  readonly hosts?: Map<string, string> | undefined;
  /** The current step of each unfinished machine, if concurrent orders share them. */
  readonly steps?: Map<string, string> | undefined;
  /** A seed stops serving before its own bootstrap returns, so that Docker can use the port. */
  readonly freesPorts?: boolean | undefined;
}

/** More than this at once gains nothing: the machines' own work is what takes the time. */
export const WINDOW = 50;

/** Bootstraps each machine; the outcomes stand in the machines' order. A second run changes nothing. */
export async function executeBootstrap(order: BootstrapOrder): Promise<Outcome<Bootstrapped>[]> {
  const seeds = order.seeds ?? new Seeds();
  for (const machine of order.machines) seeds.expect(machine.datacenter);
  const wanted = await wishes(order);
  const { signal, report } = order;
  // The machines of this run by their hosts, and by the systems' own ids.
  const hosts = order.hosts ?? new Map<string, string>();
  const steps = order.steps ?? new Map<string, string>();
  return runAll(
    order.machines,
    (machine) => withReconnects(machine, { ...order, steps }, seeds, (own) => one(machine, own, seeds, wanted, hosts)),
    {
      limit: order.restartEngine === true ? 1 : (order.limit ?? WINDOW),
      signal,
      nameOf: ({ name }) => name,
      onDone: ({ name }, done, failed) => {
        steps.delete(name);
        const [awaited] = steps.values();
        report?.({ done, failed, ...(awaited !== undefined && { note: awaited }) });
      },
    },
  );
}

/** How often a bootstrap resumes after it has lost its connection. */
const RECONNECTS = 3;

/** Resumes a bootstrap after a reset or a reboot. Throws the loss of the connection if the machine does not return. */
async function withReconnects(
  { name, datacenter }: Machine,
  order: BootstrapOrder,
  seeds: Seeds,
  attempt: (order: BootstrapOrder) => Promise<Bootstrapped>,
): Promise<Bootstrapped> {
  let firstLoss: unknown;
  for (let reconnects = 0; ; reconnects += 1) {
    const connections: MachineConnection[] = [];
    const connect: BootstrapOrder['connect'] = async (machine, signal) => {
      const connection = await order.connect(machine, signal);
      connections.push(connection);
      return connection;
    };

    try {
      return await withPinnedKey(attempt({ ...order, connect }), connections);
    } catch (error) {
      if (!isBeltError(error, 'unreachable') || order.signal.aborted) throw error;
      firstLoss ??= error;
      if (connections.length === 0 || reconnects === RECONNECTS) throw firstLoss;
    }

    order.report?.({ note: `${name}: lost the connection, reconnecting` });
    seeds.expect(datacenter);
  }
}

/** A bootstrap has only ended when the machine's own host key is pinned, which happens beside it. */
async function withPinnedKey(
  bootstrap: Promise<Bootstrapped>,
  connections: readonly MachineConnection[],
): Promise<Bootstrapped> {
  await bootstrap.catch(() => undefined);
  for (const { pinned } of connections) await together(bootstrap, pinned);
  return bootstrap;
}

async function one(
  machine: Machine,
  order: BootstrapOrder,
  seeds: Seeds,
  wanted: (machine: Machine, facts: Facts) => Promise<DesiredState>,
  hosts: Map<string, string>,
): Promise<Bootstrapped> {
  const { signal, signer } = order;
  const onStep = (step: string): void => {
    const note = `${machine.name}: ${step.replace(/^[\w-]+/, (id) => ACTIVITIES.get(id) ?? id)}`;
    order.steps?.set(machine.name, note);
    order.report?.({ note });
  };
  return bootstrapMachine({
    machine,
    signer,
    checkClock: order.checkClock,
    seeds,
    signal,
    onStep,
    now: order.now ?? Date.now,
    downloadOf: order.downloadOf ?? (order.archiveOf === undefined ? registryDownload : async () => null),
    archiveOf: order.archiveOf ?? ((target) => runtimeArchive(target, () => reportFetch(machine.name, order.report))),
    meet: (host) => meetHost(hosts, machine.name, host),
    hostOf: order.hostOf ?? (async () => 'gone'),
    anew: order.anew ?? false,
    grants: order.grants ?? new Grants(),
    freesPorts: order.freesPorts,
    dryRun: order.dryRun ?? false,
    only: order.only ?? null,
    wanted: (facts) => wanted(machine, facts),
    open: (command) => {
      onStep('connect');
      return openStream(machine, order, command);
    },
  });
}

async function registryDownload(arch: string): ReturnType<MachineJob['downloadOf']> {
  const registry = await npmRegistry();
  return registry === null ? null : { runtime: pinnedRuntime(arch), registry };
}

function reportFetch(name: string, report: Report | undefined): void {
  report?.({ note: `${name}: downloading Node.js for the agents from npm (first time only)` });
}

/** The name under which a host with this machine's id was met before, null for none. Throws for the same host. */
function meetHost(
  hosts: Map<string, string>,
  name: string,
  { instance, machineId }: Parameters<MachineJob['meet']>[0],
): string | null {
  // A retry meets the machine's own earlier attempt.
  const seen = (id: string | null): string | undefined =>
    id === null || hosts.get(id) === name ? undefined : hosts.get(id);
  const [same, twin] = [seen(instance), seen(machineId)];
  if (same !== undefined) throw sameHostError(name, same);
  for (const id of [instance, machineId]) if (id !== null && !hosts.has(id)) hosts.set(id, name);
  return twin ?? null;
}

/** Starting a command takes two round trips. From this time on, in ms, one channel carries less than 50 MB/s. */
const DISTANT_MS = 80;

/** Runs a command on the machine; its connection ends with it. */
async function openStream(
  machine: Machine,
  { connect, signal }: Pick<BootstrapOrder, 'connect' | 'signal'>,
  command: string,
): Promise<Remote> {
  const connection = await connect(machine, signal);
  const closeConnection = async (): Promise<void> => {
    await connection.pinned?.catch(() => undefined);
    await connection.close();
  };
  try {
    const openedAt = monotonicMs();
    const { stdin, stdout, stderr, exit, close } = await connection.stream(command);
    const extraChannels = monotonicMs() - openedAt >= DISTANT_MS ? connection : undefined;
    const closeBoth = (): void => {
      close();
      void closeConnection();
    };
    return { stdin, stdout, stderr, exit, extraChannels, close: closeBoth };
  } catch (error) {
    await closeConnection();
    // A server that allows one session for each login requires a second login, which may meet the new key too early.
    if (connection.pinned !== undefined && isBeltError(error, 'host_key_changed'))
      return openStream(machine, { connect, signal }, command);
    throw error;
  }
}

/** Node.js for the agent: this computer's own where the machine is one of its folders, else an archive. */
async function runtimeFor(
  { name }: Machine,
  facts: Facts,
  { archiveOf, only, report }: Pick<BootstrapOrder, 'archiveOf' | 'only' | 'report'>,
  isLocal: boolean,
): Promise<DesiredState['runtime']> {
  const onFetch = (): void => reportFetch(name, report);
  if (isLocal) return { link: hostRuntime() };
  if (archiveOf !== undefined) return { sha256: (await archiveOf(facts)).sha256 };

  const working = facts.runtime !== null && 'sha256' in facts.runtime ? facts.runtime.sha256 : null;
  if (working !== null && only?.includes('runtime') === false) return { sha256: working };

  const { sha256: pinned } = pinnedRuntime(facts.arch);
  if (working === null || working === pinned || hasOlderRuntime(facts)) return { sha256: pinned };

  // A substitute never replaces a runtime that starts. The single binary is as good as the pinned one.
  const { failedDownload } = await findRuntime(facts.arch, onFetch);
  if (failedDownload !== undefined) return { sha256: working, failedDownload };
  return { sha256: working === (await runtimeDigest(facts.arch)) ? working : pinned };
}

/** A restart of an engine interrupts nothing before the machine has an agent or a container. */
const hasNewEngine = ({ agentOf, host }: Facts): boolean => agentOf === null && host?.engine.isEmpty === true;

/** What each machine shall be. What is the same for all is made once. */
async function wishes(order: BootstrapOrder): Promise<(machine: Machine, facts: Facts) => Promise<DesiredState>> {
  const { cluster, engineOf } = order;
  const bundle = await agentBundle();
  const linked = order.linked ?? (({ driver }) => driver === 'local');
  const kept = order.machines.some(linked) ? await keptAgent(bundle.path, bundle.sha256) : bundle.path;
  const files = serviceFiles(cluster, join(cacheFolder(), 'compiled'));
  const now = order.now ?? Date.now;
  return async (machine, facts) => {
    const local = linked(machine);
    const installed = keptPrograms(facts, order);
    return {
      machine: machine.name,
      hostname: usesOwnServers(machine.driver) && order.renameHosts !== true ? null : machine.name,
      expectedAddress: machine.driver === 'hetzner' ? machine.privateIpv4 : null,
      created: usesOwnServers(machine.driver) ? undefined : machine,
      asRoot: rootCommand(machine),
      login: loginText({
        user: machine.sshUser,
        host: operatorAddress(machine) ?? machine.name,
        port: machine.sshPort,
      }),
      cluster,
      agent: installed?.agent ?? (local ? { ...bundle, path: kept } : bundle),
      engine: engineOf(machine),
      config: agentConfig(machine, cluster),
      ...files,
      delivery: local ? 'link' : 'send',
      runtime: installed?.runtime ?? (await runtimeFor(machine, facts, order, local)),
      standing: await order.standingOf(machine),
      mayRestart: order.restartEngine === true || (order.hasFirstBoot?.(machine) === true && hasNewEngine(facts)),
      forgets: null,
      renew: order.renew ?? false,
      nowMs: now(),
    };
  };
}
