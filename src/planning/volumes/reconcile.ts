/**
 * Updates the data record from what nodes and Docker report. belt's commands switch data through `switchData`, so this
 * only follows what Docker, a deploy token or an operator has done without it. Pure.
 *
 * The rules run in a fixed order, and each sees the result of the earlier ones. A second look at the same facts therefore
 * changes nothing.
 *
 * `readVolumeView()` reads the record, and then the nodes, tasks and scans. No other code infers which copy is current:
 * planners ask `rules.ts`. A new current copy is recorded before the pin label moves, and `syncData()` repairs labels
 * and renames outdated copies under the lease. A backup has the record, or at least the pin labels from which it is
 * filled in again.
 */
import {
  type BackupRef,
  type DataCopy,
  type DataEntry,
  type DataRecord,
  newCopy,
  newerBackup,
  sinceOn,
} from './copies.ts';
import { hasOneHome, itemOn, movedName } from './locate.ts';
import { requiresPin } from './pin-label.ts';
import { type Evidence, evidenceOf, type Observation, type Sighting } from './sightings.ts';
import { stoppedIn } from './stopped.ts';
import { noteReplacements } from './replacements.ts';

const RETAINED_MAX = 100;

/** A copy with what is known about its node. `seen` is missing if the node is not in the swarm. */
interface Candidate {
  readonly copy: DataCopy;
  readonly seen: Sighting | undefined;
  readonly hasNewPin: boolean;
}

/** What the services say about one volume. */
interface Use extends Evidence {
  readonly name: string;
  /** Whether the record has no entry yet. */
  readonly isNew: boolean;
  readonly isPinRequired: boolean;
  /** Whether a restore has stopped the services until the data is back. */
  readonly isAwaited: boolean;
}

export function reconcileData(stored: DataRecord, observation: Observation): Map<string, DataEntry> {
  const record = new Map<string, DataEntry>();
  for (const [name, evidence] of evidenceOf(stored, observation)) {
    const before = stored.get(name);
    const entry =
      before !== undefined && evidence.isMoving ? before : reconcileEntry(name, before, evidence, observation);
    if (entry.copies.length + entry.retained.length > 0 || entry.replaced) record.set(name, entry);
  }
  return record;
}

function reconcileEntry(
  name: string,
  before: DataEntry | undefined,
  evidence: Evidence,
  observation: Observation,
): DataEntry {
  const { services } = evidence;
  const use: Use = {
    ...evidence,
    name,
    isNew: before === undefined,
    isPinRequired: services.some((service) => requiresPin(service, name)),
    isAwaited: services.some(({ labels }) => stoppedIn(labels)?.awaits.some(({ volume }) => volume === name)),
  };
  const perNode = isPerNode(before, use, observation);
  const candidates = [...presentCopies(use, observation.now), ...absentCopies(before, use)];

  noteLosses(candidates, use);
  if (perNode) for (const one of candidates.filter(isOwnData)) one.copy.state = 'current';
  else leaveOneHome(candidates, use);
  noteLosses(candidates, use);

  const needed = candidates.filter((one) => isNeeded(one, { ...use, perNode }, observation));
  // Without its lost home, the record would take any remaining copy for the current one.
  const kept = candidates.filter(
    (one) => needed.includes(one) || (!perNode && one.copy.state === 'lost' && needed.length > 0),
  );
  const orphaned = candidates.flatMap((one): BackupRef | [] => (kept.includes(one) ? [] : (one.copy.backup ?? [])));
  const entry = {
    ...before,
    name,
    perNode,
    copies: kept.map(({ copy }) => copy),
    retained: [...orphaned, ...(before?.retained ?? [])].slice(0, RETAINED_MAX),
  };
  return noteReplacements(entry, evidence);
}

/**
 * A deployment stores this from the Compose file. Services only overrule the record where they prove the opposite, as
 * after a deployment by Docker or a token. A migration proves nothing, because it exists before its service does.
 */
function isPerNode(
  before: DataEntry | undefined,
  { name, services, sightings }: Use,
  { workload }: Observation,
): boolean {
  if (!hasOneHome(name, workload)) return true;

  const lasting = services.filter(({ mode }) => mode !== 'job');
  if (lasting.length > 0 && lasting.every((service) => requiresPin(service, name))) return false;
  // Separate services can use one name on different nodes.
  if (lasting.length > 1 && sightings.filter(({ isRunning }) => isRunning).length > 1) return true;
  if (before !== undefined) return before.perNode;
  return services.length === 0 && sightings.length > 1 && !sightings.some(({ isPinned }) => isPinned);
}

/** The copies on the swarm's nodes. A new one starts as `undecided`, unless its label is all that the record has. */
function presentCopies({ sightings, backups, isNew }: Use, now: number): Candidate[] {
  return sightings.map((seen) => {
    const { host, content, isPinned, recorded } = seen;
    const old = recorded ?? { ...newCopy(host, now), state: isNew && isPinned ? 'current' : 'undecided' };
    const hasNewPin = !isNew && isPinned && !old.pinned;
    const isLive = host.data.source === 'live';
    // Earlier releases record their backups by node name only.
    const backup = backups.find(({ node, at }) => node === host.name && (isNew || at >= old.since));
    const existed = isNew ? backup !== undefined && content === 'absent' : old.created && !hasNewPin;
    // A machine that was recreated under the node's name does not have its predecessor's copy.
    const keepsMachine = old.machine !== null && !(isLive && content !== 'absent');

    const copy: DataCopy = {
      ...old,
      node: host.name,
      nodeId: host.nodeId,
      machine: keepsMachine ? old.machine : (host.machine ?? old.machine),
      state: old.state === 'lost' && content === 'data' && isLive ? 'current' : old.state,
      // The row of a destroyed node can outlive its machine, so only an answer proves which machine has the copy.
      since: isLive ? sinceOn(host, old.since) : old.since,
      created: content === 'data' || content === 'empty' || existed,
      pinned: isPinned,
      backup: old.state === 'superseded' ? old.backup : newerBackup(old.backup, backup),
    };
    return { copy, seen, hasNewPin };
  });
}

/** The copies whose nodes are not in the swarm. A new entry learns of them from the backups of earlier releases. */
function absentCopies(before: DataEntry | undefined, { sightings, backups }: Use): Candidate[] {
  const found = new Set(sightings.map(({ recorded }) => recorded));
  const missing =
    before?.copies.filter((copy) => !found.has(copy)) ??
    backups
      .filter(({ node }) => !sightings.some(({ host }) => host.name === node))
      .map((backup) => ({ ...newCopy({ name: backup.node, nodeId: '', machine: null }, backup.at), backup }));

  const hadHome = before?.copies.some(({ state }) => state === 'current') === true;
  return missing.map((copy) => {
    const wasOutdated = copy.state === 'superseded' || (copy.state === 'undecided' && hadHome);
    return { copy: { ...copy, state: wasOutdated ? 'superseded' : 'lost' }, seen: undefined, hasNewPin: false };
  });
}

const isEmpty = ({ seen }: Candidate): boolean => seen?.content === 'empty' || seen?.content === 'absent';
const mayHaveData = (one: Candidate): boolean => one.seen !== undefined && !isEmpty(one);
const isRunning = ({ seen }: Candidate): boolean => seen?.isRunning === true;
const inState = (candidates: readonly Candidate[], state: DataCopy['state']): Candidate[] =>
  candidates.filter(({ copy }) => copy.state === state);
const only = <T>(list: readonly T[]): T | undefined => (list.length === 1 ? list[0] : undefined);

/** A current copy is lost if its volume was deleted, or if a restore has yet to fill it. */
function noteLosses(candidates: readonly Candidate[], { isAwaited }: Use): void {
  for (const one of inState(candidates, 'current'))
    if ((one.seen?.content === 'absent' && one.copy.created) || (isAwaited && isEmpty(one))) one.copy.state = 'lost';
}

/** Whether a copy of per-node data counts. An outdated copy only does once a task uses it. */
const isOwnData = (one: Candidate): boolean => one.copy.state === 'undecided' || one.hasNewPin || isRunning(one);

/** Leaves at most one candidate `current`. Every other copy that could be the real one becomes `undecided`. */
function leaveOneHome(candidates: readonly Candidate[], use: Use): void {
  const chosen = only(candidates.filter(({ hasNewPin }) => hasNewPin));
  if (chosen !== undefined) for (const one of candidates) one.copy.state = one === chosen ? 'current' : 'superseded';

  const recorded = recordedHome(candidates) ?? firstHome(candidates, use);
  const home = (recorded && successorOf(recorded, candidates, use)) ?? recorded;
  if (home !== undefined && (home !== recorded || home.copy.state !== 'lost')) home.copy.state = 'current';

  // Without the constraint, a task may have written to another node since the label was set.
  const mayHaveStrayed = !use.isPinRequired && (!use.isNew || use.services.length > 0);
  const isSettled = home?.copy.state === 'current' && home.copy.pinned && !mayHaveStrayed;
  const isRival = (one: Candidate): boolean => {
    if (!mayHaveData(one)) return false;
    if (isRunning(one) && !use.isPinRequired) return true;
    if (one.copy.state === 'superseded' || one.copy.state === 'lost') return false;
    return !isSettled || one.copy.pinned || one.seen?.recorded?.state === 'undecided';
  };

  for (const one of candidates.filter((other) => other !== home))
    if (isRival(one)) one.copy.state = 'undecided';
    else if (one.copy.state !== 'lost' || home?.copy.state === 'current') one.copy.state = 'superseded';
}

const withLabel = (candidates: readonly Candidate[]): Candidate | undefined => {
  const pinned = candidates.filter(({ copy }) => copy.pinned);
  return only(pinned) ?? only(pinned.filter(mayHaveData));
};

/** Several copies are current after they were per-node data, or after a lost one has returned. */
function recordedHome(candidates: readonly Candidate[]): Candidate | undefined {
  const current = inState(candidates, 'current');
  return only(current) ?? withLabel(current) ?? inState(candidates, 'lost')[0];
}

/** The home of data that has none: the node with the label, or else the only one with files or a task. */
function firstHome(candidates: readonly Candidate[], { isPinRequired }: Use): Candidate | undefined {
  const usable = candidates.filter((one) => one.copy.state !== 'superseded' || (isRunning(one) && !isPinRequired));
  const labeled = withLabel(usable);
  // A service that requires a pin label, which no node has, has lost a node that the record does not know.
  if (labeled !== undefined || isPinRequired) return labeled;

  const holders = usable.filter(mayHaveData);
  return only(holders.length > 0 ? holders : usable.filter(isRunning));
}

/** Where the data has gone without a switch: by hand, or by a move that was interrupted at its very end. */
function successorOf(home: Candidate, candidates: readonly Candidate[], use: Use): Candidate | undefined {
  const isUsed = (one: Candidate): boolean => isRunning(one) && !use.isPinRequired;
  const others = candidates.filter(
    (one) => one !== home && one.copy.state !== 'lost' && (one.copy.state !== 'superseded' || isUsed(one)),
  );
  const holders = others.filter(mayHaveData);
  const next = only(holders.length > 0 ? holders : others.filter(isUsed));
  if (next === undefined || isRunning(home)) return undefined;

  // A move only activates a verified copy, so one that appeared while a move had stopped the services is complete.
  const isTarget = use.services.some(({ labels }) => {
    const { from, move } = stoppedIn(labels) ?? {};
    return from === home.copy.node && (move === undefined || move.to === next.copy.node);
  });
  if (!use.isNew && isTarget && next.seen?.content === 'data' && next.seen.recorded === undefined) return next;

  const wasMoved = !use.isNew && home.seen !== undefined && itemOn(home.seen.host, movedName(use.name)) !== undefined;
  return isEmpty(home) && (isRunning(next) || wasMoved) ? next : undefined;
}

/** Whether a copy still has data, has a backup or a label, or could come back. */
function isNeeded(one: Candidate, use: Use & { readonly perNode: boolean }, { machineExists }: Observation): boolean {
  const { copy, seen } = one;
  if (copy.state === 'current' || (seen === undefined && machineExists(copy))) return true;
  if (copy.state !== 'lost') return seen?.isPinned === true || mayHaveData(one);

  const isUsed = use.services.length > 0;
  const hasLabel = copy.pinned && (isUsed || seen !== undefined);
  return copy.backup !== null || hasLabel || seen?.content === 'data' || (isUsed && !use.perNode);
}
