/** Merges a directory's machine records and pinned keys with those that the cluster shares. Pure. */
import type { ClusterState, HostKeyRecord, MachineRecord } from '../../state/state.ts';
import type { MachineList, SharedMachine } from './shared-machines.ts';
import { SPEC_TAG } from '../../machines/machine.ts';

type Known = Pick<ClusterState, 'machines' | 'hostKeys'>;
type AgentKeyOf = (name: string) => string | undefined;

/** How long the entry of a destroyed machine is kept, ms. */
const REMOVED_MS = 90 * 86_400_000;

/**
 * On Azure a machine's ID is its name, so only the creation time tells it from its replacement. The same holds for an
 * existing host that a group has released and claimed again.
 */
function isSame(a: MachineRecord, b: MachineRecord): boolean {
  if (a.driver !== b.driver || a.id !== b.id) return false;
  const reusesId = a.driver === 'azure' || (a.driver === 'generic' && [a, b].every(({ tags }) => SPEC_TAG in tags));
  return !reusesId || a.createdAt === null || b.createdAt === null || !(isNewer(a, b) || isNewer(b, a));
}

const isNewer = (a: MachineRecord, b: MachineRecord): boolean =>
  Date.parse(a.createdAt ?? '') > Date.parse(b.createdAt ?? '');

const overlap = (a: HostKeyRecord, b: HostKeyRecord): boolean => a.keys.some((key) => b.keys.includes(key));

/** A temporary key from user data gives way to the key that the machine generated. Any other pin stays. */
const supersedes = (key: HostKeyRecord | null, pinned: HostKeyRecord | null): boolean =>
  key !== null &&
  (pinned === null || (pinned.source === 'injected' && (key.source !== 'injected' || key.pinnedAt > pinned.pinnedAt)));

/** A directory's entries, by name. */
export function entriesOf(
  { machines, hostKeys }: Known,
  agentKeyOf: AgentKeyOf,
  list: MachineList = 'machines',
): SharedMachine[] {
  return Object.keys(machines)
    .sort()
    .flatMap((name) => {
      const machine = machines[name];
      if (machine === undefined || (machine.driver === 'generic') !== (list === 'hosts')) return [];
      return [{ machine, hostKey: hostKeys[name] ?? null, agentKey: agentKeyOf(name) ?? null, removedAt: null }];
    });
}

/** The shared entries after an operation changed a directory's entries from `before` to `after`. */
export function published(
  shared: readonly SharedMachine[],
  before: readonly SharedMachine[],
  after: readonly SharedMachine[],
  now: number,
): SharedMachine[] {
  const byName = (all: readonly SharedMachine[]) => new Map(all.map((one) => [one.machine.name, one]));
  const [result, earlier, current] = [byName(shared), byName(before), byName(after)];
  for (const [name, { machine }] of earlier) {
    const theirs = result.get(name);
    if (!current.has(name) && (theirs === undefined || isSame(theirs.machine, machine)))
      result.set(name, { machine, hostKey: null, agentKey: null, removedAt: now });
  }
  for (const [name, own] of current) result.set(name, mergeEntry(result.get(name), earlier.get(name), own));
  return [...result.values()].filter(({ removedAt }) => removedAt === null || now - removedAt < REMOVED_MS);
}

function mergeEntry(theirs: SharedMachine | undefined, old: SharedMachine | undefined, own: SharedMachine) {
  if (theirs === undefined) return own;
  const isNew = old === undefined || !isSame(old.machine, own.machine);
  if (!isSame(theirs.machine, own.machine)) return isNew || isNewer(own.machine, theirs.machine) ? own : theirs;
  if (theirs.removedAt !== null) return isNew ? own : theirs;
  // Only `belt bootstrap --accept-new-host-key` changes a pin during an operation.
  const isAccepted = old?.hostKey != null && own.hostKey !== null && !overlap(old.hostKey, own.hostKey);
  const hasNewAgent = own.agentKey !== null && own.agentKey !== old?.agentKey;
  return {
    ...own,
    hostKey: isAccepted || supersedes(own.hostKey, theirs.hostKey) ? own.hostKey : theirs.hostKey,
    agentKey: hasNewAgent ? own.agentKey : (theirs.agentKey ?? own.agentKey),
  };
}

/** What a directory takes from the shared entries. */
export interface Learned {
  /** Machines to forget first, because they were destroyed or replaced. */
  readonly forget: string[];
  readonly machines: MachineRecord[];
  readonly hostKeys: Map<string, HostKeyRecord>;
  readonly agentKeys: Map<string, string>;
  /** Machines whose shared host key differs from the pinned one, which stays. */
  readonly conflicts: string[];
}

/**
 * An unknown machine is only added if it is one of `nodes`, because the entry of a machine that was destroyed outside
 * belt remains. The cloud's list supplies the others.
 */
export function learned(
  { machines, hostKeys }: Known,
  agentKeyOf: AgentKeyOf,
  shared: readonly SharedMachine[],
  nodes: ReadonlySet<string>,
): Learned {
  const news: Learned = { forget: [], machines: [], hostKeys: new Map(), agentKeys: new Map(), conflicts: [] };
  for (const { machine, hostKey, agentKey, removedAt } of shared) {
    const { name } = machine;
    const own = machines[name];
    const isKnown = own !== undefined && isSame(own, machine);
    const isSuccessor = own !== undefined && !isKnown && isNewer(machine, own);
    if (removedAt !== null) {
      if (isKnown) news.forget.push(name);
      continue;
    }
    if (!isKnown) {
      if (!nodes.has(name) || !(own === undefined || isSuccessor)) continue;
      if (isSuccessor) news.forget.push(name);
      news.machines.push(machine);
    }
    const pinned = isKnown ? (hostKeys[name] ?? null) : null;
    if (hostKey !== null && supersedes(hostKey, pinned)) news.hostKeys.set(name, hostKey);
    else if (hostKey !== null && pinned !== null && hostKey.source !== 'injected' && !overlap(hostKey, pinned))
      news.conflicts.push(name);
    if (agentKey !== null && (!isKnown || agentKeyOf(name) === undefined)) news.agentKeys.set(name, agentKey);
  }
  return news;
}

/** The known machines whose shared record has another identity, address or status, for a directory without a cloud. */
export function changedMachines({ machines }: Known, shared: readonly SharedMachine[]): MachineRecord[] {
  const keys = ['id', 'publicIpv4', 'privateIpv4', 'sshPort', 'sshUser', 'status', 'size'] as const;
  return shared.flatMap(({ machine, removedAt }) => {
    const own = machines[machine.name];
    return removedAt === null && own !== undefined && keys.some((key) => own[key] !== machine[key]) ? machine : [];
  });
}
