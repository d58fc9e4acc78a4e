/** The machine records and pinned keys that the cluster shares, and how an operation changes them. Pure. */
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { isCreatedAfter, isSameMachine, machineUid } from '../../machines/identity.ts';
import type { ClusterState, HostKeyRecord, MachineRecord } from '../../state/state.ts';

export interface SharedMachine {
  readonly machine: MachineRecord;
  readonly hostKey: HostKeyRecord | null;
  /** SHA-256 of the agent's public key. */
  readonly agentKey: string | null;
  /** When the machine was destroyed, ms since 1970. Null while it exists. */
  readonly removedAt: number | null;
}

/** `hosts` holds the machines of the generic driver. */
export type MachineList = 'machines' | 'hosts';

type Known = Pick<ClusterState, 'machines' | 'hostKeys'>;
type AgentKeyOf = (name: string) => string | undefined;

/** How long the entry of a destroyed machine is kept, ms. */
const REMOVED_MS = 90 * 86_400_000;

export const overlap = (a: HostKeyRecord, b: HostKeyRecord): boolean => a.keys.some((key) => b.keys.includes(key));

/** A temporary key from user data gives way to the key that the machine generated. Any other pin stays. */
export const supersedes = (key: HostKeyRecord | null, pinned: HostKeyRecord | null): boolean =>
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
      if (machine === undefined || usesOwnServers(machine.driver) !== (list === 'hosts')) return [];
      return [{ machine, hostKey: hostKeys[name] ?? null, agentKey: agentKeyOf(name) ?? null, removedAt: null }];
    });
}

/**
 * The shared entries after an operation changed a directory's entries from `before` to `after`. `removed` has the UIDs
 * of the machines that the directory removed earlier, perhaps without quorum.
 */
export function published(
  shared: readonly SharedMachine[],
  before: readonly SharedMachine[],
  after: readonly SharedMachine[],
  now: number,
  removed: ReadonlySet<string> = new Set(),
): SharedMachine[] {
  const byName = (all: readonly SharedMachine[]) => new Map(all.map((one) => [one.machine.name, one]));
  const [result, earlier, current] = [byName(shared), byName(before), byName(after)];
  for (const [name, { machine }] of earlier) {
    const theirs = result.get(name);
    if (!current.has(name) && (theirs === undefined || isSameMachine(theirs.machine, machine)))
      result.set(name, { machine, hostKey: null, agentKey: null, removedAt: now });
  }
  for (const { machine, removedAt } of shared)
    if (
      removedAt === null &&
      removed.has(machineUid(machine)) &&
      !isSameMachine(current.get(machine.name)?.machine, machine)
    )
      result.set(machine.name, { machine, hostKey: null, agentKey: null, removedAt: now });

  for (const [name, own] of current) result.set(name, mergeEntry(result.get(name), earlier.get(name), own));
  return [...result.values()].filter(({ removedAt }) => removedAt === null || now - removedAt < REMOVED_MS);
}

function mergeEntry(theirs: SharedMachine | undefined, old: SharedMachine | undefined, own: SharedMachine) {
  if (theirs === undefined) return own;
  const isNew = old === undefined || !isSameMachine(old.machine, own.machine);
  if (!isSameMachine(theirs.machine, own.machine))
    return isNew || isCreatedAfter(own.machine, theirs.machine) ? own : theirs;
  if (theirs.removedAt !== null) return isNew || isCreatedAfter(own.machine, theirs.machine) ? own : theirs;
  // Only `belt bootstrap --accept-new-host-key` changes a pin during an operation.
  const isAccepted = old?.hostKey != null && own.hostKey !== null && !overlap(old.hostKey, own.hostKey);
  const hasNewAgent = own.agentKey !== null && own.agentKey !== old?.agentKey;
  return {
    ...own,
    hostKey: isAccepted || supersedes(own.hostKey, theirs.hostKey) ? own.hostKey : theirs.hostKey,
    agentKey: hasNewAgent ? own.agentKey : (theirs.agentKey ?? own.agentKey),
  };
}
