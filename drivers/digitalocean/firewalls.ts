/**
 * The cluster's firewalls: one on all droplets, and one for each other set of rules. DigitalOcean selects droplets by
 * tag.
 */
import { RULE_SETS } from '../../src/planning/network/rules.ts';
import {
  type Firewalls,
  type PlannedPlace,
  type RuleChange,
  ruleChangeOf,
  ruleSetOf,
} from '../../src/provision/firewall.ts';
import { partName } from '../../src/provision/parts.ts';
import { type ApiPorts, DigitalOceanApi } from './api.ts';
import { putFirewall, rangesOf } from './network.ts';
import type { DigitalOceanOptions } from './options.ts';
import type { Judgement } from './rule-owner.ts';
import { compareRules, inboundRules, RULE_LIMITS, type RuleDifference } from './rules.ts';
import { clusterTag, managersTag, servicesTag } from './tags.ts';

export function createFirewalls(options: DigitalOceanOptions, ports: ApiPorts = {}): Firewalls {
  let opened: Promise<DigitalOceanApi> | undefined;
  return {
    limits: RULE_LIMITS,
    async compare({ clusterId }, places, recorded, signal): Promise<RuleChange[]> {
      opened ??= DigitalOceanApi.open(options, ports);
      const api = await opened;
      const scope = { dataPathPort: options.data_path_port, recorded, keepOperators: false };
      const [firewalls, members] = await Promise.all([api.firewalls(signal), rangesOf(api, clusterId, signal)]);
      const differences = mergeRuleSets(places).map((set) => {
        const { name, wanted, judgement } = wantedFirewall(clusterId, set, members, scope);
        return compareRules(firewalls.find((one) => one.name === name) ?? { inbound_rules: [] }, wanted, judgement);
      });
      return [ruleChangeOf('all', differences)];
    },
    async apply({ clusterId }, places, recorded, signal): Promise<RuleChange[]> {
      if (!options.firewall || places.length === 0) return [];
      opened ??= DigitalOceanApi.open(options, ports);
      const api = await opened;
      const scope = { dataPathPort: options.data_path_port, recorded, keepOperators: false };
      return [await applyAll(api, clusterId, places, scope, signal)];
    },
  };
}

interface RulesOfSet {
  readonly set: (typeof RULE_SETS)[number];
  readonly rules: ReturnType<typeof merged>;
  /** The ids of the machines that the rules apply to. */
  readonly ids: ReadonlySet<string>;
}

/** A firewall spans all regions, so each set combines the rules of all locations. */
function mergeRuleSets(places: readonly PlannedPlace[]): RulesOfSet[] {
  return RULE_SETS.map((set) => {
    const parts = places.map((place) => ruleSetOf(place, set));
    const rules = merged(parts.flatMap((part) => part.rules));
    return { set, rules, ids: new Set(parts.flatMap(({ machines }) => machines.map(({ id }) => id))) };
  });
}

function tagsOf(clusterId: string): Record<RulesOfSet['set'], string> {
  const tag = clusterTag(clusterId);
  return { base: tag, managers: managersTag(clusterId), peers: tag, services: servicesTag(clusterId) };
}

function wantedFirewall(
  clusterId: string,
  { set, rules }: RulesOfSet,
  members: readonly string[],
  scope: Omit<Judgement, 'tag'>,
): Parameters<typeof putFirewall>[1] {
  const judgement = {
    ...scope,
    tag: clusterTag(clusterId),
    isForPeers: set === 'peers',
    isForManagers: set === 'managers',
  };
  return {
    name: partName(clusterId, set),
    tag: tagsOf(clusterId)[set],
    wanted: inboundRules(rules, members),
    judgement,
  };
}

/** Firewalls belong to the account rather than a region, so the rules of all locations form one list. */
async function applyAll(
  api: DigitalOceanApi,
  clusterId: string,
  places: readonly PlannedPlace[],
  baseScope: Omit<Judgement, 'tag'>,
  signal: AbortSignal,
): Promise<RuleChange> {
  const members = await rangesOf(api, clusterId, signal);
  const tag = clusterTag(clusterId);
  const tags = tagsOf(clusterId);
  const sets = mergeRuleSets(places);
  const differences: RuleDifference[] = [];
  const put = async (set: RulesOfSet): Promise<void> => {
    differences.push(await putFirewall(api, wantedFirewall(clusterId, set, members, baseScope), signal));
  };
  const tagged = sets.filter(({ set }) => tags[set] !== tag).map(({ set, ids }) => ({ tag: tags[set], ids }));
  // A rule that moves between firewalls briefly exists in both, so its port is never closed.
  const isNew = ({ set, rules }: RulesOfSet): boolean => set !== 'base' && rules.length > 0;
  for (const one of sets.filter(isNew)) await put(one);
  await retag(api, clusterId, tagged, true, signal);
  for (const one of sets.filter((entry) => !isNew(entry))) await put(one);
  await retag(api, clusterId, tagged, false, signal);
  return ruleChangeOf('all', differences);
}

/** Returns one rule per port, with the sources of all locations. */
function merged(rules: readonly PlannedPlace['rules'][number][]): PlannedPlace['rules'][number][] {
  const groups = Map.groupBy(rules, ({ protocol, first, last }) => `${protocol} ${first} ${last}`);
  return [...groups.values()].map((same) => ({
    ...(same[0] as PlannedPlace['rules'][number]),
    sources: same.flatMap(({ sources }) => sources),
  }));
}

/** Adds each tag to the droplets that require it or, if `isOn` is false, removes it from the others. */
async function retag(
  api: DigitalOceanApi,
  clusterId: string,
  tags: readonly { readonly tag: string; readonly ids: ReadonlySet<string> }[],
  isOn: boolean,
  signal: AbortSignal,
): Promise<void> {
  const droplets = await api.dropletsByTag(clusterTag(clusterId), signal);
  for (const { tag, ids } of tags) {
    const mismatched = droplets.filter((one) => ids.has(String(one.id)) === isOn && one.tags.includes(tag) !== isOn);
    if (mismatched.length > 0)
      await api.tagDroplets(
        tag,
        isOn,
        mismatched.map(({ id }) => id),
        signal,
      );
  }
}
