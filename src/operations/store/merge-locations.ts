/**
 * Combines a folder's location with the store's. Pure.
 *
 * The folder remembers the digests on which both last agreed. The side that has changed a part since then has the newer
 * one, whatever its numbers say: a restored swarm may have a lower epoch than the lost one.
 */
import { union } from 'es-toolkit';

import { isCreatedAfter, isSameMachine } from '../../machines/identity.ts';
import { newestFacts } from '../../planning/facts/fact.ts';
import { mergeDeferred } from '../../planning/machines/deferred.ts';
import type { ClusterState } from '../../state/state.ts';
import { generationOf, type Location, locationDigests, only } from './location.ts';

type Part = 'managers' | 'restore';

interface Sides {
  readonly own: Location;
  readonly stored: Location;
  /** The digests on which both last agreed. Null if the folder has none, and '' after a fork. */
  readonly base: Readonly<Record<Part, string | null>> | null;
  readonly nowMs: number;
}

/** Decides between two sides that have both changed. An epoch only counts within its generation. */
function laterSide({ own, stored, base }: Sides): Location {
  const lead = generationOf(own) - generationOf(stored);
  if (lead !== 0) return lead > 0 ? own : stored;

  // An unfinished restore has the new generation, but may still have the lost swarm's managers and epoch.
  if ((own.restore === null) !== (stored.restore === null)) return own.restore === null ? own : stored;
  if (own.restore === null && own.agents.epoch !== stored.agents.epoch)
    return own.agents.epoch > stored.agents.epoch ? own : stored;
  return (base?.managers ?? null) === null ? stored : own;
}

function newerSide(sides: Sides, part: Part): Location {
  const { own, stored, base } = sides;
  if (locationDigests(own)[part] === base?.[part]) return stored;
  if (locationDigests(stored)[part] === base?.[part]) return own;
  return laterSide(sides);
}

/** The names under which `other` has the better record: a machine that `main` lacks, or one that replaced it. */
function newerMachines(main: ClusterState, other: ClusterState): Set<string> {
  const newer = Object.values(other.machines).filter((machine) => {
    const known = main.machines[machine.name];
    return known === undefined || (!isSameMachine(known, machine) && isCreatedAfter(machine, known));
  });
  return new Set(newer.map(({ name }) => name));
}

/**
 * The store's machines of another generation are dropped. The folder keeps its own, because the store lists no workers,
 * and these survive a rebuild. A record that leaves a folder counts as a removal, which the managers would learn.
 */
function machinesToAdd(main: Location, rest: Location, own: Location): Set<string> {
  if (generationOf(main) === generationOf(rest)) return newerMachines(main.state, rest.state);
  if (rest !== own) return new Set();
  return new Set(Object.keys(own.state.machines).filter((name) => !Object.hasOwn(main.state.machines, name)));
}

/** Revocations, facts and deferred work are never lost. */
export function mergeLocations(sides: Sides): Location {
  const main = newerSide(sides, 'managers');
  const rest = main === sides.own ? sides.stored : sides.own;

  const added = machinesToAdd(main, rest, sides.own);
  const byMachine = <T>(own: Record<string, T>, others: Record<string, T>): Record<string, T> => ({
    ...only(own, (name) => !added.has(name)),
    ...only(others, (name) => added.has(name)),
  });
  const shutOut = Object.keys({ ...main.agents.shutOut, ...rest.agents.shutOut }).map((signer) => [
    signer,
    Math.max(main.agents.shutOut[signer] ?? 0, rest.agents.shutOut[signer] ?? 0),
  ]);

  return {
    state: {
      ...main.state,
      machines: byMachine(main.state.machines, rest.state.machines),
      hostKeys: byMachine(main.state.hostKeys, rest.state.hostKeys),
    },
    agents: {
      ...main.agents,
      keys: byMachine(main.agents.keys, rest.agents.keys),
      destroyed: union(main.agents.destroyed, rest.agents.destroyed),
      revoked: union(main.agents.revoked, rest.agents.revoked),
      revokedOperators: union(main.agents.revokedOperators, rest.agents.revokedOperators),
      shutOut: Object.fromEntries(shutOut),
    },
    facts: newestFacts(main.facts, rest.facts),
    deferred: mergeDeferred([...rest.deferred, ...main.deferred], sides.nowMs),
    restore: newerSide(sides, 'restore').restore,
  };
}
