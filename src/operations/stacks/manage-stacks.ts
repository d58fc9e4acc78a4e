/** Lists and removes stacks. */
import { BeltError, cmd } from '../../errors.ts';
import { counted } from '../../range/counted.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { pruneReleases } from '../../swarm/stacks/objects.ts';
import { readLiveServices, readLiveTasks, readNodeNames } from '../../swarm/stacks/read-stack.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import type { Release } from '../../swarm-agent/protocol/releases.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { runPlan } from '../../workspace/run-plan.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { requireEngines, withEngines } from '../engines/require-engines.ts';
import { reportKeptData, rescueAnonymous } from './release-data.ts';
import { endTakeover, readTakeover } from '../../swarm/stacks/takeover-record.ts';
import { tokenTakeoverRefusal } from './plan-takeover.ts';
import { readStackNetworks, removeStackNetworks } from './remove-networks.ts';
import { undoTakeover } from './run-takeover.ts';
import { requireGranted } from './require-granted.ts';
import { readServiceStates } from '../../swarm/services/read-health.ts';
import { isHealthy } from '../../planning/docker/health.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import type { LiveService } from '../../planning/stacks/live.ts';
import { longestStopMs } from '../../planning/stacks/required-waits.ts';
import { requireService } from '../engines/find-service.ts';
import { beforeRemoval } from '../declaration/kind-hooks.ts';
import { PROXY } from '../../planning/domains/label.ts';
import { routedHosts } from '../../planning/domains/routes.ts';
import { readRouteTable } from '../../swarm/domains/routes.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import type { Step } from '../../planning/steps/step.ts';
import { noteRemoval, refuseMistyped } from '../../workspace/mistyped-removal.ts';

export interface StackRow {
  readonly name: string;
  readonly services: number;
  readonly healthy: number;
  /** The last release, or null for a stack that belt did not deploy. */
  readonly release: number | null;
  readonly status: Release['status'] | null;
  readonly updatedAt: string | null;
}

export function listStacks(ws: WorkspaceView): Promise<StackRow[]> {
  return withEngines(ws, async (swarm) => {
    const [services, releases] = await Promise.all([readServiceStates(swarm), readReleases(swarm, null)]);
    const names = new Set([...services.flatMap(({ stack }) => stack ?? []), ...releases.map(({ stack }) => stack)]);
    return [...names].toSorted().map((name) => {
      const own = services.filter(({ stack }) => stack === name);
      const { number = null, status = null, createdAt = null } = releases.findLast(({ stack }) => stack === name) ?? {};
      return {
        name,
        services: own.length,
        healthy: own.filter(isHealthy).length,
        release: number,
        status,
        updatedAt: createdAt,
      };
    });
  });
}

const notFound = (stack: string): BeltError =>
  new BeltError('failed', `Stack ${stack} not found`, { hint: cmd`belt stack ls` });

export interface TaskRow {
  readonly name: string;
  readonly id: string;
  readonly service: string;
  readonly node: string | null;
  readonly image: string;
  readonly desiredState: string;
  readonly state: string;
  readonly since: string;
  readonly error: string | null;
}

/** The tasks of a stack, the newest first within each slot. Throws `failed` for an unknown stack. */
export function listStackTasks(ws: WorkspaceView, stack: string): Promise<TaskRow[]> {
  requireGranted(ws, stack);
  return withEngines(ws, async (swarm) => {
    const [services, { names }] = await Promise.all([readLiveServices(swarm, stack), readNodeNames(swarm)]);
    if (services.length === 0 && (await readReleases(swarm, stack)).length === 0) throw notFound(stack);
    return taskRows(swarm, services, names);
  });
}

/** Throws `failed` for an unknown service. */
export function listServiceTasks(ws: WorkspaceView, wanted: readonly string[]): Promise<TaskRow[]> {
  return withEngines(ws, async (swarm) => {
    const [services, { names }] = await Promise.all([readLiveServices(swarm, null), readNodeNames(swarm)]);
    return taskRows(swarm, [...new Set(wanted.map((name) => requireService(services, name)))], names);
  });
}

async function taskRows(
  swarm: Swarm,
  services: readonly LiveService[],
  names: ReadonlyMap<string, string>,
): Promise<TaskRow[]> {
  const serviceNames = new Map(services.map(({ ID, Spec }) => [ID, Spec.Name]));
  const rows = (await readLiveTasks(swarm, services)).map(
    ({ ID, ServiceID, NodeID, Slot, DesiredState, Spec, Status }): TaskRow => {
      const [service, node] = [serviceNames.get(ServiceID) ?? ServiceID, names.get(NodeID) ?? (NodeID || null)];
      const { State: state, Timestamp: since, Err } = Status;
      return {
        name: `${service}.${Slot ?? node ?? 0}`,
        id: ID,
        service,
        node,
        image: Spec.ContainerSpec.Image,
        desiredState: DesiredState,
        state,
        since,
        error: Err || null,
      };
    },
  );
  const { compare } = new Intl.Collator('en', { numeric: true });
  return rows.toSorted((a, b) => compare(a.name, b.name) || Date.parse(b.since) - Date.parse(a.since));
}

export function listReleases(ws: WorkspaceView, stack: string): Promise<Release[]> {
  requireGranted(ws, stack);
  return withEngines(ws, async (swarm) => {
    const releases = await readReleases(swarm, stack);
    if (releases.length === 0 && (await readLiveServices(swarm, stack)).length === 0) throw notFound(stack);
    return releases;
  });
}

interface PlannedRemoval extends Confirmation {
  readonly services: Awaited<ReturnType<typeof readLiveServices>>;
  readonly releases: Awaited<ReturnType<typeof readReleases>>;
  readonly takeover: Awaited<ReturnType<typeof readTakeover>>;
  readonly steps: readonly Step[];
}

/** Reads what the stack has, and runs the guards. There is no question if the stack does not exist. */
async function planRemoval(ws: Workspace, swarm: Swarm, stack: string): Promise<PlannedRemoval> {
  const [services, releases, networks, unfinished] = await Promise.all([
    readLiveServices(swarm, stack),
    readReleases(swarm, stack),
    readStackNetworks(swarm, stack),
    readTakeover(swarm),
  ]);
  const takeover = unfinished?.stack === stack ? unfinished : null;
  const found = { services, releases, takeover, acts: [] };
  if (services.length + releases.length + networks.length === 0 && takeover === null)
    return { ...found, steps: [], question: null };

  if (takeover !== null && ws.choice.grant !== undefined) throw tokenTakeoverRefusal(stack, takeover.node);
  await refuseProtected(ws, `stack ${stack} is`);
  await reportKeptData(
    ws,
    swarm,
    services.map(({ Spec }) => Spec),
  );
  if (stack === PROXY) await warnOfServedDomains(ws, swarm);

  const steps = stepOn(
    'prune',
    [stack],
    `remove ${counted(services.length, 'service')}, with the stack's networks, secrets and releases`,
  );
  if (takeover !== null) ws.tell('stack_note', `Compose project ${stack} starts again on ${takeover.node}`);
  endDryRun(ws, steps);

  const message = `Remove stack ${stack} with ${counted(services.length, 'service')}, its secrets and its releases? Named volumes are kept.`;
  const terms = [stack, ...services.map(({ ID }) => ID).sort()].join();
  return { ...found, steps, terms, question: { code: 'destroy', message, default: false } };
}

/** Removes a stack's services, networks, configs, secrets and releases after confirmation. Named volumes stay. */
export function removeStack(whole: Workspace, stack: string): Promise<{ readonly services: string[] } | null> {
  requireGranted(whole, stack);
  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const { services, releases, takeover, steps } = await confirmPlan(ws, () => planRemoval(ws, swarm, stack));
    if (steps.length === 0) {
      const existing = (await readServiceStates(swarm)).flatMap((service) => service.stack ?? []);
      refuseMistyped(ws, 'stack', { absent: [stack], existing, hint: cmd`belt stack ls` });
      return null;
    }
    noteRemoval(ws, 'stack', [stack]);

    const prune = async (): Promise<void> => {
      await rescueAnonymous(ws, swarm, stack);
      await beforeRemoval(ws, swarm);
      const hosts = (await readLiveTasks(swarm, services)).map(({ NodeID }) => NodeID);
      if (takeover !== null) await undoTakeover(ws, takeover);
      else for (const { ID } of services) await swarm.engine({ method: 'DELETE', path: `/services/${ID}` });
      // Without the releases, the record of a finished takeover would count as unfinished.
      if (ws.choice.grant === undefined) await endTakeover(swarm, stack);
      // The releases go last, so that a rerun still finds the stack.
      await pruneReleases(swarm, stack, [], true);
      await removeStackNetworks(ws, swarm, stack, { hosts, stopMs: longestStopMs(services) });
      await pruneReleases(swarm, stack, releases, true);
    };
    await ws.during('remove', `removing stack ${stack}`, null, () =>
      runPlan(ws, { steps, actions: { prune }, managers: null }),
    );
    return { services: services.map(({ Spec }) => Spec.Name) };
  });
}

async function warnOfServedDomains(ws: Workspace, swarm: Swarm): Promise<void> {
  const hosts = routedHosts((await readRouteTable(swarm)).routes);
  if (hosts.length === 0) return;

  const domains = counted(hosts.length, 'domain');
  ws.tell('domain_problem', `Without the proxy, ${domains} will stop answering. To restore it, run: belt proxy enable`);
}
