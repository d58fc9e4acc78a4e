/** Decides which machine has each name, from the folder, the shared records, the node table and the clouds. Pure. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isCreatedAfter, isSameMachine, machineUid } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { nameProblem } from '../../range/names.ts';
import type { ClusterState, HostKeyRecord } from '../../state/state.ts';
import { operatorAddress } from '../network/reach.ts';
import { type Outage, isDown, type Sweep } from './fleet.ts';
import { overlap, type SharedMachine, supersedes } from './shared-entries.ts';

export interface FolderSource extends Pick<ClusterState, 'machines' | 'hostKeys' | 'orders'> {
  readonly agentKeyOf: (name: string) => string | undefined;
  /** The UIDs of the machines that this folder has removed. The cluster may not know that yet. */
  readonly removed: ReadonlySet<string>;
}

export interface ClusterSource {
  /** Empty if the folder has already seen this version of the records. */
  readonly shared: readonly SharedMachine[];
  /** The names in the node table. */
  readonly nodes: ReadonlySet<string>;
}

export interface InventorySources {
  readonly folder: FolderSource;
  /** Null if the managers did not answer. */
  readonly cluster: ClusterSource | null;
  readonly clouds: readonly Sweep[] | 'not asked' | 'no answer';
  /** Whether to add machines that only a cloud knows. Otherwise they are left for `belt doctor` to report. */
  readonly adopts: boolean;
}

/** How one name's record must change. `keys` leaves the machine as it is. */
export interface InventoryChange {
  readonly name: string;
  readonly kind: 'added' | 'replaced' | 'updated' | 'gone' | 'keys';
  /** The record that the decision is based on. */
  readonly before: Machine | undefined;
  readonly machine: Machine | undefined;
  readonly hostKey: HostKeyRecord | null;
  readonly agentKey: string | null;
}

export interface Reconciliation {
  readonly changes: readonly InventoryChange[];
  /** Shared records that are accepted or rejected only after their clouds have been asked. */
  readonly undecided: readonly Machine[];
  /** Machines whose shared host key differs from the pinned one, which stays. */
  readonly conflicts: readonly string[];
  /** `clouds` is true only if every driver and region answered. */
  readonly answered: { readonly managers: boolean; readonly clouds: boolean };
}

/** What all sources say about one name. */
interface Evidence {
  readonly own: Machine | undefined;
  /** The shared record, unless its machine was removed. */
  readonly shared: Machine | undefined;
  readonly isNode: boolean;
  readonly hasSharedKey: boolean;
  readonly listed: readonly Machine[];
}

interface Clouds {
  readonly wereAsked: boolean;
  /** Whether the machine would be in the lists if it existed. */
  readonly wouldList: (machine: Machine) => boolean;
  readonly adopts: boolean;
  readonly down: readonly Outage[];
}

const ATTRIBUTES = [
  'publicIpv4',
  'privateIpv4',
  'hostName',
  'sshPort',
  'sshUser',
  'status',
  'size',
  'createdAt',
] as const;
const differ = (a: Machine, b: Machine): boolean => ATTRIBUTES.some((key) => a[key] !== b[key]);

/** A machine that a cloud does not list keeps its record, because it may run in another account. */
export function reconcileInventory(sources: InventorySources): Reconciliation {
  const { folder, cluster } = sources;
  const sweeps = typeof sources.clouds === 'string' ? [] : sources.clouds;
  const clouds = cloudsOf(sources, sweeps);
  const entries = new Map(cluster?.shared.map((entry) => [entry.machine.name, entry]));
  const listed = Map.groupBy(
    sweeps.flatMap(({ machines }) => machines),
    ({ name }) => name,
  );

  const changes: InventoryChange[] = [];
  const undecided: Machine[] = [];
  const conflicts: string[] = [];
  for (const name of new Set([...entries.keys(), ...listed.keys()])) {
    if (nameProblem(name) !== null) continue;
    const entry = entries.get(name);
    const evidence = evidenceOf(name, entry, listed.get(name) ?? [], sources);
    const machine = choose(evidence, clouds);
    if (machine === 'undecided') {
      if (evidence.shared !== undefined) undecided.push(evidence.shared);
      continue;
    }

    const before = folder.machines[name];
    const kind = kindOf(before, machine);
    const { isConflict, ...keys } = keysFor(machine, entry, folder);
    if (isConflict) conflicts.push(name);
    if (kind !== 'keys' || keys.hostKey !== null || keys.agentKey !== null)
      changes.push({ name, kind, before, machine, ...keys });
  }

  const answered = { managers: cluster !== null, clouds: sweeps === sources.clouds && clouds.down.length === 0 };
  return { changes, undecided, conflicts, answered };
}

function cloudsOf({ clouds, adopts }: InventorySources, sweeps: readonly Sweep[]): Clouds {
  const down = sweeps.flatMap((sweep) => sweep.down);
  // The generic driver lists only the hosts that this computer has claimed.
  const complete = new Set(sweeps.map(({ driver }) => driver).filter((driver) => !usesOwnServers(driver)));
  return {
    down,
    wereAsked: clouds !== 'not asked',
    wouldList: (machine) => complete.has(machine.driver) && !isDown(down, machine),
    adopts,
  };
}

/** Leaves out removed machines, which a cloud may list for a while, and those that a rerun of `create` will record. */
function evidenceOf(
  name: string,
  entry: SharedMachine | undefined,
  listed: readonly Machine[],
  { folder, cluster }: InventorySources,
): Evidence {
  const own = folder.machines[name];
  const tombstone = entry?.removedAt == null ? undefined : entry.machine;
  const isRemoved = (machine: Machine): boolean =>
    tombstone !== undefined && isSameMachine(machine, tombstone) && !isCreatedAfter(machine, tombstone);
  const isOrdered = (machine: Machine): boolean =>
    !isSameMachine(machine, own) && folder.orders[machine.tags['belt.order'] ?? ''] !== undefined;

  // Only the last machine with a name has an entry, so its removal implies that of its predecessors.
  const isPredecessor = (machine: Machine): boolean =>
    tombstone !== undefined && isCreatedAfter(tombstone, machine) && !listed.some((one) => isSameMachine(one, machine));
  const isShared = entry?.removedAt === null && !folder.removed.has(machineUid(entry.machine));
  return {
    own: own === undefined || isRemoved(own) || isPredecessor(own) ? undefined : own,
    shared: isShared && !isOrdered(entry.machine) ? entry.machine : undefined,
    isNode: cluster?.nodes.has(name) === true,
    hasSharedKey: entry?.hostKey != null,
    listed: listed.filter((machine) => !isRemoved(machine) && !isOrdered(machine)),
  };
}

/** The machine that has the name now, if any. */
function choose(evidence: Evidence, clouds: Clouds): Machine | undefined | 'undecided' {
  const { own, shared, listed } = evidence;
  const known = chooseRecord(evidence, clouds);
  if (known === 'undecided') return known;

  const listing = listed.find((machine) => isSameMachine(machine, known));
  if (known !== undefined && listing !== undefined) {
    // This computer's claim on a host can be older than the cluster's.
    if (listing.status === 'unknown' || isCreatedAfter(known, listing)) return known;
    const isDisputed = shared !== undefined && own !== undefined && differ(own, shared);
    return known !== own || isDisputed || isOutdated(known, listing) ? listing : known;
  }

  // While a machine's cloud is unreachable, another cloud's list must not replace its record.
  if (!clouds.adopts || (known !== undefined && isDown(clouds.down, known))) return known;
  if (known === undefined) return listed[0];

  // A list can lag, and still show the machine that a booting or shared one has replaced.
  const mayLag = known.status === 'new' || isSameMachine(known, shared);
  return listed.find((machine) => !(isCreatedAfter(known, machine) && (mayLag || known.id === machine.id))) ?? known;
}

/** Chooses between the folder's record and the shared one. */
function chooseRecord(
  { own, shared, isNode, hasSharedKey, listed }: Evidence,
  clouds: Clouds,
): Machine | undefined | 'undecided' {
  if (shared === undefined) return own;
  if (own !== undefined && isCreatedAfter(own, shared)) return own;

  if (own !== undefined && isSameMachine(own, shared)) {
    if (!differ(own, shared) || shared.status === 'new') return own;
    return clouds.wereAsked ? shared : 'undecided';
  }

  const isSuccessor = own === undefined || isCreatedAfter(shared, own);
  if (isSuccessor && (isNode || usesOwnServers(shared.driver))) return shared;

  // The entry of a machine that was destroyed outside belt remains, so the cloud must confirm any other.
  if (!clouds.wereAsked) return 'undecided';
  if (listed.some((machine) => isSameMachine(machine, own))) return own;
  if (clouds.wouldList(shared)) return listed.some((machine) => isSameMachine(machine, shared)) ? shared : own;
  return isNode || (isSuccessor && hasSharedKey) ? shared : own;
}

/** Whether the machine has finished booting, or has changed its address or size, since it was recorded. */
function isOutdated(recorded: Machine, listed: Machine): boolean {
  const address = operatorAddress(listed);
  const hasMoved = address !== null && address !== operatorAddress(recorded);
  return hasMoved || recorded.size !== listed.size || (recorded.status === 'new' && listed.status !== 'new');
}

function kindOf(before: Machine | undefined, machine: Machine | undefined): InventoryChange['kind'] {
  if (before === undefined) return machine === undefined ? 'keys' : 'added';
  if (machine === undefined) return 'gone';
  if (!isSameMachine(before, machine)) return 'replaced';
  return differ(before, machine) ? 'updated' : 'keys';
}

/** The shared keys to take for a machine. A pinned key stays, unless it is temporary or the host was added again. */
function keysFor(
  machine: Machine | undefined,
  entry: SharedMachine | undefined,
  folder: FolderSource,
): Pick<InventoryChange, 'hostKey' | 'agentKey'> & { readonly isConflict: boolean } {
  if (machine === undefined || entry === undefined || !isSameMachine(machine, entry.machine))
    return { hostKey: null, agentKey: null, isConflict: false };

  const own = folder.machines[machine.name];
  const keepsKeys = own !== undefined && isSameMachine(own, machine) && !isCreatedAfter(entry.machine, own);
  const pinned = keepsKeys ? (folder.hostKeys[machine.name] ?? null) : null;
  const agentKey = keepsKeys && folder.agentKeyOf(machine.name) !== undefined ? null : entry.agentKey;
  const { hostKey } = entry;
  if (supersedes(hostKey, pinned)) return { hostKey, agentKey, isConflict: false };

  const isConflict = hostKey !== null && pinned !== null && hostKey.source !== 'injected' && !overlap(hostKey, pinned);
  return { hostKey: null, agentKey, isConflict };
}
