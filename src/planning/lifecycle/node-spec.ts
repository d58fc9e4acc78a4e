/** What a node should be, whichever command adds or replaces it. Pure. */
import type { Availability } from '../../schemas/shapes.ts';
import { sizesOn } from '../groups/providers.ts';
import { type GroupEntry, namesOf } from '../groups/specification.ts';

/** What operators have set on a node. Its successor inherits it. */
export interface NodeSettings {
  readonly labels: Readonly<Record<string, string>>;
  readonly availability: Availability;
}

/** Where a node's machine was, as the managers or a backup know it. */
export interface NodePlace {
  readonly driver: string | null;
  readonly region: string | null;
  readonly datacenter: string | null;
  readonly size: string | null;
  readonly privateIpv4: string | null;
}

export interface DeclaredGroup {
  readonly name: string;
  readonly entry: GroupEntry;
}

export interface NodeSpec extends NodeSettings, Omit<NodePlace, 'size'> {
  readonly name: string;
  readonly group: DeclaredGroup | null;
  /** In the order in which they are tried. Empty if no size is known. */
  readonly sizes: readonly string[];
  readonly image: string | null;
  readonly spot: boolean;
}

export interface SpecSources {
  readonly group?: DeclaredGroup | undefined;
  readonly lastKnown?:
    | { readonly [Key in keyof (NodeSettings & NodePlace)]?: (NodeSettings & NodePlace)[Key] | undefined }
    | undefined;
  readonly record?: { readonly image: string | null; readonly spot?: boolean | undefined } | undefined;
  /** The size that the operator has asked for. No other one is tried. */
  readonly size?: string | null | undefined;
}

export function specOf(name: string, { group, lastKnown = {}, record, size = null }: SpecSources): NodeSpec {
  const { driver = null, region = null, datacenter = null, privateIpv4 = null } = lastKnown;
  const declaredSizes = group === undefined || driver === null ? [] : sizesOn(group.entry, driver);
  const declaredLabels = Object.entries(group?.entry.labels ?? {}).map(([key, value]) => [key, String(value)]);

  return {
    name,
    group: group ?? null,
    driver,
    region,
    datacenter,
    privateIpv4,
    sizes: size === null ? [...new Set([lastKnown.size ?? [], declaredSizes].flat())] : [size],
    image: record?.image ?? null,
    spot: record?.spot ?? false,
    labels: { ...lastKnown.labels, ...Object.fromEntries(declaredLabels) },
    availability: lastKnown.availability ?? 'active',
  };
}

/** The group of each machine name. Groups of plain machines have no nodes. */
export function groupsByMachine(groups: Readonly<Record<string, GroupEntry>>): Map<string, DeclaredGroup> {
  const owners = new Map<string, DeclaredGroup>();
  for (const [name, entry] of Object.entries(groups))
    if (entry.role !== 'none') for (const machine of namesOf(name, entry)) owners.set(machine, { name, entry });
  return owners;
}
