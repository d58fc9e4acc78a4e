/** The rules of the cluster's network security groups, one in front of each region's network. */
import {
  type Firewalls,
  type PlannedMachine,
  type PlannedPlace,
  type RuleChange,
  ruleChangeOf,
} from '../../src/provision/firewall.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import { compareGroup, putSecurityGroup, readSecurityGroup, rulesIn } from './network.ts';
import type { AzureOptions } from './options.ts';
import { allowedBy, RULE_LIMITS, securityRules } from './rules.ts';

export function createFirewalls(options: AzureOptions, ports: AzurePorts = {}): Firewalls {
  let opened: Promise<AzureApi> | undefined;
  return {
    limits: RULE_LIMITS,
    async checkRegion(cluster, region, signal): Promise<void> {
      opened ??= AzureApi.open(options, ports);
      await (await opened).lookIn(region, (api, limit) => readSecurityGroup(api, cluster, region, limit), signal);
    },
    async compare(cluster, places, _recorded, signal): Promise<RuleChange[]> {
      opened ??= AzureApi.open(options, ports);
      const changes: RuleChange[] = [];
      for (const place of places) {
        const group = await readSecurityGroup(await opened, cluster, place.region, signal);
        const difference = compareGroup(group, desiredIn(place));
        const before = allowedBy(rulesIn(group));
        const after = allowedBy(difference.rules);
        const missing = [...after].filter((rule) => !before.has(rule));
        const surplus = [...before].filter((rule) => !after.has(rule));
        // A rule may also differ only in the machines that it applies to.
        const isFlat = missing.length + surplus.length > 0;
        const foreign = [...allowedBy(difference.foreignRules)];
        changes.push(ruleChangeOf(place.region, [isFlat ? { missing, surplus, foreign } : { ...difference, foreign }]));
      }
      return changes;
    },
    async apply(cluster, places, _recorded, signal): Promise<RuleChange[]> {
      if (!options.firewall || places.length === 0) return [];
      opened ??= AzureApi.open(options, ports);
      const changes: RuleChange[] = [];
      for (const place of places) {
        const { difference } = await putSecurityGroup(await opened, cluster, place.region, desiredIn(place), signal);
        changes.push(ruleChangeOf(place.region, [difference]));
      }
      return changes;
    },
  };
}

const addressesOf = (machines: readonly PlannedMachine[]): string[] =>
  machines.flatMap(({ privateIpv4 }) => privateIpv4 ?? []).sort();

const desiredIn = ({ rules, managers, labelled }: PlannedPlace): Parameters<typeof compareGroup>[1] => ({
  wanted: securityRules(rules, { managers: addressesOf(managers), labelled: addressesOf(labelled) }),
  judgement: { all: true, keepOperators: false },
});
