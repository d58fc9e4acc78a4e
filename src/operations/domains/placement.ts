/** Finds the nodes that should run the proxy, and the load balancers in front of them. */
import type { DeclaredBalancer } from '../../planning/load-balancers/model.ts';
import type { DeclaredBalancers } from '../../planning/load-balancers/model.ts';
import { defaultNames, type GroupEntry } from '../../planning/groups/specification.ts';
import { GroupState } from '../declaration/group-state.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import { chooseProxies, PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import type { StoredProxy } from '../../swarm/domains/records.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { balancersRecord } from '../load-balancers/declared.ts';
import { declaredAddresses } from '../load-balancers/find-balancers.ts';
import { expandRanges } from '../../range/expand.ts';
import { groupNames } from '../../planning/load-balancers/plan.ts';
import { proxyStateRecord, proxyRecord } from '../../swarm/domains/records.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';

const httpsBalancers = (declared: DeclaredBalancers): [string, DeclaredBalancer][] =>
  Object.entries(declared).filter(([, { entry }]) => entry.ports.includes(443));

/** Throws `range` if `nodes` is neither a group nor a range. */
export function selectedNodes(nodes: string, groups: Readonly<Record<string, GroupEntry>>): string[] {
  const group = Object.hasOwn(groups, nodes) ? groups[nodes] : undefined;
  const ranges = group === undefined ? nodes : (group.names ?? defaultNames(nodes, group));
  return expandRanges(ranges.trim().split(/\s+/));
}

async function readSelection(swarm: Swarm, { settings }: StoredProxy): Promise<Set<string> | null> {
  if (settings?.nodes !== undefined)
    return new Set(selectedNodes(settings.nodes, (await GroupState.read(swarm)).current.groups));

  const balancers = httpsBalancers((await balancersRecord.value(swarm)).declared);
  return balancers.length === 0 ? null : new Set(balancers.flatMap(([, balancer]) => groupNames(balancer)));
}

export interface ProxyPlacement {
  readonly nodes: readonly NodeRow[];
  readonly chosen: readonly NodeRow[];
}

export async function placeProxies(swarm: Swarm, proxy: StoredProxy): Promise<ProxyPlacement> {
  const [{ nodes }, selected] = await Promise.all([swarm.cluster('cluster.nodes', {}), readSelection(swarm, proxy)]);
  const candidates = nodes
    .filter(({ engine }) => engine === 'docker')
    .map(({ name, role, status, availability, labels }) => ({
      name,
      isManager: role === 'manager',
      isReady: mayAnswer({ status }),
      isDrained: availability !== 'active',
      isPublic: swarm.machine(name)?.publicIpv4 != null,
      isSpot: 'belt.spot' in labels,
      isProxy: PROXY_LABEL in labels,
    }));

  const chosen = new Set(chooseProxies(candidates, selected));
  return { nodes, chosen: nodes.filter(({ name }) => chosen.has(name)) };
}

/** Records the addresses of the balancers that serve the proxy, for a controller that has no cloud credentials. */
export async function recordBalancers(ws: WorkspaceView, swarm: Swarm): Promise<void> {
  const { chosen } = await placeProxies(swarm, await proxyRecord.value(swarm));
  const names = httpsBalancers((await balancersRecord.value(swarm)).declared)
    .filter(([, balancer]) => groupNames(balancer).some((member) => chosen.some(({ name }) => name === member)))
    .map(([name]) => name);

  const found = names.length === 0 ? [] : await declaredAddresses(ws);
  const balancers = found.flatMap(({ name, address }) => (names.includes(name) && address) || []).sort();
  await proxyStateRecord.merge(swarm, (state) => ({ ...state, balancers }), ws.signal);
}
