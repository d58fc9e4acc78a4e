/** A command's way to the cluster's agents and machines: credentials, remembered managers, SSH connections, the CA. */
import type { EngineSpec } from '../bootstrap/desired-state.ts';
import { type BeltError, isBeltError } from '../errors.ts';
import type { ClusterFiles, OpenCluster } from '../state/cluster.ts';
import type { Settings } from '../config/settings.ts';
import type { ClusterState } from '../state/state.ts';
import { chooseKind, type KindChoice, placedMachine } from '../planning/network/kind.ts';
import { peersOf } from '../planning/network/place.ts';
import type { Machine } from '../machines/machine.ts';
import { raftLimits } from '../swarm-agent/identity/config.ts';
import { type AgentCache, agentCacheIn } from '../swarm/client/agent-cache.ts';
import type { ConnectionsOptions } from '../swarm/client/machine-connections.ts';
import type { SwarmAccess } from '../swarm/client/access.ts';
import type { Swarm } from '../swarm/client/swarm.ts';
import { firstSight } from '../ssh/host-key.ts';
import { type Routes, routesOf } from './access/routes.ts';
import { awaitBooting } from './booting-machines.ts';
import { reportOptionEffects, requireFactConsent } from './consent.ts';
import { certificateLifetime } from './certificate-lifetime.ts';
import { readAuthority, readRoots } from './cluster-credentials.ts';
import type { ClusterView, LockedCluster, Workspace, WorkspaceView } from './workspace.ts';
import { CA_PASSPHRASE, ensureAuthority } from './new-cluster.ts';
import { dockerNetwork, type NetworkSettings, networkSettings } from './network/network-settings.ts';
import { noCluster } from './no-cluster.ts';
import { operatorAddress } from '../planning/network/reach.ts';
import { metadataOrigin } from '../planning/nodes/spot.ts';
import { isSameMachine } from '../machines/identity.ts';
import { refreshInventory } from './inventory/refresh.ts';
import { warnOfDuration } from './duration.ts';
import { openSwarm, withRecordedSwarm } from './open-swarm.ts';
import { reportBootstraps } from './bootstrap-warnings.ts';
import { cloudInitFile } from './cloud-init-file.ts';
import { resticSourceOf } from './restic-source.ts';
import { discardFutureAuthority } from './future-authority.ts';

/** Machines worked on at once over SSH or TLS, where the configuration says nothing. */
const CONCURRENCY = 50;

/** What is remembered of a cluster's agents. */
export function agentCache(files: ClusterFiles): AgentCache {
  return agentCacheIn(files.folder);
}

/**
 * Whether the machines have formed a swarm, as far as it is remembered or an agent answers. The cluster must exist.
 * Until the command takes the lease, it reuses a recent search that found none, unless `isFresh`.
 */
export async function hasSwarm(ctx: WorkspaceView, { isFresh = false } = {}): Promise<boolean> {
  const cluster = ctx.cluster();
  const { managers, bootstrapped } = agentCache(cluster.files);
  if (managers.length > 0) return true;
  if (bootstrapped.length === 0 && Object.keys(cluster.state.hostKeys).length === 0) return false;
  if (!isFresh && ctx.choice.leased !== true && ctx.recent.get(ctx, 'noSwarm')) return false;

  const isFormed = await withSwarm(ctx, cluster, (swarm) => swarm.formed());
  if (!isFormed) ctx.recent.set(ctx, 'noSwarm', true);
  return isFormed;
}

/**
 * Runs `act` with the cluster's agents in reach; nothing is locked and nothing dialed before it asks. `met`: machines
 * that may know who manages, where none is remembered. Throws `unknown_cluster` where it is not made.
 */
export async function withSwarm<T>(
  ctx: WorkspaceView,
  cluster: ClusterView,
  act: (swarm: Swarm) => Promise<T>,
  met: readonly string[] = Object.keys(cluster.state.hostKeys),
): Promise<T> {
  let isOutdated = false;
  try {
    return await withRecordedSwarm(ctx, cluster, met, async (swarm) => {
      try {
        return await act(swarm);
      } catch (error) {
        // Nothing was done where no manager has answered.
        isOutdated = isBeltError(error, 'no_quorum') && ctx.choice.grant === undefined && (await mayBeReplaced(swarm));
        throw error;
      }
    });
  } catch (error) {
    if (!isOutdated) throw error;

    // The managers may have been replaced while this command was running.
    const before = ctx.cluster().state.machines;
    const { machines } = await refreshInventory(ctx, 'listed', { managersAreDown: true });
    if (Object.values(machines).every((one) => isSameMachine(before[one.name], one))) throw error;
    return withSwarm(ctx, ctx.cluster(), act, Object.keys(machines));
  }
}

/** Whether no manager responds, or those that do know another one by an address that this directory does not have. */
async function mayBeReplaced(swarm: Swarm): Promise<boolean> {
  const { voters, reachable } = await swarm.survey();
  const hasMoved = ({ name, address }: (typeof voters)[number]): boolean => {
    const machine = reachable.includes(name) ? undefined : swarm.machine(name);
    return machine !== undefined && !address.includes(`${operatorAddress(machine)}:`);
  };
  return reachable.length === 0 || voters.some(hasMoved);
}

/** The cluster as operations see it. */
function accessedCluster(
  limits: Pick<SwarmAccess['cluster'], 'certificateLifetimeMs' | 'raft'>,
  settings: Settings,
  { files, store, tag }: LockedCluster,
  wish: EngineSpec,
): SwarmAccess['cluster'] {
  const network = networkSettings(settings);
  return {
    id: store.state.cluster.id,
    name: tag.cluster,
    ...limits,
    docker: dockerNetwork(settings),
    peers: (own) => peersOf(own, network.peerings),
    metadataOf: (driver) => metadataOrigin(settings.blocks[driver]),
    // Asked when it is needed: an operator who is new here hears of the mesh from the managers.
    get mesh() {
      return networkKind(network, files, Object.values(store.state.machines), wish).kind === 'mesh';
    },
  };
}

/**
 * Runs `act` with the cluster locked and everything an operation works with, after waiting for those of the `needed`
 * machines that are still booting. Throws `unknown_cluster` where it is not made.
 */
export async function withSwarmAccess<T>(
  ctx: Workspace,
  act: (access: SwarmAccess, open: LockedCluster) => Promise<T>,
  needed: readonly string[] = [],
): Promise<T> {
  const settings = await ctx.settings();
  const { top } = settings;
  warnOfDuration(ctx, 'certificate_lifetime', String(top.certificate_lifetime?.value ?? ''));
  const limit = Number(top.concurrency?.value ?? CONCURRENCY);
  const limits = {
    certificateLifetimeMs: certificateLifetime(top.certificate_lifetime?.value, ctx.ports.env),
    raft: raftLimits((top.raft?.value ?? []) as string[]) ?? undefined,
  };
  const { defects } = ctx.choice;
  const wish = await engineSpec(ctx);
  const routes = await routesOf(ctx);
  const cloudInit = cloudInitFile(ctx, settings);
  const asked = ctx.cluster();
  if (!asked.exists) throw noCluster(asked);
  await requireFactConsent(ctx, { except: 'cloud_init' });
  await reportOptionEffects(ctx, null);
  // Who only asks managers speaks no SSH, and does not wait until that is loaded.
  const [{ MachineConnections }, { readSshKey }] = await Promise.all([
    import('../swarm/client/machine-connections.ts'),
    import('./access/ssh-key.ts'),
  ]);
  return ctx.change(async (open) => {
    const { files, store } = open;
    await awaitBooting(ctx, open, needed);
    discardFutureAuthority(files, store.state, ctx.ports.now());
    ensureAuthority(files, store.state.cluster.id, ctx.ports);
    const authority = readAuthority(files, ctx.ports.env[CA_PASSPHRASE] || undefined);
    const roots = readRoots(files).join('');
    const swarm = openSwarm(ctx, files, store.state, settings, routes);
    const connections = new MachineConnections({
      ...waysTo(ctx, open, routes, () => readSshKey(files)),
      hasCloudInit: cloudInit !== undefined,
    });
    try {
      return await act(
        {
          swarm,
          connections,
          agents: ctx.ports.agents,
          cluster: accessedCluster(limits, settings, open, wish),
          authority,
          roots,
          engineOf: (machine) => engineOf(machine, wish),
          resticSource: () => resticSourceOf(ctx),
          renameHosts: top.rename_hosts?.value === true,
          cloudInit,
          grants: ctx.grants,
          now: ctx.ports.now,
          signal: ctx.signal,
          limit,
          prepared: ctx.choice.prepared ?? new Map(),
          onBootstrapped: (outcomes) => reportBootstraps(ctx, outcomes),
          defects,
          onDefect: defects && ((machine, defect) => defects.add(machine, defect)),
          beforeJoin: () => shareControllerKeys(ctx, open),
        },
        open,
      );
    } finally {
      swarm.close();
    }
  });
}

/** The controller's pinned keys are lost with its machine, and its successor does not bootstrap a joined node again. */
async function shareControllerKeys(ctx: Workspace, { store }: OpenCluster): Promise<void> {
  if (!ctx.ports.env['BELT_CONTROLLER']) return;
  await store.flush();
  await ctx.choice.share?.('machines');
}

/** How the cluster's machines are reached by SSH, and where keys that are met for the first time go. */
function waysTo(
  ctx: WorkspaceView,
  { files, store }: OpenCluster,
  routes: Routes,
  readKey: ConnectionsOptions['readKey'],
): ConnectionsOptions {
  return {
    keyFile: files.sshKey,
    readKey,
    onRetry: tellOfBooting(ctx),
    now: ctx.ports.now,
    inventory: () => store.state,
    keepsInjectedKey: ctx.choice.dryRun === true,
    findSuccessors: async () => (await import('./inventory/store.ts')).recordSuccessors(ctx, { files, store }),
    logIn: routes.logIn,
    authorize: ctx.choice.authorize,
    onFirstSight: (machine, hostKey) => {
      // Those of `local` are files on this computer.
      if (machine.driver !== 'local' && !ctx.choice.dryRun)
        ctx.tell('first_host_key', firstSight(machine.name, hostKey));
    },
    pin: (name, key) => store.note((state) => void (state.hostKeys[name] = key)),
  };
}

/** Tells of a machine that refuses the key; once a command, for a hundred machines that boot are no hundred lines. */
function tellOfBooting(ctx: WorkspaceView): (error: BeltError, budgetMs: number) => void {
  let isSaid = false;
  return ({ code, message, next = '' }, budgetMs) => {
    if (code !== 'ssh_auth') return;
    if (!isSaid)
      ctx.tell(
        'machine_booting',
        `${message}. The machine may still be booting; waiting up to ${budgetMs / 1_000}s.${next && ` If this persists: ${next}`}`,
      );
    isSaid = true;
  };
}

/** How the engines meet: as the swarm was made, else as it would be made of these machines. */
export function networkKind(
  { network, peerings, selectors }: NetworkSettings,
  files: ClusterFiles,
  machines: readonly Machine[],
  engine: EngineSpec,
): KindChoice {
  const made = agentCache(files).network;
  if (made !== null) return { kind: made, why: 'the swarm was created with it' };
  const places = machines.map((one) => placedMachine(one, engineOf(one, engine).kind === 'docker', selectors));
  return chooseKind(network, places, peerings);
}

/** Whether the machines that have booted require a mesh. The networks of the others may still be unknown. */
export async function requiresMeshSoFar(ws: WorkspaceView, { machines }: Readonly<ClusterState>): Promise<boolean> {
  const up = Object.values(machines).filter(({ status }) => status !== 'new');
  return (
    networkKind(networkSettings(await ws.settings()), ws.cluster().files, up, await engineSpec(ws)).kind === 'mesh'
  );
}

/** What the configuration wants to run containers. */
export async function engineSpec(ctx: WorkspaceView): Promise<EngineSpec> {
  const { top } = await ctx.settings();
  const text = (key: 'engine_version' | 'engine_install_url'): string => String(top[key]?.value ?? '');
  return {
    kind: top.engine?.value === 'none' ? 'none' : 'docker',
    source: top.engine?.value === 'docker-ce' ? 'docker-ce' : undefined,
    version: text('engine_version'),
    installUrl: text('engine_install_url'),
    proxy: top.machine_proxy?.value as string | undefined,
    nfs: top.nfs?.value === true,
    config: top.engine_config?.value as EngineSpec['config'],
  };
}

/** Machines of `local` share this host's kernel and have no engine of their own. */
export function engineOf(machine: Machine, wish: EngineSpec): EngineSpec {
  return machine.driver === 'local' ? { ...wish, kind: 'none' } : wish;
}
