/** Names what stops answering when the swarm moves to the mesh. */
import { joinHostPort } from '../../net/addresses.ts';
import { PROXY_SERVICE, siteOf } from '../../planning/domains/label.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readRouteTable } from '../../swarm/domains/routes.ts';
import { publishedPorts } from '../../swarm/stacks/published-ports.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';

const LISTED_MAX = 20;

async function publicAddresses(swarm: Swarm, nodes: readonly string[]): Promise<string[]> {
  const [{ routes }, services] = await Promise.all([readRouteTable(swarm), readLiveServices(swarm, null)]);
  const ports = await publishedPorts(
    swarm,
    services.filter(({ Spec }) => Spec.Name !== PROXY_SERVICE),
  );

  const hostOf = (name: string): string => {
    const machine = swarm.machine(name);
    return (machine && operatorAddress(machine)) ?? name;
  };
  return [
    ...routes.map((route) => `https://${siteOf(route)}`),
    ...ports.flatMap(({ port, protocol, nodes: own = nodes }) =>
      own.map((name) => `${joinHostPort(hostOf(name), port)}/${protocol}`),
    ),
  ];
}

/** Null if the swarm publishes nothing. `nodes` are those that it has before the addition. */
export async function describeMigrationOutage(ws: Workspace, nodes: readonly string[]): Promise<string | null> {
  const addresses = [...new Set(await withSwarm(ws, ws.cluster(), (swarm) => publicAddresses(swarm, nodes)))];
  if (addresses.length === 0) return null;

  const listed = addresses.slice(0, LISTED_MAX);
  if (addresses.length > LISTED_MAX) listed.push(`and ${addresses.length - LISTED_MAX} more`);
  const duration = nodes.length === 1 ? 'about 1 minute' : 'about 1 minute per node';
  return [
    `The move to the mesh restarts the tasks on ${compressNames(nodes)}. These addresses stop answering for ${duration}:`,
    ...listed.map((address) => `  ${address}`),
    'To avoid that, and leave the traffic between the servers unencrypted, first run: belt cluster update network=private',
  ].join('\n');
}
