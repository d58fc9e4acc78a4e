/** Reads the managers, services, groups and journal, and reduces each to what the dashboard needs. */
import { within } from '../../../concurrency/clock.ts';
import { BeltError, failureIn, isBeltError } from '../../../errors.ts';
import { countOf, namesOf } from '../../../planning/groups/specification.ts';
import { hasContainer, type LiveService } from '../../../planning/stacks/live.ts';
import type { Answer, Survey } from '../../../planning/swarm/survey.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readServiceStates, type ServiceState } from '../../../swarm/services/read-health.ts';
import { type EngineApi, readList } from '../../../swarm/stacks/read-stack.ts';
import type { NodeRow, SwarmStatus } from '../../../schemas/shapes.ts';
import { GroupState } from '../../declaration/group-state.ts';
import type { GroupView, JournalView, ServiceView } from '../model.ts';
import { ApiNode, isJob, modeOf, STACK_LABEL } from '../../../planning/docker/objects.ts';
import { hasCompleted, isOneTime, isUpdating } from '../../../planning/docker/health.ts';
import { type BackupState, readBackupState, requestVisibleBackups } from '../../../swarm/backups/record.ts';
import { NamedNetwork, type ServiceSettings, serviceSettings } from '../view/service-settings.ts';
import { readScaling } from '../../../swarm/autoscaling/record.ts';
import { isKnownGone, type Observation, type Problem } from '../../../planning/problems/problem.ts';
import { checkContext } from '../../../workspace/problem-check.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { findProblems } from '../../status/find-problems.ts';
import { problemsOfAgents } from '../../status/problems.ts';
import { isOutage } from '../../../planning/tasks/service-health.ts';
import { reasonOf, shownState } from '../../../schemas/journal-actions.ts';
import { lastKnownRecords } from '../../../swarm/volumes/data-record.ts';
import { readShownJournal, type ShownEntry } from '../../../workspace/read-journal.ts';

/** A frozen leader must not hide an election. Docker blocks for 20 s without quorum. */
const TIMEOUT_MS = { status: 2_000, engine: 10_000 } as const;
const JOURNAL_ENTRIES = 200;
/** A service that keeps crashing must not look healthy between its restarts. */
const RECOVERY_MS = 20_000;

export interface Managers {
  readonly survey: Survey;
  /** The leader's last report. It is outdated if `error` is set. */
  readonly status: SwarmStatus | null;
  readonly error: BeltError | null;
}

/** Resolves without quorum too. */
export async function readManagers(swarm: Swarm, previous: Managers | null): Promise<Managers> {
  const survey = await swarm.survey();
  try {
    return { survey, status: await swarm.cluster('cluster.status', {}, { timeoutMs: TIMEOUT_MS.status }), error: null };
  } catch (error) {
    return { survey, status: previous?.status ?? null, error: failureIn(error) };
  }
}

/** Docker's API with a time limit for all requests together. */
export function boundedEngine(swarm: Swarm, signal: AbortSignal): EngineApi {
  const limit = within(TIMEOUT_MS.engine, signal);
  return {
    engine: (request) =>
      swarm.engine(request, limit).catch((error: unknown) => {
        if (!limit.aborted || signal.aborted) throw error;
        throw new BeltError('timeout', `Docker did not respond within ${TIMEOUT_MS.engine / 1000}s`);
      }),
  };
}

export type Service = Omit<ServiceView, 'cpu' | 'memoryBytes'> & {
  readonly id: string;
  readonly settings: ServiceSettings;
  /** The error that keeps tasks from running now. */
  readonly error: string | null;
  /** When an error was last seen. */
  readonly failedAt: number;
};

/** `down`: Docker's IDs of the nodes that are down, if known. */
export async function readServices(
  swarm: Swarm,
  signal: AbortSignal,
  down: readonly string[] | undefined,
  previous: readonly Service[] | null,
  nodes: readonly NodeRow[],
): Promise<Service[]> {
  const states = await readServiceStates(boundedEngine(swarm, signal), down);
  const before = new Map(previous?.map((service) => [service.id, service]));
  const hasNetworks = states.some(({ service }) => service.Spec.TaskTemplate.Networks?.length);
  const networks = hasNetworks ? await readList(boundedEngine(swarm, signal), '/networks', NamedNetwork) : [];
  const names = new Map([
    ...networks.map(({ Id, Name }) => [Id, Name] as const),
    ...nodes.map(({ dockerId, name }) => [dockerId ?? name, name] as const),
  ]);
  return states.flatMap((state) =>
    hasContainer(state.service) ? toService(state.service, state, before.get(state.service.ID), names) : [],
  );
}

/** `names` has the names of networks and nodes, by Docker's ID. */
function toService(
  live: LiveService,
  state: ServiceState,
  before: Service | undefined,
  names: ReadonlyMap<string, string>,
): Service {
  const { ID, Spec, Endpoint, UpdateStatus } = live;
  const { running, unhealthy } = state;
  const desired = unhealthy === null && isJob(Spec) ? running : state.desired;
  const node = names.get(state.failure?.NodeID ?? '') ?? unhealthy?.node;
  const error = unhealthy?.error == null ? null : (node ? `${node}: ` : '') + unhealthy.error;
  const update = UpdateStatus?.State || null;
  const failedAt = error === null ? (before?.failedAt ?? 0) : Date.now();
  const stateOf = (): Service['state'] => {
    if (error === null && isUpdating(live)) return 'updating';
    if (unhealthy !== null) return isOutage(unhealthy) ? 'failed' : 'degraded';
    if (hasCompleted(live) || (desired === 0 && isOneTime(Spec))) return 'completed';
    if (desired === 0) return 'stopped';
    return Date.now() - failedAt < RECOVERY_MS ? 'recovering' : 'healthy';
  };
  return {
    id: ID,
    settings: serviceSettings(Spec, names),
    name: Spec.Name,
    stack: Spec.Labels[STACK_LABEL] ?? null,
    mode: modeOf(Spec),
    image: Spec.TaskTemplate.ContainerSpec.Image,
    ports: Endpoint.Ports.map((port) => `${port.PublishedPort ?? '*'}→${port.TargetPort}/${port.Protocol}`),
    running,
    desired,
    state: stateOf(),
    update,
    error,
    failedAt,
    lastError: error ?? before?.lastError ?? null,
  };
}

export async function readHostnames(swarm: Swarm, signal: AbortSignal): Promise<Map<string, string>> {
  const nodes = await readList(boundedEngine(swarm, signal), '/nodes', ApiNode);
  return new Map(nodes.map(({ ID, Description }) => [ID, Description?.Hostname ?? '']));
}

export interface Groups {
  readonly groups: readonly Omit<GroupView, 'ready' | 'unknown'>[];
  /** The group of each name that a machine can have. */
  readonly owners: ReadonlyMap<string, string>;
}

export async function readGroups(swarm: Swarm): Promise<Groups> {
  const { groups, history } = (await GroupState.read(swarm)).current;
  const entries = Object.entries(groups);
  const sizes = entries.some(([, { autoscale }]) => autoscale) ? (await readScaling(swarm)).groups : {};
  return {
    groups: entries.map(([name, entry]) => ({
      name,
      role: entry.role,
      desired: sizes[name]?.target ?? countOf(entry),
      paused: history.paused[name]?.why ?? null,
    })),
    owners: new Map(entries.flatMap(([group, entry]) => namesOf(group, entry).map((name) => [name, group] as const))),
  };
}

export interface Journal {
  /** The newest first. */
  readonly entries: readonly JournalView[];
  /** Why the entries may be incomplete. */
  readonly failure: BeltError | null;
}

function journalView(entry: ShownEntry): JournalView {
  const { id, action, subject, by, why, intendedAt, endedAt } = entry;
  return {
    name: id,
    action,
    subject,
    state: shownState(entry),
    by: by?.replace(/^operator /, '') ?? null,
    detail: reasonOf(entry),
    release: (action === 'stack deploy' && Number(/^release (\d+)/.exec(why)?.[1])) || null,
    startedAt: Date.parse(intendedAt),
    endedAt: endedAt === null ? null : Date.parse(endedAt),
  };
}

/** In an outage, the entries of `previous` stay. */
export async function readJournal(ws: WorkspaceView, swarm: Swarm, previous: Journal | null): Promise<Journal> {
  const { entries, failure } = await readShownJournal(ws, swarm, JOURNAL_ENTRIES);
  const views = entries.map(journalView);
  if (failure === null) return { entries: views, failure };

  const known = new Map([...(previous?.entries ?? []), ...views].map((one) => [one.name, one]));
  if (known.size === 0) throw failure;
  return { entries: [...known.values()].toSorted((a, b) => b.startedAt - a.startedAt), failure };
}

/** The cluster's record of its schedule and its last backups. */
export interface Schedule {
  /** Null if there is neither. */
  readonly state: BackupState | null;
  /** Why the record may be outdated. */
  readonly failure: BeltError | null;
}

/** Without a leader, it reads one manager's copy. Rejects if no manager answers. */
export async function readSchedule(swarm: Swarm): Promise<Schedule> {
  const current = await requestVisibleBackups(swarm).catch(failureIn);
  if (!isBeltError(current)) return { state: current, failure: null };

  const state = await readBackupState(lastKnownRecords(swarm));
  // An empty copy may only mean that no manager has answered.
  if (state.schedule === null && state.last === null) throw current;
  return { state, failure: current };
}

/** The scopes that the dashboard's faster sources follow. */
const LIVE_SCOPES = ['swarm', 'node', 'service', 'docker', 'backup/none'];

/** The remaining problems of `belt swarm status`. */
export interface Checks {
  readonly problems: readonly Problem[];
}

function observeAgents(answers: readonly Answer[]): Observation {
  const checked = answers.flatMap(({ machine, health }) => (health === null ? [] : `agent/${machine}`));
  return { problems: problemsOfAgents(answers), checked };
}

/** A problem of `previous` stays until its check has seen it gone. */
export async function readChecks(ws: WorkspaceView, swarm: Swarm, previous: Checks | null): Promise<Checks> {
  const { survey, status } = await readManagers(swarm, null);
  const context = status && checkContext({ ws, swarm, status, isThorough: false });
  // Without a leader, only the managers' own agents can be asked.
  const observed =
    context === null
      ? observeAgents(await swarm.healths(survey.voters.map(({ name }) => name)))
      : await findProblems(context, LIVE_SCOPES);

  const current = new Set(observed.problems.map(({ id }) => id));
  const unseen = previous?.problems.filter((one) => !current.has(one.id) && !isKnownGone(observed, one)) ?? [];
  return { problems: [...observed.problems, ...unseen] };
}
