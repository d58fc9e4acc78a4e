/** Ranks the places that could replace an unreachable region or zone. Pure. */
import { driverIn, HOSTS_DRIVER, withoutDriver } from '../../groups/providers.ts';
import { isWithinPlace, onDriver, parseRelocations } from '../relocate-regions.ts';
import { withoutZone } from '../../topology/zones.ts';
import type { RecoveryFacts } from './facts.ts';

/** The number of leading words that two names share. Some clouds name neighbours alike, as eu-west-1 and eu-central-1. */
function sharedWords(a: string, b: string): number {
  const others = b.split('-');
  const differing = a.split('-').findIndex((word, at) => word !== others[at]);
  return differing < 0 ? others.length : differing;
}

export interface TargetInput {
  readonly facts: RecoveryFacts;
  readonly place: string;
  /** All places that are given up. */
  readonly lost: readonly string[];
  /** The regions of the place's cloud, without the driver. */
  readonly regions: readonly string[];
  /** The targets of the other lost places. */
  readonly chosen: readonly string[];
}

/**
 * The candidates as `DRIVER:REGION[/ZONE]`, best first. Managers prefer a region without other managers, which keeps
 * the topology. A swarm without the mesh prefers its own private network. The target of a colleague's relocation comes
 * first, so that it is continued.
 */
export function rankTargets({ facts, place, lost, regions, chosen }: TargetInput): string[] {
  const isLost = (one: string): boolean => lost.some((other) => isWithinPlace(one, other) || isWithinPlace(other, one));
  const staying = facts.nodes.filter(({ datacenter }) => !isLost(datacenter) && driverIn(datacenter) !== HOSTS_DRIVER);
  const inUse = [...staying.map(({ datacenter }) => datacenter), ...chosen];
  const managed = [...staying.flatMap(({ role, datacenter }) => (role === 'manager' ? datacenter : [])), ...chosen];
  const managersIn = (one: string): number => managed.filter((other) => other === one).length;

  const used = [...new Set(inUse)].toSorted((a, b) => managersIn(a) - managersIn(b));
  const name = withoutDriver(place);
  const fresh = regions
    .toSorted((a, b) => sharedWords(b, name) - sharedWords(a, name))
    .map((region) => `${driverIn(place)}:${region}`)
    .filter((one) => !isLost(one) && !inUse.some((other) => isWithinPlace(other, one)));

  const hasManagers = facts.nodes.some(
    ({ role, datacenter, condition }) =>
      // A manager whose replacement never joined is still recorded at its first place.
      role === 'manager' && (isWithinPlace(datacenter, place) || (condition === 'gone' && isLost(datacenter))),
  );
  const isOneRegion = new Set(facts.nodes.map(({ datacenter }) => withoutZone(datacenter))).size === 1;
  const mustShare = isOneRegion && !facts.isMesh;
  const begun = facts.nodes.flatMap(({ datacenter, successorPlace }) =>
    isWithinPlace(datacenter, place) ? (successorPlace ?? []) : [],
  );
  return [...new Set([...begun, ...(hasManagers && !mustShare ? [...fresh, ...used] : [...used, ...fresh])])];
}

/** The places that the rules give up, and their targets. `driver` completes those that name none. */
export function placesOfRules(texts: readonly string[], driver: string): { lost: string[]; chosen: string[] } {
  const rules = parseRelocations(texts);
  return {
    lost: rules.map(({ from }) => onDriver(from, driver)),
    chosen: rules.flatMap(({ to }) => to.map((one) => onDriver(one, driver))),
  };
}

/** Adds a rule from `place` to `target`. An earlier rule that led to `place` leads to `target` instead. */
export function withTarget(texts: readonly string[], place: string, target: string): string[] {
  const driver = driverIn(place) ?? '';
  const to = driverIn(target) === driver ? withoutDriver(target) : target;
  const earlier = parseRelocations(texts).map((rule) => {
    const targets = rule.to.map((one) => (isWithinPlace(onDriver(one, driver), place) ? to : one));
    return `${rule.from}=${[...new Set(targets)].join()}`;
  });
  return [...earlier, `${place}=${to}`];
}
