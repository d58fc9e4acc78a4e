/** Applies the data guard to declared groups: a round spares the machines that hold the only copy of data. */
import type { History, ObservedMember, ObservedState } from '../../planning/groups/observed-state.ts';
import type { Step } from '../../planning/steps/step.ts';
import { expandRanges } from '../../range/expand.ts';
import { standaloneContainers, standaloneWarnings } from '../../swarm/tasks/standalone-containers.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { DataHost } from '../../planning/volumes/at-risk.ts';
import { type Impact, judgeImpacts } from '../../planning/volumes/guard.ts';
import { statefulTasks } from '../../planning/volumes/at-risk.ts';
import { journalOf } from '../../swarm/records/journal.ts';
import { pendingRevertsIn } from '../../swarm/records/pending-reverts.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { Group } from '../../planning/groups/group.ts';
import { chooseTargets, type Evacuee, withoutMoved } from '../../planning/volumes/evacuate.ts';
import { readVolumeView } from '../../swarm/volumes/read-view.ts';
import { inspectHosts, mayHoldData, readClusterWorkload, type ClusterWorkload } from '../volumes/inspect.ts';
import { canTakeWork } from '../../planning/nodes/liveness.ts';
import { namesInSteps } from '../../planning/steps/irreversible.ts';

interface Decision {
  readonly steps: readonly Step[];
  /** The machines that stay beside their replacements. Their data decides whether they are powered off. */
  readonly retained?: readonly string[];
}

/** Why destroying or demoting each of some machines would put data at risk. Machines without risk are left out. */
export type AssessRisks = (names: readonly string[], impact: Impact) => Promise<ReadonlyMap<string, string>>;

/** The result of `decide` once it knows which machines hold data. Warns about standalone containers that will stop. */
export async function withDataProtection<D extends Decision>(
  ws: Workspace,
  observed: ObservedState,
  { history, groups }: { readonly history: History; readonly groups: readonly Group[] },
  decide: (observed: ObservedState) => D,
): Promise<D> {
  let workload: ClusterWorkload | undefined;
  const movable = new Map<string, Evacuee[]>();
  const reachable = new Set<string>();
  const losses = new Map<string, string>();
  const assess = async (swarm: Swarm, names: readonly string[], impact: Impact): Promise<Map<string, string>> => {
    workload ??= await readClusterWorkload(swarm);
    const hosts = await inspectHosts(ws, swarm, { ...workload, former: expandRanges(history.retained) }, names);
    for (const { name, data } of hosts) if (data.source === 'live') reachable.add(name);
    const moving = impact === 'destroyed' && workload.workload !== null ? movingAmong(names, observed, groups) : [];
    const moves = await movableVolumes(swarm, moving, ws.signal);
    for (const [name, nodeMoves] of Map.groupBy(moves, ({ from }) => from)) movable.set(name, nodeMoves);
    const relevant = hosts
      .filter((host) => !isDisposable(observed, history, host))
      .map((host) => withoutMoved(host, moves));
    const { objections } = judgeImpacts(new Map(names.map((name) => [name, impact])), relevant, workload.workload);
    if (impact === 'destroyed') for (const { node, text } of objections) losses.set(node, text);
    return new Map(objections.map(({ node, text }) => [node, text]));
  };
  const assessRisks: AssessRisks = async (names, impact) =>
    mayHoldData(ws.cluster(), names) ? withSwarm(ws, ws.cluster(), (swarm) => assess(swarm, names, impact)) : new Map();
  const decideFor = (seen: ObservedState): Promise<D> =>
    decideWithRisks(seen, expandRanges(history.retained), decide, assessRisks);
  let decision = await decideFor(observed);
  const upgraded = namesIn(decision, 'upgrade').filter((name) => observed.members.has(name));
  if (upgraded.length > 0) decision = await decideFor({ ...observed, roll: await readRoll(ws, upgraded) });
  for (const loss of namesIn(decision, 'destroy').flatMap((name) => losses.get(name) ?? []))
    ws.tell('work_moves', `${loss} The data is deleted with the machine.`);
  const stopping = namesIn(decision, 'destroy').filter((name) => reachable.has(name));
  for (const { volumes, from } of stopping.flatMap((name) => movable.get(name) ?? []))
    ws.tell(
      'work_moves',
      `Volume ${volumes.join(', ')} moves off ${from} before the machine is deleted. Its services stop briefly.`,
    );
  if (stopping.length === 0) return decision;
  const strays = await withSwarm(ws, ws.cluster(), (swarm) => standaloneContainers(swarm, stopping, ws.signal));
  for (const warning of standaloneWarnings(strays)) ws.tell('containers_end', warning);
  return decision;
}

/** The healthy nodes among `names` whose group has `move_volumes`. */
export function movingAmong(names: readonly string[], { members }: ObservedState, groups: readonly Group[]): string[] {
  return names.filter((name) => {
    const node = members.get(name)?.node;
    const isHealthy = canTakeWork(node);
    return isHealthy && groups.some((group) => group.movesVolumes === true && group.names.includes(name));
  });
}

/** The targets may not exist yet, so only the volumes themselves are checked. */
async function movableVolumes(swarm: Swarm, names: readonly string[], signal: AbortSignal): Promise<Evacuee[]> {
  if (names.length === 0) return [];
  const view = await readVolumeView({ swarm, signal });
  return chooseTargets(names, { excluded: [], preferred: [], avoided: [] }, view).filter(({ isMovable }) => isMovable);
}

/** Reads the stateful services of `names`, and the temporary managers that an interrupted upgrade has left. */
function readRoll(ws: Workspace, names: readonly string[]): Promise<ObservedState['roll']> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const workload = await readClusterWorkload(swarm);
    const hosts = await inspectHosts(ws, swarm, workload, names);
    const idsOn = (host: DataHost): string[] => statefulTasks(host, workload.workload).map(({ service }) => service.id);
    const { standIns } = pendingRevertsIn(await journalOf(swarm), workload.rows, ws.ports.now());
    return { stateful: new Map(hosts.map((host) => [host.name, idsOn(host)])), standIns };
  });
}

/** Whether an unreachable machine outside the swarm never ran a task, or an earlier round cleared it for removal. */
export function isDisposable({ members }: ObservedState, history: History, { name, data }: DataHost): boolean {
  const seen = members.get(name);
  if (data.source === 'live' || seen?.node !== null) return false;
  if (history.removals.some(({ names }) => expandRanges([names]).includes(name))) return true;
  const wasNode = data.source === 'report' || expandRanges(history.retained).includes(name);
  return !wasNode && (seen.machine === 'broken' || history.troubles[name] !== undefined);
}

const namesIn = ({ steps }: Decision, action: Step['do']): string[] => namesInSteps(steps, action);

/** The number of assessment rounds after which all remaining machines are assessed together. */
const SINGLE_ROUNDS = 3;

/**
 * Decides, assesses the machines that the decision would destroy or demote, and decides again until nothing new is
 * found. `retained` machines are assessed first, because their data decides whether they count as members.
 */
export async function decideWithRisks<D extends Decision>(
  observed: ObservedState,
  retained: readonly string[],
  decide: (observed: ObservedState) => D,
  assess: AssessRisks,
): Promise<D> {
  const members = new Map(observed.members);
  const assessed = { destroyed: new Set<string>(), demoted: new Set<string>() };
  const mark = async (names: readonly string[], impact: keyof typeof assessed): Promise<boolean> => {
    const unassessed = names.filter((name) => members.has(name) && !assessed[impact].has(name));
    if (unassessed.length === 0) return false;
    const risks = await assess(unassessed, impact);
    for (const name of unassessed) assessed[impact].add(name);
    for (const [name, risk] of risks) {
      const seen = members.get(name);
      if (seen !== undefined) members.set(name, withRisk(seen, impact, risk));
    }
    return risks.size > 0;
  };
  await mark(retained, 'destroyed');
  for (let round = 1; ; round += 1) {
    const decision = decide({ ...observed, members });
    const found = [
      await mark([...namesIn(decision, 'destroy'), ...(decision.retained ?? [])], 'destroyed'),
      await mark(namesIn(decision, 'demote'), 'demoted'),
    ];
    if (!found.includes(true)) return decision;
    if (round === SINGLE_ROUNDS) await mark([...members.keys()], 'destroyed');
  }
}

function withRisk(seen: ObservedMember, impact: Impact, risk: string): ObservedMember {
  if (impact === 'demoted') return { ...seen, demotionRisk: risk };
  return { ...seen, dataRisk: risk, node: seen.node && { ...seen.node, keepsData: true } };
}
