/** Tracks which machines have been set up, and what follows for plain machines outside the swarm. Pure. */
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { Group } from './group.ts';
import type { History, NodeHealth, ObservedMember } from './observed-state.ts';

/** Starts the spec hash of a plain machine, which stays recognizable if its group changes its role. */
export const PLAIN_MARK = 'plain-';
/** Stands in for the spec hash of a new machine whose setup failed. */
export const SETUP_FAILED = 'failed';

/** Whether the machine was created for a group with `role: none`, or is in one. */
export function isPlain(group: Pick<Group, 'role'> | undefined, { node, mark }: ObservedMember): boolean {
  return node === null && (group?.role === 'none' || mark?.startsWith(PLAIN_MARK) === true);
}

/** A plain machine without a setup is still logged in to once, which pins its host key. */
export function lacksSetup(group: Group, { setup }: ObservedMember): boolean {
  return (group.hasSetup === true || group.role === 'none') && setup !== group.mark;
}

/** A plain machine has no agent, so only its cloud and its setup say anything about its health. */
export function plainHealth(group: Group, seen: ObservedMember): NodeHealth {
  const { machine, mark } = seen;
  if (machine === 'unknown' || machine === 'gone') return { state: 'unknown' };
  if (machine === 'off' || machine === 'broken') return { state: 'unhealthy', why: 'is not running', dueMs: null };
  const isSetUp = mark === null || mark === group.mark ? !lacksSetup(group, seen) : seen.setup !== SETUP_FAILED;
  return { state: machine === 'there' && isSetUp ? 'healthy' : 'coming' };
}

/** Why destroying a plain machine may lose data. Undefined if the machine never went into service. */
export function plainDataRisk({ name, machine, setup }: ObservedMember): string | undefined {
  const isUnused = setup === SETUP_FAILED || (machine === 'broken' && setup === undefined);
  return isUnused ? undefined : `${name} is outside the swarm, so belt cannot check it for data.`;
}

/**
 * Returns a function that finds the spec hash that a machine was set up with. A machine that was created after the
 * entry's newest one only shares the name, as after a restore.
 */
export function setupLookup({ setups }: History): (name: string, createdAt: number | null) => string | undefined {
  const entries = Object.entries(setups ?? {}).flatMap(([mark, { names, newest }]) =>
    expandRanges([names]).map((name) => [name, { mark, newest }] as const),
  );
  const byName = new Map(entries);
  return (name, createdAt) => {
    const entry = byName.get(name);
    return entry !== undefined && (createdAt ?? 0) <= entry.newest ? entry.mark : undefined;
  };
}

type SetUpMember = Pick<ObservedMember, 'name' | 'setup'> & { readonly createdAt?: number | null | undefined };

/** The `setups` of the history: those of the observed members, with `changes` by machine name. */
export function setupsOf(
  { members }: { readonly members: ReadonlyMap<string, SetUpMember> },
  changes: Readonly<Record<string, string>> = {},
): History['setups'] {
  const markOf = ({ name, setup }: SetUpMember): string | undefined => changes[name] ?? setup;
  const known = [...members.values()].filter((seen) => markOf(seen) !== undefined);
  return Object.fromEntries(
    [...Map.groupBy(known, markOf)].map(([mark, those]) => {
      const newest = those.reduce((latest, { createdAt }) => Math.max(latest, createdAt ?? 0), 0);
      return [mark, { names: compressNames(those.map(({ name }) => name)), newest }];
    }),
  );
}
