/** A resolved group, with defaults applied, percentages converted to counts, and names expanded. Pure. */
import { parseTopology } from '../topology/parse.ts';
import { countOf, type GroupEntry, maxCountOf, namesOf } from './specification.ts';
import { durationMs } from '../../input/duration.ts';
import { SETUP_KEYS } from './setup-specification.ts';

/** The hourly price of one machine. `perHour` is null if it is unknown. */
export interface Price {
  readonly currency: string;
  readonly perHour: number | null;
}

/** What a new machine offers to tasks. `architecture` is spelled as Docker reports it for nodes. */
export interface Capacity {
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly architecture: 'x86_64' | 'aarch64';
}

/** The bounds of a group that scales itself, and its targets for usage in percent. */
export interface Autoscale {
  readonly min: number;
  readonly max: number;
  readonly cpu: number;
  readonly memory: number;
  readonly downAfterMs: number;
}

const AUTOSCALE_DEFAULTS = { cpu: 70, memory: 80, downAfter: '10m' } as const;

export interface Group {
  readonly name: string;
  /** `none`: plain machines outside the swarm. */
  readonly role: 'manager' | 'worker' | 'none';
  /** Whether the group has packages, files or scripts. */
  readonly hasSetup?: boolean | undefined;
  /** The desired number of machines. */
  readonly count: number;
  readonly autoscale: Autoscale | null;
  /** The nodes that autoscaling has chosen to remove. `count` does not include them. */
  readonly leaving?: readonly string[];
  /** The capacity of the smallest listed size. Null if unknown. */
  readonly capacity: Capacity | null;
  readonly spot: boolean;
  /** `region` or `region/zone`, in file order. Each starts with `driver:` if the group selects a driver. */
  readonly regions: readonly string[];
  /** The number of managers per region. Null for workers. */
  readonly layout: readonly number[] | null;
  /** Every name that a machine of the group may have. */
  readonly names: readonly string[];
  /** The names that only earlier files declared. New machines do not get them. */
  readonly outdated: ReadonlySet<string>;
  readonly labels: Readonly<Record<string, string>>;
  /** Labels that only earlier files declared. */
  readonly unlabels: readonly string[];
  /** The hash of the machine spec. Machines with a different hash are replaced. */
  readonly mark: string;
  readonly spread: 'even' | 'prefer';
  /** Whether volumes move to other nodes before a machine is removed. */
  readonly movesVolumes?: boolean | undefined;
  readonly update: {
    readonly canary: number;
    readonly parallel: number;
    readonly surge: number;
    readonly healthyForMs: number;
  };
  readonly heal: {
    readonly afterMs: number;
    /** The maximum number of automatic replacements within `windowMs`. */
    readonly maxReplacements: number;
    readonly windowMs: number;
    /** How many machines may be unhealthy at once before automatic replacement stops. */
    readonly maxUnhealthy: number;
  };
  /** The price of one machine of the most expensive size. Null if unknown, or if the currency depends on the region. */
  readonly pricePerHour: number | null;
  /** The price of the most expensive size, by driver. */
  readonly prices?: Readonly<Record<string, Price>> | undefined;
  /** Why no machine can be created in a region now, for regions whose provider is unavailable. */
  readonly unavailable?: Readonly<Record<string, string>> | undefined;
  /** Why the cloud cannot create more machines of this size or image. */
  readonly withdrawn?: string | undefined;
}

/** The properties of a group that do not come from its entry in the file. */
export interface GroupContext extends Partial<Pick<Group, 'capacity' | 'prices' | 'unavailable'>> {
  /** The default regions. */
  readonly regions: readonly string[];
  readonly mark: string;
  readonly pricePerHour: number | null;
  readonly unlabels: readonly string[];
  /** Names that earlier files gave the group and that no group has now. */
  readonly outdated?: readonly string[];
  readonly withdrawn?: string | undefined;
}

/** Resolves a count or a percentage of `whole`. Any percentage above 0% is at least 1. */
function shareOf(value: number | string, whole: number): number {
  if (typeof value === 'number') return value;
  const percent = Number(value.slice(0, -1));
  return percent === 0 ? 0 : Math.max(1, Math.floor((whole * percent) / 100));
}

/** Resolves `entry` to a group. Throws `topology` if its topology is invalid. */
export function toGroup(name: string, entry: GroupEntry, context: GroupContext): Group {
  const { role, topology, regions, labels, spread, update, heal, autoscale } = entry;
  const { outdated = [] } = context;
  const count = countOf(entry);
  const [max = '0', window = '1h'] = heal.budget.split('/');
  return {
    name,
    role,
    hasSetup: SETUP_KEYS.some((key) => Object.keys(entry[key] ?? {}).length > 0),
    count,
    autoscale:
      autoscale === undefined
        ? null
        : {
            ...autoscale,
            cpu: Number.parseFloat(String(autoscale.cpu ?? AUTOSCALE_DEFAULTS.cpu)),
            memory: Number.parseFloat(String(autoscale.memory ?? AUTOSCALE_DEFAULTS.memory)),
            downAfterMs: durationMs(autoscale.down_after ?? AUTOSCALE_DEFAULTS.downAfter),
          },
    capacity: context.capacity ?? null,
    spot: entry.spot,
    regions: regions === undefined ? context.regions : [regions].flat(),
    layout: topology === undefined ? null : parseTopology(topology).layout,
    names: [...namesOf(name, entry), ...outdated],
    outdated: new Set(outdated),
    labels: Object.fromEntries(Object.entries(labels).map(([key, value]) => [key, String(value)])),
    unlabels: context.unlabels,
    mark: context.mark,
    spread,
    movesVolumes: entry.move_volumes,
    update: {
      canary: update.canary,
      parallel: Math.max(1, shareOf(update.parallel, count)),
      surge: shareOf(update.surge, count),
      healthyForMs: durationMs(update.healthy_for),
    },
    heal: {
      afterMs: durationMs(heal.after),
      maxReplacements: Number(max),
      windowMs: durationMs(window),
      maxUnhealthy: shareOf(heal.breaker, count),
    },
    pricePerHour: context.pricePerHour,
    prices: context.prices,
    unavailable: context.unavailable,
    withdrawn: context.withdrawn,
  };
}

/** The group with another number of machines, which its percentages follow. */
export function withCount(group: Group, { update, heal }: GroupEntry, count: number): Group {
  const [parallel, surge] = [Math.max(1, shareOf(update.parallel, count)), shareOf(update.surge, count)];
  return {
    ...group,
    count,
    update: { ...group.update, parallel, surge },
    heal: { ...group.heal, maxUnhealthy: shareOf(heal.breaker, count) },
  };
}

/** Maps each possible machine name to its group. */
export const ownersOf = (groups: readonly Group[]): Map<string, Group> =>
  new Map(groups.flatMap((group) => group.names.map((name) => [name, group] as const)));

/**
 * Returns the default machine limit. `ended` holds the groups removed from the file, whose machines stay until their
 * replacements exist.
 */
export function defaultMachineLimit(groups: readonly Group[], ended: Readonly<Record<string, GroupEntry>>): number {
  const left = Object.values(ended).reduce((sum, entry) => sum + maxCountOf(entry), 0);
  return groups.reduce(
    (sum, { count, autoscale, update }) => sum + (autoscale?.max ?? count) + Math.max(1, update.surge),
    left,
  );
}
