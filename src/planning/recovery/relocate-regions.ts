/** Reads `--relocate`, and decides where each node of a lost region is recreated. Pure. */
import { BeltError } from '../../errors.ts';
import { compareNames } from '../../range/compare-names.ts';
import { driverIn, HOSTS_DRIVER, withoutDriver } from '../groups/providers.ts';
import { formatTopology } from '../topology/parse.ts';

/** Every datacenter but the targets. */
const ALL = 'all';
const PLACE = /^([a-z][a-z0-9-]*:)?[A-Za-z0-9][\w.-]*(\/[A-Za-z0-9-]+)?$/;

export interface RelocationRule {
  readonly text: string;
  /** `all`, a driver, or `[DRIVER:]REGION[/ZONE]`. */
  readonly from: string;
  /** Each is `[DRIVER:]REGION[/ZONE]`. Without a driver, a machine stays in its cloud. */
  readonly to: readonly string[];
}

export interface PlacedNode {
  readonly name: string;
  readonly role: 'manager' | 'worker';
  /** `DRIVER:REGION[/ZONE]`. */
  readonly datacenter: string;
}

export const relocateFlags = (rules: readonly string[]): string[] => rules.flatMap((rule) => ['--relocate', rule]);

/** A driver also applies to the regions that follow it. */
function withDrivers(places: readonly string[]): string[] {
  const qualified = places.map((place, at) => {
    const driver = places
      .slice(0, at + 1)
      .flatMap((one) => driverIn(one) ?? [])
      .at(-1);
    return driver === undefined ? place : `${driver}:${withoutDriver(place)}`;
  });
  return [...new Set(qualified)];
}

/** Returns a rule for each lost place. Those of one list get different targets as far as there are any. Throws `usage`. */
export function parseRelocations(texts: readonly string[]): RelocationRule[] {
  return texts.flatMap((text) => {
    const [sources = [], places = [''], ...extra] = text
      .split('=')
      .map((side) => side.split(',').map((one) => one.trim()));
    const mixesAll = sources.length > 1 && sources.includes(ALL);
    if (extra.length > 0 || mixesAll || ![...sources, ...places].every((one) => PLACE.test(one)))
      throw new BeltError('usage', `Invalid --relocate '${text}': expected LOST[,LOST...]=REGION[,REGION...]`, {
        hint: 'For example: us-east-1=eu-north-1, or ec2=digitalocean:fra1,ams3.',
      });

    const lost = withDrivers(sources);
    const targets = withDrivers(places);
    const shares = Math.min(lost.length, targets.length);
    return lost.map((from, index) => {
      const to = targets.filter((_place, at) => at % shares === index % shares);
      return { text: lost.length === 1 ? text : `${from}=${to.join()}`, from, to };
    });
  });
}

export const isWithinPlace = (datacenter: string, place: string): boolean =>
  datacenter === place || datacenter.startsWith(`${place}/`);

export const onDriver = (place: string, driver: string): string =>
  driverIn(place) === undefined ? `${driver}:${place}` : place;

export const targetsFor = ({ to }: RelocationRule, datacenter: string): string[] =>
  to.map((place) => onDriver(place, driverIn(datacenter) ?? ''));

/** The first rule that declares the datacenter lost. */
export function ruleFor(rules: readonly RelocationRule[], datacenter: string): RelocationRule | undefined {
  const driver = driverIn(datacenter) ?? '';
  const isTarget = rules
    .flatMap((rule) => targetsFor(rule, datacenter))
    .some((place) => isWithinPlace(datacenter, place));
  return rules.find(({ from }) =>
    from === ALL ? !isTarget : from === driver || isWithinPlace(datacenter, onDriver(from, driver)),
  );
}

/** Why the rules do not fit a cluster that has, or had, machines in `datacenters`. */
export function ruleProblems(rules: readonly RelocationRule[], datacenters: readonly string[]): string[] {
  const known = [...new Set(datacenters)].sort();
  return rules.flatMap((rule) => {
    const lost = known.filter((datacenter) => ruleFor(rules, datacenter) === rule);
    const targets = lost.flatMap((datacenter) => targetsFor(rule, datacenter));
    const drivers = new Set(lost.map(driverIn));

    if (lost.length === 0 && rule.from !== ALL)
      return `--relocate ${rule.text} matches no machine that is left to move. The cluster is in ${known.join(', ')}.`;
    if (drivers.size > 1 && rule.from !== ALL) return `Several clouds have ${rule.from}. Specify DRIVER:${rule.from}.`;
    if ([...lost, ...targets].some((place) => driverIn(place) === HOSTS_DRIVER))
      return 'belt cannot create or power off your own servers. Use belt swarm replace, or belt backup restore --onto.';

    const circular = targets.find((place) => ruleFor(rules, place) || lost.some((one) => isWithinPlace(one, place)));
    return circular === undefined ? [] : `Cannot relocate to ${circular}, because it is or contains a lost datacenter.`;
  });
}

/**
 * The new place of each node that a rule matches. Separate datacenters stay separate as far as there are targets.
 * Additional targets spread a datacenter's managers, and its workers.
 */
export function planPlaces(rules: readonly RelocationRule[], nodes: readonly PlacedNode[]): Map<string, string> {
  const places = new Map<string, string>();
  // Managers come first, so that their datacenters get different targets.
  const sorted = nodes.toSorted((a, b) => compareNames(a.role, b.role) || compareNames(a.name, b.name));

  for (const [rule, matched] of Map.groupBy(sorted, ({ datacenter }) => ruleFor(rules, datacenter))) {
    if (rule === undefined) continue;
    const lost = [...Map.groupBy(matched, ({ datacenter }) => datacenter)];
    const shares = Math.min(lost.length, rule.to.length);

    for (const [index, [datacenter, members]] of lost.entries()) {
      const targets = targetsFor(rule, datacenter).filter((_place, at) => at % shares === index % shares);
      for (const same of Map.groupBy(members, ({ role }) => role).values())
        for (const [at, { name }] of same.entries()) places.set(name, targets[at % targets.length] as string);
    }
  }
  return places;
}

/** The managers' datacenters, the fullest first, and the topology that they form. */
export function managerLayout(nodes: readonly PlacedNode[]): { topology: string; counts: [string, number][] } {
  const managers = nodes.filter(({ role }) => role === 'manager');
  const counts = [...Map.groupBy(managers, ({ datacenter }) => datacenter)]
    .map(([datacenter, { length }]): [string, number] => [datacenter, length])
    .sort((a, b) => b[1] - a[1]);
  return { counts, topology: formatTopology({ managers: managers.length, layout: counts.map(([, count]) => count) }) };
}
