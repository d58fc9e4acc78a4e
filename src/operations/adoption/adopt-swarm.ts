/** `belt swarm adopt`: manages a swarm that is already running, without restarting an engine or a task. */
import { swarmEngineWarnings } from '../../bootstrap/engine-issues.ts';
import { BeltError, cmd } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import type { Report } from '../../machines/progress.ts';
import { adoptionRisks, adoptionSteps } from '../../planning/adoption/adopt.ts';
import { AGENT_STATE } from '../../planning/adoption/erasure.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { eraseState, type IrreversibleAct } from '../../planning/steps/grants.ts';
import { neededImages } from '../../planning/adoption/detach.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import type { Step, Actions, Action } from '../../planning/steps/step.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { compressNames } from '../../range/compress.ts';
import { clusterExists, LOST_FOLDER } from '../../state/cluster.ts';
import { CLUSTER_FILE } from '../../state/find-home.ts';
import { uninstallAgent } from '../../swarm/adoption/inspect-host.ts';
import { bootstrapAll, requireBootstrappable } from '../../swarm/client/operations.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { initSwarm } from '../../swarm/nodes/form.ts';
import { checkHooks, hookedSteps, withHooks, joinHookTargets } from '../../workspace/hooks.ts';
import type { TaskCode } from '../../workspace/listener.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { agentCache, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import {
  type SkippedNode,
  type Discovery,
  type FoundHost,
  contactTarget,
  discoverSwarm,
  refuseSimulated,
} from './discover.ts';
import { onHosts } from '../hosts/host-shells.ts';
import { findExposure } from '../hosts/exposed-ports.ts';
import { syncHostRules } from '../hosts/host-rules.ts';
import { secureFirstManager } from '../hosts/secure-hosts.ts';
import { networkDecision } from '../../workspace/network/network-decision.ts';
import { repairAddresses } from '../upgrade/repair-addresses.ts';
import { describeTunnel, hopsToHost } from '../hosts/routes.ts';
import { reloaded, recordHosts, prepareCluster, writeAdoptedFile } from './record-hosts.ts';
import { awaitDockerManagers } from '../../workspace/await-managers.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import type { LockOutStep } from '../../planning/adoption/lock-out.ts';
import { type FolderRecovery, planRecovery, requiresRecovery } from './lost-folder/plan-recovery.ts';
import { workloadOf } from '../../swarm/tasks/read-workload.ts';
import { admitNodes, NO_INTENT, reachableManagers } from '../lifecycle/admit.ts';
import { describeUnencrypted } from '../../planning/network/kind.ts';

export interface AdoptRequest {
  /** `[USER@]HOST[:PORT]` of a manager, or the name of a machine. */
  readonly manager: string;
  /** Logins for nodes that belt does not find by itself, by host name or node ID. */
  readonly logins: ReadonlyMap<string, string>;
  /** Uninstall the agents of another cluster, whose directory is lost. */
  readonly replaceAgents: boolean;
}

export interface AdoptedNode {
  readonly name: string;
  readonly address: string | null;
  readonly role: 'manager' | 'worker';
  readonly availability: 'active' | 'pause' | 'drain';
  readonly engineVersion: string | null;
}

interface Overview {
  readonly nodes: readonly AdoptedNode[];
  readonly skipped: readonly SkippedNode[];
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
}

type SwarmPlan = Overview & { readonly found: Discovery };
type RecoveryPlan = Overview & { readonly recovery: FolderRecovery };
export type AdoptionPlan = SwarmPlan | RecoveryPlan;

/** The bootstrap steps that touch neither Docker, the host name nor the network. */
const AGENT_STEPS = ['runtime', 'kernel', 'agent', 'configuration', 'service', 'certificate', 'start'];

/** belt's managers, and the nodes that are fully adopted. Throws `refused` if the cluster has another swarm. */
async function readProgress(
  ws: Workspace,
  { hosts, entry, workload }: Discovery,
): Promise<{ managers: string[]; done: Set<string> }> {
  const known = clusterExists(ws.home, ws.clusterName) ? agentCache(ws.cluster().files).managers : [];
  const managers = known.map(({ name }) => name);
  if (managers.length === 0) return { managers, done: new Set() };
  if (!hosts.some(({ name }) => managers.includes(name)))
    throw new BeltError(
      'refused',
      `Cluster ${ws.clusterName} already has a swarm, and ${entry.name} is not part of it`,
      {
        hint: {
          commands: [cmd`belt swarm add --help`],
          text: 'Add the server to this swarm, or name a new cluster with --cluster.',
        },
      },
    );
  const { nodes } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('cluster.nodes', {}));
  const ids = new Set(workload?.nodes.map(({ id }) => id));
  const done = nodes.filter(
    ({ dockerId, status, role, managerStatus }) =>
      ids.has(dockerId ?? '') && isAgentReady({ status }) && (role === 'worker' || managerStatus !== null),
  );
  return { managers, done: new Set(done.map(({ name }) => name)) };
}

/** Throws `refused` unless the agents of another cluster may be replaced, and the swarm works without them. */
function guardOtherAgents(owned: readonly FoundHost[], { entry }: Discovery, mayReplace: boolean): void {
  if (owned.length === 0) return;
  const needs = [
    ...(owned.some(({ facts }) => facts.usesMesh) ? ['its WireGuard mesh'] : []),
    ...neededImages(entry.facts.lists?.services ?? []).flatMap(({ services }) =>
      services.map((name) => `the image of ${name}`),
    ),
  ];
  if (mayReplace && needs.length === 0) return;
  const otherwise =
    needs.length === 0
      ? `To start a new cluster instead, pass --replace-agents, which erases ${AGENT_STATE}.`
      : `Its agents cannot be replaced, because they provide ${listSome(needs)}.`;
  throw new BeltError('refused', `Another cluster's agents run on ${compressNames(owned.map(({ name }) => name))}`, {
    hint: {
      commands: [cmd`belt cluster import --help`],
      text: `Use that cluster's directory, or import it. ${LOST_FOLDER} ${otherwise}`,
    },
  });
}

function warningsFor({ workload, hosts, entry, proxy, former }: Discovery): string[] {
  const engines = (workload?.nodes ?? [])
    .filter(({ engineVersion }) => engineVersion !== '')
    .map(({ hostname, role, engineVersion = '' }) => ({ name: hostname, role, version: engineVersion }));
  if (workload === null && entry.facts.engineVersion !== null)
    engines.push({ name: entry.name, role: 'manager', version: entry.facts.engineVersion });

  return [
    ...(workload === null ? [] : adoptionRisks(workload, hosts.filter(({ node }) => node?.manages).length)),
    ...former.map(
      ({ hostname, id }) =>
        `Node ${hostname} has rejoined, and Docker still lists its old entry ${id}. Remove that with belt doctor --fix.`,
    ),
    ...swarmEngineWarnings(engines),
    ...(entry.facts.swarm?.Cluster?.Spec?.EncryptionConfig?.AutoLockManagers
      ? ['Autolock is enabled, so the swarm cannot be rebuilt if it loses quorum.']
      : []),
    ...(proxy === null ? [] : [describeTunnel(proxy)]),
  ];
}

function recoveryPlan(recovery: FolderRecovery): RecoveryPlan {
  const { records, facts, proxy, steps } = recovery;
  const addresses = new Map(records.machines.map(({ machine }) => [machine.name, operatorAddress(machine)]));
  const engines = new Map(workloadOf(facts.lists?.nodes ?? [], []).nodes.map((node) => [node.id, node.engineVersion]));
  const nodes = records.nodes.map(({ name, role, availability, dockerId }) => ({
    name,
    address: addresses.get(name) ?? null,
    role,
    availability,
    engineVersion: engines.get(dockerId ?? '') ?? null,
  }));
  return { nodes, skipped: [], steps, warnings: proxy === null ? [] : [describeTunnel(proxy)], recovery };
}

/** Reads the swarm over SSH and plans its adoption, or the recovery of its folder. Installs and writes nothing. */
export function planAdoption(ws: Workspace, request: AdoptRequest): Promise<AdoptionPlan> {
  const { manager: target, logins } = request;
  return ws.during('look', 'reading the swarm', null, async () => {
    refuseSimulated(ws, target);
    for (const login of logins.values()) hopsToHost(ws, login);

    const first = await contactTarget(ws, target);
    const { login, facts } = first;
    if (login !== undefined && !request.replaceAgents && requiresRecovery(ws, facts))
      return recoveryPlan(await planRecovery(ws, { target, login, facts, logins }));
    return planSwarm(ws, await discoverSwarm(ws, target, first, logins), request);
  });
}

async function planSwarm(ws: Workspace, found: Discovery, request: AdoptRequest): Promise<SwarmPlan> {
  const { hosts, entry, workload, skipped } = found;
  const id = clusterExists(ws.home, ws.clusterName) ? ws.cluster().state.cluster.id : null;
  const owned = hosts.filter(({ facts }) => facts.cluster !== null && facts.cluster !== id);
  guardOtherAgents(owned, found, request.replaceAgents);
  const { managers, done } = await readProgress(ws, found);
  // An interrupted run may have started with another manager.
  const begun = hosts.find(({ facts, node }) => facts.isBeltNode && facts.cluster === id && node?.role !== 'worker');
  const founder = managers.length > 1 ? null : (managers[0] ?? (begun ?? entry).name);
  const nodes = hosts.map(
    ({ name, node, login, machine, facts }): AdoptedNode => ({
      name,
      address: machine === undefined ? (login?.host.host ?? null) : operatorAddress(machine),
      role: node?.role ?? 'manager',
      availability: node?.availability ?? 'active',
      engineVersion: node?.engineVersion ?? facts.engineVersion,
    }),
  );
  const progress = hosts.map((host) => ({
    name: host.name,
    role: host.node?.role ?? 'manager',
    isRecorded: host.login === undefined,
    hasOtherAgent: owned.includes(host),
    isDone: done.has(host.name),
  }));
  const steps = adoptionSteps(progress, done.has(founder ?? '') ? null : founder, workload === null);
  checkHooks(ws, hookedSteps(steps));
  return { nodes, skipped, steps, warnings: [...warningsFor(found), ...replacementWarnings(owned)], found };
}

function replacementWarnings(owned: readonly FoundHost[]): string[] {
  if (owned.length === 0) return [];
  return [
    `Replacing the agents on ${compressNames(owned.map(({ name }) => name))} erases ${AGENT_STATE}. That cluster's folders and deploy tokens stop working. Docker's swarm, services and volumes stay.`,
  ];
}

/** The hosts whose agents the plan replaces. */
function replacedHosts({ found, steps }: SwarmPlan): FoundHost[] {
  const names = steps.flatMap((step) => (step.do === 'clear' ? step.on : []));
  return found.hosts.filter(({ name }) => names.includes(name));
}

/** A host that is not a machine yet is identified by the ID that its record will have. */
function erasureOf({ name, machine, login }: FoundHost): IrreversibleAct {
  const id = login === undefined ? name : joinHostPort(login.host.host, login.host.port);
  return eraseState(machine ?? { name, driver: 'generic', id, createdAt: null, tags: {} });
}

/** A host that fails is added to `failed` and left out of later steps. Only the first manager is indispensable. */
function adoptionActions(ws: Workspace, { found, steps }: SwarmPlan, failed: Map<string, BeltError>): Actions {
  const founder = steps.find((step) => step.do === 'init')?.on[0] ?? '';
  const note = (outcomes: readonly { readonly name: string; readonly error?: BeltError }[]): void => {
    for (const { name, error } of outcomes) if (error !== undefined) failed.set(name, error);
    if (failed.has(founder)) throw failed.get(founder);
  };
  type Work = (access: SwarmAccess, machines: readonly Machine[], report: Report, step: Step) => Promise<void>;
  const onMachines =
    (code: TaskCode, title: string, workload: Work): Action =>
    (step) =>
      withSwarmAccess(reloaded(ws), (planned, { store }) => {
        // A running swarm keeps its network, whatever belt would choose for these hosts.
        const isForeign = isRunning && planned.swarm.cache.network === null;
        const access = isForeign ? { ...planned, cluster: { ...planned.cluster, mesh: false } } : planned;
        const machines = step.on.flatMap((name) => (failed.has(name) ? [] : (store.state.machines[name] ?? [])));
        return ws.during(code, title, machines.length, (report) => workload(access, machines, report, step));
      });
  const isRunning = found.workload !== null;
  return {
    setup: async () => note(await recordHosts(ws, found)),
    clear: async ({ on }) => {
      // The old agents cannot be brought back, so the new ones must be installable first.
      await withSwarmAccess(reloaded(ws), (access, { store }) => {
        const machines = on.flatMap((name) => store.state.machines[name] ?? []);
        return requireBootstrappable(access, machines, { anew: true, only: AGENT_STEPS });
      });

      const owned = found.hosts.filter(({ name }) => on.includes(name));
      const uninstall = (host: FoundHost): Promise<void> =>
        uninstallAgent(host.shell, { grants: ws.grants, act: erasureOf(host), nodes: 0 });
      const error = outcomeError(await onHosts(ws, owned, uninstall), 'uninstalled');
      if (error !== null) throw error;
    },
    bootstrap: onMachines('bootstrap', 'installing the agents', async (access, machines, report) =>
      note(await bootstrapAll(access, machines, isRunning ? { only: AGENT_STEPS } : {}, report)),
    ),
    init: onMachines('form', 'starting the first manager', async (access, machines, report) => {
      for (const machine of machines) {
        if (!isRunning) await secureFirstManager(reloaded(ws), access, machine);
        await initSwarm(access, machine, report, isRunning ? { blocks: { pools: [], mesh: undefined } } : {});
      }
    }),
    join: onMachines('join', 'connecting the agents', async (access, machines, report, { as: role = 'worker' }) => {
      const request = { machines, role, managers: await reachableManagers(access.swarm), intent: NO_INTENT };
      note(await admitNodes(ws, access, { ...request, areMembers: true, isBootstrapped: true }, report));
    }),
  };
}

export interface Adopted extends Overview {
  readonly cluster: string;
  /** The cluster file. Null if an existing one was kept. */
  readonly file: string | null;
  /** Set if the folder was recreated: how to lock out the computer that had it. */
  readonly lockOut?: readonly LockOutStep[];
}

async function recover(ws: Workspace, { recovery, nodes, steps, warnings }: RecoveryPlan): Promise<Adopted> {
  const { recoverFolder } = await import('./lost-folder/recover-folder.ts');
  const result = await recoverFolder(ws, recovery);
  for (const warning of result.warnings) ws.tell('other_backup_key', warning);

  const cluster = recovery.manager.config.clusterName;
  return { ...result, cluster, nodes, steps, warnings: [...warnings, ...result.warnings], file: null };
}

async function describeExposure(ws: Workspace): Promise<string[]> {
  const { files, state } = ws.cluster();
  const { bootstrapped, network: current } = agentCache(files);
  const nodes = bootstrapped.flatMap((name) => state.machines[name] ?? []);

  const { message } = await findExposure(ws, nodes);
  const { isExposed, why } = await networkDecision(ws, { current, nodes });
  const found = [message, isExposed ? describeUnencrypted(why) : null].filter((text) => text !== null);
  return found.map((text) => `${text}. Run: belt network secure`);
}

/** Asks, and then runs the plan. Nodes that fail are listed in `skipped`, and a rerun adds them. */
export async function adoptSwarm(ws: Workspace, plan: AdoptionPlan): Promise<Adopted> {
  if ('recovery' in plan) return recover(ws, plan);

  const { found, steps, warnings } = plan;
  const message =
    found.workload === null
      ? `${found.entry.name} is not in a swarm. Start one there?`
      : `Adopt this swarm as cluster ${ws.clusterName}?`;
  const replaced = replacedHosts(plan);
  const loss = replaced.length === 0 ? '' : ` This erases ${AGENT_STATE}.`;
  if (steps.length > 0)
    await ws.ask({ code: 'apply', message: message + loss, default: false }, replaced.map(erasureOf));
  await prepareCluster(ws, found);
  await repairAddresses(reloaded(ws));
  const failed = new Map<string, BeltError>();
  const run = async (leased: Workspace): Promise<void> => {
    await runPlan(leased, { steps, actions: adoptionActions(leased, plan, failed), managers: null });
    // An earlier run may have been killed at the very end of its `init`.
    if (!steps.some((step) => step.do === 'init'))
      await withSwarm(reloaded(leased), leased.cluster(), (swarm) => swarm.recordOwn());
    await withSwarm(reloaded(leased), leased.cluster(), (swarm) => syncHostRules(reloaded(leased), swarm));
  };
  const joiners = steps.flatMap((step) => (step.do === 'bootstrap' ? step.on : []));
  await withHooks(ws, joinHookTargets(ws, joiners), () => withLease(reloaded(ws), run, { allowWithoutQuorum: true }));
  const file = await writeAdoptedFile(reloaded(ws));
  if (file === null && steps.length > 0)
    ws.tell(
      'file_ignored',
      `${CLUSTER_FILE} was left as it is. Add ${compressNames(joiners)} to it before you run belt apply.`,
    );
  if (found.workload === null) await awaitDockerManagers(reloaded(ws), null);

  const exposure = await ws.during('look', 'reading the firewalls', null, () => describeExposure(reloaded(ws)));
  for (const warning of exposure) ws.tell('ports_exposed', warning);

  const skipped = [...plan.skipped, ...[...failed].map(([name, error]) => ({ name, reason: error.message }))];
  return {
    cluster: ws.clusterName,
    nodes: plan.nodes.filter(({ name }) => !failed.has(name)),
    skipped,
    steps,
    warnings: [...warnings, ...exposure],
    file,
  };
}
