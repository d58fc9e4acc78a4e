/** The cluster's firewalls, one for each set of rules. They span all locations, and are applied to servers by ID. */
import { chunk } from 'es-toolkit/array';

import { BeltError, cmd } from '../../src/errors.ts';
import type { ClusterTag } from '../../src/machines/machine.ts';
import { RULE_SETS } from '../../src/planning/network/rules.ts';
import {
  baseRulesOf,
  type Firewalls,
  type PlannedPlace,
  type RuleChange,
  ruleChangeOf,
  ruleSetOf,
} from '../../src/provision/firewall.ts';
import { partName } from '../../src/provision/parts.ts';
import { Api, isRunning, type ApiPorts } from './api.ts';
import { ignoring } from './errors.ts';
import { isPublic } from './machine.ts';
import type { HetznerOptions } from './options.ts';
import { createOwned, owned } from './resources.ts';
import { compareRules, firewallRules, RULE_LIMITS, type RuleDifference } from './rules.ts';
import { Firewall, type FirewallRule, Server } from './schemas.ts';

const SERVERS_PER_CALL = 100;
/** How long belt waits for the servers to apply a change, ms. */
const APPLY_MS = 8_000;

export function createFirewalls(options: HetznerOptions, ports: ApiPorts = {}): Firewalls {
  return {
    limits: RULE_LIMITS,
    async compare(cluster, places, _recorded, signal) {
      const firewalls = await owned(new Api(options, ports, signal), 'firewall', Firewall, cluster);
      const differences = ruleSetsOf(cluster, places).map(({ name, rules }) =>
        compareRules(firewalls.find((one) => one.name === name)?.rules ?? [], rules, false),
      );
      return [ruleChangeOf('all', differences)];
    },
    apply: async (cluster, places, _recorded, signal) =>
      options.firewall && places.length > 0 ? [await applyRules(new Api(options, ports, signal), cluster, places)] : [],
  };
}

/** Each server gets the change in an action of its own, which keeps running while the server's location is down. */
async function changeFirewall(api: Api, { id }: Firewall, command: string, body: object): Promise<void> {
  const actions = await api.settle(await api.start('firewall', id, command, body), APPLY_MS);
  await api.succeed(actions.filter((action) => !isRunning(action) || action.command === 'set_firewall_rules'));
}

export const appliedTo = ({ applied_to }: Firewall): number[] => applied_to.flatMap(({ server }) => server?.id ?? []);

function ruleSetsOf(cluster: ClusterTag, places: readonly PlannedPlace[]) {
  return RULE_SETS.map((set) => {
    const parts = places.map((place) => ruleSetOf(place, set));
    const rules = firewallRules(parts.flatMap((part) => part.rules));
    const isApplied = set === 'base' || rules.length > 0;
    const ids = isApplied ? parts.flatMap(({ machines }) => machines.map(({ id }) => Number(id))) : [];
    // A rule that moves between firewalls is in both for a moment, and never in neither.
    const turn = set === 'base' ? 1 : isApplied ? 0 : 2;
    return { name: partName(cluster.clusterId, set), rules, ids: new Set(ids), turn };
  }).sort((a, b) => a.turn - b.turn);
}

async function applyRules(api: Api, cluster: ClusterTag, places: readonly PlannedPlace[]): Promise<RuleChange> {
  const firewalls = await owned(api, 'firewall', Firewall, cluster);
  const sets = ruleSetsOf(cluster, places);
  let servers: Server[] | undefined;
  const differences: RuleDifference[] = [];
  const stale: [Firewall, number[]][] = [];
  const planned = new Set(places.flatMap(({ machines }) => machines.map(({ id }) => Number(id))));
  for (const { name, rules, ids } of sets) {
    const found = firewalls.find((one) => one.name === name);
    if (found === undefined && ids.size === 0) continue;
    const { firewall, difference } = await putRules(api, cluster, name, found, rules);
    differences.push(difference);
    const applied = new Set(appliedTo(firewall));
    stale.push([firewall, [...applied].filter((id) => planned.has(id) && !ids.has(id))]);
    if ([...ids].every((id) => applied.has(id))) continue;
    // One server that is gone or has no public interface would fail the request for all.
    servers ??= await owned(api, 'server', Server, cluster);
    await attach(
      api,
      firewall,
      filterable(servers).filter((id) => ids.has(id)),
    );
  }
  for (const [firewall, ids] of stale) await detach(api, firewall, ids);
  return ruleChangeOf('all', differences);
}

/** The IDs of the servers that a firewall can be applied to. */
export const filterable = (servers: readonly Server[]): number[] =>
  servers.filter((server) => isPublic(server) && server.status !== 'deleting').map(({ id }) => id);

/** Creates the firewall, or replaces belt's rules in it with one request. Throws `config` for too many rules. */
export async function putRules(
  api: Api,
  cluster: ClusterTag,
  name: string,
  found: Firewall | undefined,
  wanted: readonly FirewallRule[],
  keepsOwn = false,
): Promise<{ firewall: Firewall; difference: RuleDifference }> {
  const difference = compareRules(found?.rules ?? [], wanted, keepsOwn);
  const { missing, surplus, rules } = difference;
  // The planner checks each network alone, but a firewall has the rules of all of them.
  const needed = rules.reduce((sum, rule) => sum + rule.source_ips.length, 0);
  if (needed > RULE_LIMITS.effective)
    throw new BeltError(
      'config',
      `Firewall ${name} requires ${needed} rules, but Hetzner allows ${RULE_LIMITS.effective}`,
      {
        hint:
          name === partName(cluster.clusterId, 'managers')
            ? cmd`belt cluster update members_from=anywhere`
            : 'Use fewer entries in allow_from, open or open_from.',
      },
    );
  if (found !== undefined && missing.length + surplus.length > 0)
    await changeFirewall(api, found, 'set_rules', { rules });
  if (found !== undefined) return { firewall: found, difference };
  // If the name was taken, this is another run's firewall, with that run's rules.
  const firewall = await createOwned(api, 'firewall', Firewall, cluster, { name, rules });
  await putRules(api, cluster, name, firewall, wanted, keepsOwn);
  return { firewall, difference };
}

/** Creates or repairs the firewall of all servers, applies it to `servers`, and returns its ID. */
export async function ensureBaseFirewall(
  api: Api,
  cluster: ClusterTag,
  servers: readonly Server[] = [],
): Promise<number> {
  const name = partName(cluster.clusterId);
  const found = (await owned(api, 'firewall', Firewall, cluster)).find((one) => one.name === name);
  const { rules, keepNetworks } = baseRulesOf(api.options);
  const { firewall } = await putRules(api, cluster, name, found, firewallRules(rules), keepNetworks);
  await attach(api, firewall, filterable(servers));
  return firewall.id;
}

const resourcesOf = (ids: readonly number[]): object[] => ids.map((id) => ({ type: 'server', server: { id } }));

export async function attach(api: Api, firewall: Firewall, ids: readonly number[]): Promise<void> {
  const missing = (current: Firewall): number[] => {
    const applied = new Set(appliedTo(current));
    return ids.filter((id) => !applied.has(id));
  };
  const apply = (some: readonly number[]): Promise<void> =>
    changeFirewall(api, firewall, 'apply_to_resources', { apply_to: resourcesOf(some) });
  for (const some of chunk(missing(firewall), SERVERS_PER_CALL)) {
    if ((await apply(some).catch(ignoring('firewall_already_applied'))) !== null) continue;
    // A reply was lost, or another run has applied it to some of the servers.
    const current = (await api.get('firewall', firewall.id, Firewall)) ?? firewall;
    const rest = missing(current).filter((id) => some.includes(id));
    if (rest.length > 0) await apply(rest);
  }
}

export async function detach(api: Api, firewall: Firewall, ids: readonly number[]): Promise<void> {
  for (const some of chunk(ids, SERVERS_PER_CALL))
    await changeFirewall(api, firewall, 'remove_from_resources', { remove_from: resourcesOf(some) }).catch(
      ignoring('firewall_already_removed', 'firewall_resource_not_found'),
    );
}

/** A firewall counts as in use for some seconds after its last server was deleted. */
export function deleteFirewall(api: Api, id: number | string): Promise<void> {
  return api.retrying(async () => {
    if ((await api.delete('firewall', id).catch(ignoring('resource_in_use'))) === null)
      throw new BeltError('driver_unavailable', `Firewall ${id} was not deleted because it is still in use`);
  });
}
