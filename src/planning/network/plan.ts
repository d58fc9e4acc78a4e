/** Plans a cluster's network (flows, rules, refusals, addresses and MTU) from its machines and configuration. */
import { traitsOf } from '../../machines/driver-traits.ts';
import { cmd, type HintInput } from '../../errors.ts';
import { formatHint } from '../../hint.ts';
import { controllerFlows, flowsOf, type Flow } from './flows.ts';
import { overflows, remainingRuleCapacity, type RuleLimits } from './limits.ts';
import { groupByNetwork, type Peerings, type Place } from './place.ts';
import { operatorAddress, ownAddress } from './reach.ts';
import { type NetworkKind, refusals, type PathRefusal } from './refusals.ts';
import { type Rule, type RuleSettings, rulesOf } from './rules.ts';

/** The access settings that each driver's configuration block can override. */
export type AccessSettings = Pick<RuleSettings, 'allowFrom' | 'open' | 'openFrom' | 'openOn'>;

export interface PlanInput {
  readonly places: readonly Place[];
  readonly kind: NetworkKind;
  readonly rules: RuleSettings;
  /** Access settings by driver. Drivers that are not listed use `rules`. */
  readonly accessByDriver?: Readonly<Record<string, AccessSettings>>;
  readonly peerings: Peerings;
  /** Limits by driver. Omits drivers whose firewalls belt does not manage. */
  readonly limits: Readonly<Record<string, RuleLimits>>;
}

/** The addresses of one machine. */
export interface PlannedAddresses {
  readonly name: string;
  readonly network: string | null;
  /** The address that operators connect to. */
  readonly operator: string | null;
  /** The address that Docker advertises and listens on. Null with a mesh, where the swarm assigns it. */
  readonly node: string | null;
}

/** The firewall rules of one network. */
export interface NetworkRules {
  readonly network: string | null;
  readonly driver: string;
  readonly region: string;
  readonly rules: readonly Rule[];
  /** How many more members in other networks fit in the managers' rules. Null if no limit is known. */
  readonly remainingCapacity: number | null;
}

export interface NetworkPlan {
  readonly kind: NetworkKind;
  readonly flows: readonly Flow[];
  readonly networks: readonly NetworkRules[];
  readonly addresses: readonly PlannedAddresses[];
  /** `next` is the hint as text, for JSON. */
  readonly refusals: readonly ((PathRefusal | LimitRefusal) & { readonly next: string })[];
  readonly mtu: { readonly path: number; readonly overlay: number };
}

/** A network whose rules exceed the cloud's limit. */
export interface LimitRefusal {
  readonly code: 'rule_limit';
  readonly network: string | null;
  readonly message: string;
  readonly hint: HintInput;
}

/** The largest MTU of a private network. */
const JUMBO_MTU = 9001;
export const DEFAULT_MTU = 1500;
/** The overhead of VXLAN, and of WireGuard over IPv4. */
export const VXLAN_BYTES = 50;
export const WIREGUARD_BYTES = 80;

export function planNetwork(input: PlanInput): NetworkPlan {
  const { places, kind, rules, peerings, limits } = input;
  const networks = [
    ...Map.groupBy(places, ({ network, driver, region }) => network ?? `${driver}:${region}`).values(),
  ].map((group): NetworkRules => {
    const [{ network, driver, region }] = group as [Place];
    const settings = { ...rules, ...input.accessByDriver?.[driver], mesh: kind === 'mesh' };
    const planned = rulesOf(network, places, settings, peerings);
    const limit = limits[driver];
    return {
      network,
      driver,
      region,
      rules: planned,
      remainingCapacity: limit === undefined ? null : remainingRuleCapacity(planned, limit),
    };
  });
  return {
    kind,
    flows: [
      ...flowsOf(places, peerings, rules.dataPathPort, kind),
      ...(rules.controller ? controllerFlows(places) : []),
    ],
    networks,
    addresses: places.map((place) => ({
      name: place.name,
      network: place.network,
      operator: operatorAddress(place),
      node: kind === 'mesh' ? null : ownAddress(place),
    })),
    refusals: [
      ...refusals(places, kind, peerings),
      ...networks.flatMap((one) => limitRefusals(one, limits, rules)),
    ].map((refusal) => ({ ...refusal, next: formatHint(refusal.hint) })),
    mtu: mtuOf(places, kind, peerings),
  };
}

const NAMES = { base: 'all machines', managers: 'managers', peers: 'peered networks', services: 'service ports' };

function limitRefusals(
  { network, driver, region, rules }: NetworkRules,
  limits: PlanInput['limits'],
  settings: RuleSettings,
): LimitRefusal[] {
  const limit = limits[driver];
  if (limit === undefined) return [];
  return overflows(rules, limit).map(({ group, needed, limit: max }): LimitRefusal => {
    const full = `Too many firewall rules for ${NAMES[group]} in ${network ?? region}: ${needed} required, but ${driver} allows ${max} per group`;
    const isForMembers = group === 'managers' && settings.membersFrom === 'listed';
    return {
      code: 'rule_limit',
      network,
      message: isForMembers
        ? `${full}. Setting members_from=anywhere opens the managers' port 2378 to all addresses (clients still need a certificate).`
        : full,
      hint: isForMembers
        ? cmd`belt cluster update members_from=anywhere`
        : 'Use fewer entries in allow_from, open or open_from.',
    };
  });
}

/** Whether Docker's default MTU for overlay networks is too large for the paths between the engines. */
export function needsOverlayMtu({ kind, mtu }: Pick<NetworkPlan, 'kind' | 'mtu'>): boolean {
  return kind === 'mesh' || mtu.path < DEFAULT_MTU;
}

/** Returns the path MTU between engines and the resulting overlay MTU, in bytes. */
export function mtuOf(
  places: readonly Place[],
  kind: NetworkKind,
  peerings: Peerings,
): { readonly path: number; readonly overlay: number } {
  const isSingleNetwork =
    groupByNetwork(places, peerings).length <= 1 && new Set(places.map(({ network }) => network)).size <= 1;
  const inside = Math.min(...places.map(({ driver }) => traitsOf(driver).privateMtu), JUMBO_MTU);
  const between = Math.min(inside, DEFAULT_MTU);
  const path = places.length > 0 && isSingleNetwork ? inside : between;
  return { path, overlay: (kind === 'mesh' ? between - WIREGUARD_BYTES : path) - VXLAN_BYTES };
}
