/**
 * Updates the data record from what nodes and Docker report. This is the only code that infers from labels, tasks and
 * scans which copy is current. Pure.
 */
import {
  sinceOn,
  type BackupRef,
  type DataCopy,
  type DataEntry,
  type DataRecord,
  newCopy,
  newerBackup,
} from './copies.ts';
import { hasOneHome, itemOn, movedName } from './locate.ts';
import { requiresPin } from './pin-label.ts';
import { type Evidence, evidenceOf, type Observation, type Sighting } from './sightings.ts';
import { stoppedIn } from './stopped.ts';

const RETAINED_MAX = 100;

/** A copy with what is known about its node. `seen` is missing if the node is not in the swarm. */
interface Candidate {
  copy: DataCopy;
  readonly seen: Sighting | undefined;
  readonly hasNewPin: boolean;
}

export function reconcileData(stored: DataRecord, observation: Observation): Map<string, DataEntry> {
  const record = new Map<string, DataEntry>();
  for (const [name, evidence] of evidenceOf(stored, observation)) {
    const before = stored.get(name);
    const entry =
      before !== undefined && evidence.isMoving ? before : reconcileEntry(name, before, evidence, observation);
    if (entry.copies.length + entry.retained.length > 0) record.set(name, entry);
  }
  return record;
}

function reconcileEntry(
  name: string,
  before: DataEntry | undefined,
  evidence: Evidence,
  observation: Observation,
): DataEntry {
  const candidates = candidatesOf(name, before, evidence, observation.now);
  const perNode = isPerNode(name, before, evidence, observation);
  if (perNode) for (const one of candidates.filter(isOwnData)) one.copy.state = 'current';
  else chooseHome(name, before, candidates, evidence);
  const isKept = ({ copy, seen }: Candidate): boolean => {
    if (copy.state === 'current') return true;
    if (seen === undefined && observation.machineExists(copy)) return true;
    if (copy.state === 'lost') return copy.backup !== null || copy.pinned || (!perNode && evidence.services.length > 0);
    return seen !== undefined && (seen.isPinned || !isEmpty(seen));
  };
  const isWanted = (one: Candidate): boolean => isKept(one) && !isObsolete(one, evidence, observation);
  const orphaned = candidates.flatMap((one): BackupRef | [] => (isWanted(one) ? [] : (one.copy.backup ?? [])));
  return {
    name,
    perNode,
    copies: candidates.filter(isWanted).map(({ copy }) => copy),
    retained: [...orphaned, ...(before?.retained ?? [])].slice(0, RETAINED_MAX),
  };
}

/** Whether nothing refers to a lost copy, and nothing could bring it back. */
const isObsolete = ({ copy, seen }: Candidate, { services }: Evidence, { machineExists }: Observation): boolean =>
  copy.state === 'lost' && copy.backup === null && services.length === 0 && !seen && !machineExists(copy);

const isEmpty = ({ content }: Sighting): boolean => content === 'empty' || content === 'absent';

/** Whether a copy of per-node data counts. An outdated copy only does once a task uses it. */
const isOwnData = ({ copy, seen, hasNewPin }: Candidate): boolean =>
  copy.state === 'undecided' || hasNewPin || seen?.isRunning === true;

function isPerNode(
  name: string,
  before: DataEntry | undefined,
  { services, sightings }: Evidence,
  { workload }: Observation,
): boolean {
  if (services.length === 0)
    return before?.perNode ?? (sightings.length > 1 && !sightings.some(({ isPinned }) => isPinned));
  if (!hasOneHome(name, workload)) return true;
  // Separate services can use one name on different nodes.
  const areIndependent = services.length > 1 && !services.every((service) => requiresPin(service, name));
  return areIndependent && (before?.perNode === true || sightings.filter(({ isRunning }) => isRunning).length > 1);
}

/** The recorded copies and the new ones. A new copy starts as `undecided`. */
function candidatesOf(name: string, before: DataEntry | undefined, evidence: Evidence, now: number): Candidate[] {
  const { sightings, services, backups } = evidence;
  const isAwaited = services.some(({ labels }) => stoppedIn(labels)?.awaits.some(({ volume }) => volume === name));
  const present = sightings.map((seen): Candidate => {
    const { host, content, isPinned, recorded } = seen;
    const old = recorded ?? { ...newCopy(host, now), state: 'undecided' };
    const hasNewPin = before !== undefined && isPinned && !old.pinned;
    // Earlier releases record their backups by node name only.
    const backup = backups.find(({ node, at }) => node === host.name && (before === undefined || at >= old.since));
    const copy: DataCopy = {
      ...old,
      node: host.name,
      nodeId: host.nodeId,
      machine: host.machine ?? old.machine,
      // The row of a destroyed node can outlive its machine, so only an answer proves which machine has the copy.
      since: host.data.source === 'live' ? sinceOn(host, old.since) : old.since,
      created: content === 'data' || content === 'empty' || (old.created && !hasNewPin),
      pinned: isPinned,
      backup: old.state === 'superseded' ? old.backup : newerBackup(old.backup, backup),
    };
    const wasHome = old.state === 'current' || (before === undefined && isPinned);
    const wasDeleted = content === 'absent' && (copy.created || (before === undefined && backup !== undefined));
    if (wasHome && (wasDeleted || (isAwaited && isEmpty(seen)))) copy.state = 'lost';
    else if (old.state === 'lost' && content === 'data' && host.data.source === 'live') copy.state = 'current';
    return { copy, seen, hasNewPin };
  });
  const found = new Set(sightings.map(({ recorded }) => recorded));
  const missing =
    before?.copies.filter((copy) => !found.has(copy)) ??
    backups
      .filter(({ node }) => !sightings.some(({ host }) => host.name === node))
      .map((backup) => ({ ...newCopy({ name: backup.node, nodeId: '', machine: null }, backup.at), backup }));
  const hadHome = before?.copies.some(({ state }) => state === 'current') === true;
  const gone = missing.map((copy): Candidate => {
    const wasOutdated = copy.state === 'superseded' || (copy.state === 'undecided' && hadHome);
    return { copy: { ...copy, state: wasOutdated ? 'superseded' : 'lost' }, seen: undefined, hasNewPin: false };
  });
  return [...present, ...gone];
}

const only = <T>(list: readonly T[]): T | undefined => (list.length === 1 ? list[0] : undefined);

/** Leaves at most one candidate `current`. Every other copy that could be the real one becomes `undecided`. */
function chooseHome(
  name: string,
  before: DataEntry | undefined,
  candidates: readonly Candidate[],
  { services }: Evidence,
): void {
  const usable = candidates.filter(({ copy }) => copy.state === 'current' || copy.state === 'undecided');
  const chosen = only(candidates.filter(({ hasNewPin }) => hasNewPin));
  const known =
    only(usable.filter(({ copy }) => copy.state === 'current')) ?? only(usable.filter(({ copy }) => copy.pinned));
  const isPinRequired = services.some((service) => requiresPin(service, name));
  // Without the constraint, a task may have written to another node since the label was set.
  const mayHaveStrayed = !isPinRequired && (before !== undefined || services.length > 0);
  const isPlausible = ({ copy, seen }: Candidate): boolean => {
    if (seen === undefined || isEmpty(seen) || copy.state === 'lost') return false;
    if (seen.isRunning && !isPinRequired) return true;
    if (copy.state === 'superseded') return false;
    return mayHaveStrayed || known?.copy.pinned !== true || copy.pinned || seen.recorded?.state === 'undecided';
  };
  const rivals = chosen === undefined ? candidates.filter((one) => one !== known && isPlausible(one)) : [];
  const previous = known ?? candidates.find(({ copy }) => copy.state === 'lost');
  const successor = only(rivals.length > 0 ? rivals : usable.filter(({ seen }) => seen?.isRunning));
  // A service that requires a pin label, which no node has, has lost a node that the record does not know.
  const isFollowed =
    previous === undefined
      ? !isPinRequired
      : hasMoved(name, previous, successor, before) ||
        (before !== undefined && isMoveTarget(previous, successor, services));
  const home = chosen ?? (isFollowed ? successor : undefined) ?? known;
  for (const one of candidates)
    if (one === home) one.copy.state = 'current';
    else if (rivals.includes(one)) one.copy.state = 'undecided';
    else if (home !== undefined || one.copy.state !== 'lost') one.copy.state = 'superseded';
}

/** Whether a copy appeared while a move from `source` had stopped the services. A move only activates a verified copy. */
function isMoveTarget(source: Candidate, to: Candidate | undefined, services: Evidence['services']): boolean {
  const isNew = to?.seen?.content === 'data' && to.seen.recorded === undefined;
  return isNew && services.some(({ labels }) => stoppedIn(labels)?.from === source.copy.node);
}

/** Whether the data has left its home for `to`: by hand, or by a move that was interrupted at its very end. */
function hasMoved(name: string, { seen }: Candidate, to: Candidate | undefined, before?: DataEntry): boolean {
  if (seen === undefined || !isEmpty(seen) || to?.seen === undefined) return false;
  return to.seen.isRunning || (before !== undefined && itemOn(seen.host, movedName(name)) !== undefined);
}
