/** The rules of the cluster's network security groups, one in front of each region's network. */
import type { Firewalls, PlannedMachine, RuleChange } from '../../src/provision/firewall.ts';
import { AzureApi, type AzurePorts } from './api.ts';
import { putSecurityGroup, readSecurityGroup } from './network.ts';
import type { AzureOptions } from './options.ts';
import { RULE_LIMITS, securityRules } from './rules.ts';

export function createFirewalls(options: AzureOptions, ports: AzurePorts = {}): Firewalls {
  let opened: Promise<AzureApi> | undefined;
  return {
    limits: RULE_LIMITS,
    async checkRegion(cluster, region, signal): Promise<void> {
      opened ??= AzureApi.open(options, ports);
      await (await opened).lookIn(region, (api, limit) => readSecurityGroup(api, cluster, region, limit), signal);
    },
    async apply(cluster, places, _recorded, signal): Promise<RuleChange[]> {
      if (!options.firewall || places.length === 0) return [];
      opened ??= AzureApi.open(options, ports);
      const api = await opened;
      const changes: RuleChange[] = [];
      for (const { region, rules, managers, labelled } of places) {
        const wanted = securityRules(rules, { managers: addressesOf(managers), labelled: addressesOf(labelled) });
        const judgement = { all: true, keepOperators: false };
        const { difference } = await putSecurityGroup(api, cluster, region, { wanted, judgement }, signal);
        changes.push({
          region,
          added: difference.missing,
          removed: difference.surplus,
          foreign: difference.foreign,
        });
      }
      return changes;
    },
  };
}

const addressesOf = (machines: readonly PlannedMachine[]): string[] =>
  machines.flatMap(({ privateIpv4 }) => privateIpv4 ?? []).sort();
