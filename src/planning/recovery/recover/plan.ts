/**
 * Decides what `belt recover` does. Pure.
 *
 * A plan lists its stages in the order of what they lose, and assumes that each one succeeds. The caller runs the first,
 * observes again, and passes the stages that have run. No stage runs twice on the same subject, so a recovery ends.
 */
import { CONNECT_FAILURE } from '../../../errors.ts';
import { type EngineFinding, isRunnable } from '../../engines/findings.ts';
import { unreachablePlaces } from '../outages.ts';
import { isWithinPlace, onDriver, parseRelocations, ruleFor, targetsFor } from '../relocate-regions.ts';
import {
  type AffectedCopy,
  isOwnServer,
  isWhole,
  namesOf,
  nodesIn,
  reachesAnyMachine,
  type RecoveryFacts,
  type RecoveryNode,
} from './facts.ts';

export type Stage =
  | { readonly kind: 'access'; readonly sources: string }
  | { readonly kind: 'stop'; readonly machines: readonly string[] }
  | { readonly kind: 'start'; readonly nodes: readonly RecoveryNode[] }
  | { readonly kind: 'agents'; readonly nodes: readonly RecoveryNode[] }
  /** Machines that hang. `copies` are those that their replacement would give up. */
  | { readonly kind: 'restart'; readonly nodes: readonly RecoveryNode[]; readonly copies: readonly AffectedCopy[] }
  /** Fences machines that no restart has brought back, and keeps their disks. Later stages replace them. */
  | { readonly kind: 'abandon'; readonly nodes: readonly RecoveryNode[]; readonly copies: readonly AffectedCopy[] }
  | { readonly kind: 'engines'; readonly findings: readonly EngineFinding[] }
  /** Regains quorum if `lacksQuorum`, and recreates or rejoins the nodes. */
  | { readonly kind: 'rebuild'; readonly lacksQuorum: boolean; readonly nodes: readonly RecoveryNode[] }
  | { readonly kind: 'workers'; readonly nodes: readonly RecoveryNode[] }
  | { readonly kind: 'volumes'; readonly copies: readonly AffectedCopy[] }
  | {
      readonly kind: 'relocate';
      readonly rules: readonly string[];
      readonly nodes: readonly RecoveryNode[];
      readonly copies: readonly AffectedCopy[];
    }
  | { readonly kind: 'restore'; readonly rules: readonly string[]; readonly resume: readonly string[] | null }
  | { readonly kind: 'resume'; readonly groups: readonly string[] }
  | { readonly kind: 'controller' }
  | { readonly kind: 'backup' };

export type StageOf<Kind extends Stage['kind']> = Extract<Stage, { readonly kind: Kind }>;

/** The operator's flags. */
export interface RecoveryChoice {
  readonly relocate?: readonly string[] | undefined;
  readonly allowFrom?: string | undefined;
  readonly onto?: readonly string[] | undefined;
}

export interface RecoveryPlan {
  readonly stages: readonly Stage[];
  /** The unreachable regions and zones that no rule declares lost. Only an operator can give them up. */
  readonly undecided: readonly string[];
}

/** What a stage acts on. A confirmation covers these, and each is tried once. */
export function subjectsOf(stage: Stage): string[] {
  const of = (names: readonly string[]): string[] => names.map((name) => `${stage.kind} ${name}`);
  switch (stage.kind) {
    case 'access':
    case 'restore':
    case 'controller':
    case 'backup':
      return [stage.kind];
    case 'resume':
      return of(stage.groups);
    case 'stop':
      return of(stage.machines);
    case 'engines':
      return of(stage.findings.map(({ node, dockerId, cause }) => `${node ?? dockerId} ${cause}`));
    case 'volumes':
      return of(stage.copies.map(({ volume, node }) => `${volume} ${node}`));
    case 'rebuild':
      return of([...namesOf(stage.nodes), ...(stage.lacksQuorum ? ['the quorum'] : [])]);
    case 'relocate':
      return of([...stage.rules, ...namesOf(stage.nodes)]);
    default:
      return of(namesOf(stage.nodes));
  }
}

/** Whether the stage replaces data with a backup. */
export function usesBackup(stage: Stage): boolean {
  if (stage.kind === 'relocate') return stage.copies.some(({ savedAt }) => savedAt !== null);
  // The data on an abandoned machine is given up even if it has no backup.
  if (stage.kind === 'abandon') return stage.copies.length > 0;
  return stage.kind === 'volumes' || stage.kind === 'restore';
}

/** Whether the stage protects a cluster that already works. Such stages come last, and wait for the services. */
export const isProtective = ({ kind }: Stage): boolean => ['resume', 'controller', 'backup'].includes(kind);

/** Whether the stage loses nothing, stops no task, and undoes no operator's decision. */
export function isHarmless(stage: Stage): boolean {
  if (stage.kind === 'engines') return stage.findings.every(({ isSafe }) => isSafe);
  if (stage.kind === 'start') return stage.nodes.every(({ isStopped }) => !isStopped);
  // The confirmed relocation is the consent to stop its former machines.
  return stage.kind === 'agents' || stage.kind === 'stop' || isProtective(stage);
}

/** The subjects of the stages that have run. */
export type Tried = ReadonlySet<string>;

const isUntried = (stage: Stage, tried: Tried): boolean => subjectsOf(stage).some((subject) => !tried.has(subject));
const isManager = ({ role }: RecoveryNode): boolean => role === 'manager';

/**
 * The machines that the managers report as down, and that belt can control through a cloud that answers. Without quorum,
 * nobody reports anything, and the silent side may be the one that works.
 */
function downInCloud(facts: RecoveryFacts, { relocate = [] }: RecoveryChoice): RecoveryNode[] {
  if (facts.quorum !== 'healthy' || !facts.hasCloudLists || facts.unfinishedRestore !== null) return [];

  const isDeclared = declaredBy([...relocate, ...facts.unfinishedRelocation]);
  const places = placesIn(facts);
  return nodesIn(facts, 'unreachable', 'no-agent', 'off').filter(
    (node) =>
      !isOwnServer(node) &&
      !node.isInOutage &&
      !isDeclared(node) &&
      !places.some((place) => isWithinPlace(node.datacenter, place)),
  );
}

/** The current copies that would stay behind on the machines' own disks. */
export const copiesLeftOn = ({ copies }: RecoveryFacts, nodes: readonly RecoveryNode[]): AffectedCopy[] =>
  copies.filter(({ node, isLost, isOnDisk }) => !isLost && !isOnDisk && namesOf(nodes).includes(node));

/** A machine that hangs is restarted. It is abandoned if that or its start has failed, or if it must stay fenced. */
function hangStages(
  facts: RecoveryFacts,
  choice: RecoveryChoice,
  tried: Tried,
): [StageOf<'restart'>, StageOf<'abandon'>] {
  const down = downInCloud(facts, choice);
  const hasTried = (kind: Stage['kind'], { name }: RecoveryNode): boolean => tried.has(`${kind} ${name}`);
  const wasRestarted = (node: RecoveryNode): boolean =>
    hasTried('restart', node) || facts.failedRestarts.includes(node.name);
  // Docker may still hear from a machine whose agent and SSH server hang. A refused connection is no hang.
  const hangs = (node: RecoveryNode): boolean =>
    node.condition === 'unreachable' ||
    (node.condition === 'no-agent' && hasTried('agents', node) && node.failure?.reason !== CONNECT_FAILURE.refused);
  const hasFailed = (node: RecoveryNode): boolean =>
    facts.superseded.includes(node.name) ||
    (node.condition === 'unreachable' && wasRestarted(node)) ||
    (node.condition === 'off' && (hasTried('restart', node) || hasTried('start', node)));

  const hung = down.filter((node) => hangs(node) && !wasRestarted(node) && !hasFailed(node));
  const failed = down.filter((node) => hasFailed(node) && !hasTried('abandon', node));
  return [
    { kind: 'restart', nodes: hung, copies: copiesLeftOn(facts, hung) },
    { kind: 'abandon', nodes: failed, copies: copiesLeftOn(facts, failed) },
  ];
}

/** The stages that put each machine into the state that it should have. */
function revivalStages(facts: RecoveryFacts, choice: RecoveryChoice, tried: Tried): Stage[] {
  const stages: Stage[] = [];
  const mayBeBlocked = facts.quorum === 'none' || nodesIn(facts, 'unreachable').length > 0;
  const sources = choice.allowFrom ?? facts.blockedAddress;
  if (mayBeBlocked && sources !== null) stages.push({ kind: 'access', sources });

  stages.push({ kind: 'stop', machines: facts.returned });
  const [restart, abandon] = hangStages(facts, choice, tried);
  const isUnstarted = (node: RecoveryNode): boolean =>
    !abandon.nodes.includes(node) && !tried.has(`start ${node.name}`) && !tried.has(`restart ${node.name}`);
  stages.push({ kind: 'start', nodes: nodesIn(facts, 'off').filter(isUnstarted) });
  stages.push({
    kind: 'agents',
    nodes: nodesIn(facts, 'no-agent', 'expired').filter(
      (node) => !abandon.nodes.includes(node) && !tried.has(`agents ${node.name}`),
    ),
  });
  stages.push(restart, abandon);
  stages.push({ kind: 'engines', findings: facts.engines.filter(({ repair }) => isRunnable(repair)) });
  return stages.filter((stage) => isUntried(stage, tried));
}

function afterAbandoning(facts: RecoveryFacts, { nodes, copies }: StageOf<'abandon'>): RecoveryFacts {
  return {
    ...facts,
    nodes: facts.nodes.map((node) => (nodes.includes(node) ? { ...node, condition: 'gone' } : node)),
    copies: facts.copies.map((copy) => (copies.includes(copy) ? { ...copy, isLost: true } : copy)),
  };
}

/** The facts that are expected after the stages of {@link revivalStages}. */
function afterRevival(observed: RecoveryFacts, stages: readonly Stage[]): RecoveryFacts {
  const abandon = stages.find((stage) => stage.kind === 'abandon');
  const facts = abandon === undefined ? observed : afterAbandoning(observed, abandon);
  const revived = new Set(stages.flatMap((stage) => ('nodes' in stage && stage !== abandon ? stage.nodes : [])));
  if (stages.some(({ kind }) => kind === 'access') && nodesIn(facts, 'ready').length === 0)
    for (const node of nodesIn(facts, 'unreachable')) if (!node.isInOutage) revived.add(node);
  if (revived.size === 0) return facts;

  const nodes = facts.nodes.map((node): RecoveryNode => (revived.has(node) ? { ...node, condition: 'ready' } : node));
  const managers = nodes.filter(isManager);
  const running = nodesIn({ nodes: managers }, 'ready').length;
  if (![...revived].some(isManager)) return { ...facts, nodes };

  // A manager that returns may have the state and the vote that Docker lacks.
  const engines = facts.engines.filter(({ node }) => node !== null);
  const hasQuorum = facts.quorum === 'healthy' || running > managers.length / 2;
  return { ...facts, nodes, engines, quorum: hasQuorum ? 'healthy' : 'lost' };
}

function declaredBy(texts: readonly string[]): (node: RecoveryNode) => boolean {
  const rules = parseRelocations(texts);
  return ({ datacenter }) => ruleFor(rules, datacenter) !== undefined;
}

/** A restore is the last resort, so a manager that may still have its state prevents it. */
function restoreStages(facts: RecoveryFacts, { relocate = [], onto }: RecoveryChoice): Stage[] {
  const isDeclared = declaredBy(relocate);
  // The diagnosis has ruled out the managers that answer.
  const mayHaveState = (node: RecoveryNode): boolean => {
    if (node.condition === 'unreachable' || node.condition === 'off') return !isDeclared(node) && onto === undefined;
    if (node.condition === 'ready') return facts.quorum === 'none';
    return node.condition !== 'gone' && node.condition !== 'blank';
  };
  if (facts.unfinishedRestore === null && facts.nodes.filter(isManager).some(mayHaveState)) return [];

  return [{ kind: 'restore', rules: relocate, resume: facts.unfinishedRestore }];
}

/** Whether the agents or Docker's managers have lost quorum. */
export const lacksQuorum = ({ quorum, engines }: RecoveryFacts): boolean =>
  quorum === 'lost' ||
  engines.some(({ cause, repair }) => repair === 'rebuild' || (cause === 'no-leader' && repair === 'none'));

/** The stages for a swarm with a surviving manager. A relocation also rebuilds, and recreates the other lost managers. */
function repairStages(facts: RecoveryFacts, rules: readonly string[]): Stage[] {
  const isDeclared = declaredBy(rules);
  // A machine that is still off has failed to start.
  const moving = nodesIn(facts, 'unreachable', 'gone', 'off').filter(isDeclared);
  const relocates = moving.length > 0 || facts.unfinishedRelocation.length > 0;
  const staying = facts.nodes.filter((node) => !moving.includes(node));
  const lost = nodesIn({ nodes: staying }, 'gone', 'blank');

  const rebuild: Stage = {
    kind: 'rebuild',
    lacksQuorum: lacksQuorum(facts),
    nodes: [...lost.filter(isManager), ...nodesIn(facts, 'cut-off')],
  };
  const workers = staying.filter(
    (node) => !isManager(node) && (lost.includes(node) || facts.unfinishedRejoins.includes(node.name)),
  );

  const isOn = (nodes: readonly RecoveryNode[], { node }: AffectedCopy): boolean => namesOf(nodes).includes(node);
  const isMoved = (copy: AffectedCopy): boolean => isOn(moving, copy) || (relocates && copy.isLost);
  const restorable = facts.copies.filter((copy) => copy.isLost && copy.savedAt !== null && !isMoved(copy));
  // The rebuild powers off the silent managers that their cloud lists as running. They rejoin once they are started.
  const isFenced = (node: RecoveryNode): boolean => isManager(node) && !isOwnServer(node) && !node.isInOutage;
  const fences = facts.quorum === 'lost' && facts.hasCloudLists;
  return [
    relocates ? { kind: 'relocate', rules, nodes: moving, copies: facts.copies.filter(isMoved) } : rebuild,
    { kind: 'start', nodes: fences ? nodesIn({ nodes: staying }, 'unreachable').filter(isFenced) : [] },
    { kind: 'workers', nodes: workers },
    { kind: 'volumes', copies: restorable },
  ];
}

/**
 * The regions and zones that are unreachable as a whole. If no machine answers while the clouds do, the operator's own
 * connection is the likelier cause.
 */
export function placesIn(facts: RecoveryFacts): string[] {
  const unreachable = nodesIn(facts, 'unreachable');
  const withoutApi = new Set(namesOf(unreachable.filter(({ isInOutage }) => isInOutage)));
  if (!reachesAnyMachine(facts) && withoutApi.size === 0) return [];

  const existing = facts.nodes.filter(({ condition }) => condition !== 'gone');
  return [...unreachablePlaces(existing, new Set(namesOf(unreachable)), withoutApi).keys()];
}

function undecidedPlaces(facts: RecoveryFacts, rules: readonly string[]): string[] {
  const isDeclared = declaredBy(rules);
  // The new machines of an unfinished recovery may have no agent yet.
  const targets = parseRelocations(facts.unfinishedRelocation);
  const isNew = ({ datacenter, isInOutage }: RecoveryNode): boolean =>
    !isInOutage &&
    (facts.unfinishedRestore !== null ||
      targets.some((rule) => targetsFor(rule, datacenter).some((place) => isWithinPlace(datacenter, place))));

  const open = nodesIn(facts, 'unreachable').filter((node) => !isDeclared(node) && !isNew(node));
  return placesIn(facts).filter((place) => open.some(({ datacenter }) => isWithinPlace(datacenter, place)));
}

/** The targets of an unfinished relocation whose API has failed before a replacement there has joined. */
function failedTargets({ unfinishedRelocation, outages, nodes }: RecoveryFacts): string[] {
  const targets = parseRelocations(unfinishedRelocation).flatMap(({ to }) => to);
  const isInUse = (place: string): boolean =>
    nodesIn({ nodes }, 'ready', 'cut-off', 'blank').some(({ datacenter }) => isWithinPlace(datacenter, place));

  return outages.flatMap(({ driver, region }) => {
    const place = `${driver}:${region}`;
    const isTarget = region !== null && targets.some((target) => isWithinPlace(onDriver(target, driver), place));
    return isTarget && !isInUse(place) ? place : [];
  });
}

/** The stages after which the last backup no longer describes the cluster. */
const OUTDATES_BACKUP: readonly Stage['kind'][] = ['rebuild', 'workers', 'volumes', 'relocate', 'restore'];

function protectiveStages({ protection }: RecoveryFacts, earlier: readonly Stage[], tried: Tried): Stage[] {
  const { resumable, hasSchedule, backupFault } = protection;
  const subjects = [...tried, ...earlier.flatMap(subjectsOf)];
  const isOutdated = subjects.some((subject) => OUTDATES_BACKUP.some((kind) => subject.split(' ')[0] === kind));

  const stages: Stage[] = [{ kind: 'resume', groups: resumable }];
  // A backup reads the controller's setup from the managers.
  if (protection.lacksController) stages.push({ kind: 'controller' });
  if (backupFault !== null || (hasSchedule && isOutdated)) stages.push({ kind: 'backup' });
  return stages.filter((stage) => isUntried(stage, tried));
}

export function planRecovery(observed: RecoveryFacts, choice: RecoveryChoice, tried: Tried = new Set()): RecoveryPlan {
  const revival = revivalStages(observed, choice, tried);
  const facts = afterRevival(observed, revival);
  const rules = choice.relocate?.length ? choice.relocate : facts.unfinishedRelocation;

  const failed = choice.relocate?.length ? [] : failedTargets(facts);
  const undecided = [...new Set([...undecidedPlaces(facts, rules), ...failed])];
  if (undecided.length > 0 || facts.quorum === 'electing') return { stages: revival, undecided };

  const lacksState = facts.quorum === 'none' || facts.engines.some(({ repair }) => repair === 'restore');
  const requiresRestore = lacksState || facts.unfinishedRestore !== null;
  const later = requiresRestore ? restoreStages(facts, { ...choice, relocate: rules }) : repairStages(facts, rules);
  const untried = later.filter((stage) => isUntried(stage, tried));
  // A start only follows the rebuild that has powered the machines off.
  const repairs = [...revival, ...(untried[0]?.kind === 'start' ? untried.slice(1) : untried)];
  const isStuck = repairs.length === 0 && !isWhole(facts);
  return { stages: isStuck ? [] : [...repairs, ...protectiveStages(facts, repairs, tried)], undecided };
}
