/** Plans the installation of the proxy, and refuses it while something else has its ports. */
import type { BalancerEntry } from '../../planning/load-balancers/specification.ts';
import { cmd, BeltError } from '../../errors.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import { DOMAIN_LABEL, PROXY_SERVICE, PROXY_PORTS, PROXY } from '../../planning/domains/label.ts';
import { PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import { contains, requireCidr } from '../../net/cidr.ts';
import type { ProxyPlacement } from './placement.ts';
import type { StoredProxy } from '../../swarm/domains/records.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { balancersRecord } from '../load-balancers/declared.ts';
import { compressNames } from '../../range/compress.ts';
import type { OwnedClaim } from '../../planning/servers/claims.ts';
import { describeHolder, type NodeConflict, remedyOf } from '../../planning/servers/verdict.ts';
import { findServerConflicts } from '../servers/find-conflicts.ts';
import { placeProxies } from './placement.ts';
import { quotation } from '../../hint.ts';
import { readLiveTasks, readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';

const DEFAULT_IMAGE = 'traefik:v3.7';
/** The ranges from which the clouds' balancers connect. */
const BALANCER_RANGES = ['10.0.0.0/8', '198.18.0.0/15'];

/** Traefik would merge slashes, and turn a query's `;` into `&`. */
const UNCHANGED_URLS = {
  TRAEFIK_ENTRYPOINTS_WEB_HTTP_SANITIZEPATH: 'false',
  TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_SANITIZEPATH: 'false',
  TRAEFIK_ENTRYPOINTS_WEB_HTTP_ENCODEQUERYSEMICOLONS: 'true',
  TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_ENCODEQUERYSEMICOLONS: 'true',
};

/** A proxy that an earlier release has installed keeps its behavior, and is not restarted, until its update. */
export const hasFormerSettings = ({ deployed }: Pick<StoredProxy, 'deployed'>): boolean =>
  deployed !== null && Object.keys(UNCHANGED_URLS).some((name) => !(name in deployed));

const usesProxyProtocol = (balancers: readonly BalancerEntry[]): boolean =>
  balancers.some((entry) => entry.proxy_protocol && entry.ports.includes(443));

/** The variables of `templates/proxy/compose.yaml`. */
export function proxyVariables(
  { settings, deployed }: Pick<StoredProxy, 'settings' | 'deployed'>,
  balancers: readonly BalancerEntry[],
): Record<string, string> {
  const { image = DEFAULT_IMAGE, trusted_ips: trusted = [] } = settings ?? {};
  const variables: Record<string, string> = { PROXY_IMAGE: image };
  if (!hasFormerSettings({ deployed })) Object.assign(variables, UNCHANGED_URLS);

  if (trusted.length > 0) variables['TRAEFIK_ENTRYPOINTS_WEBSECURE_FORWARDEDHEADERS_TRUSTEDIPS'] = trusted.join();
  if (usesProxyProtocol(balancers))
    for (const name of ['WEB', 'WEBSECURE'])
      variables[`TRAEFIK_ENTRYPOINTS_${name}_PROXYPROTOCOL_TRUSTEDIPS`] = [...BALANCER_RANGES, ...trusted].join();
  return variables;
}

/** What will free the proxy's ports before it starts. */
export interface PortHolders {
  /** Services, by their full names. */
  readonly yielding?: readonly string[];
  /** A Compose project. */
  readonly project?: string | undefined;
}

export interface ProxyPlan {
  readonly nodes: readonly string[];
  /** Those of the nodes that accept tasks now. */
  readonly active: readonly string[];
  readonly variables: Readonly<Record<string, string>>;
}

/** Managers must be current too, because they judge the domains of deploy tokens. Returns the nodes that serve. */
async function requireProxyAgents(
  ws: WorkspaceView,
  swarm: Swarm,
  { nodes, chosen }: ProxyPlacement,
): Promise<string[]> {
  const asked = nodes.filter((node) => mayAnswer(node) && (node.role === 'manager' || chosen.includes(node)));
  const outcomes = await runAll(asked, ({ name }) => swarm.node(name, 'node.proxy-status', {}), {
    limit: 32,
    signal: ws.signal,
    nameOf: ({ name }) => name,
  });

  return outcomes.flatMap((one) => (one.ok && one.value.loaded !== null ? one.name : []));
}

async function refuseServicesOnPorts(
  swarm: Swarm,
  nodes: readonly NodeRow[],
  yielding: readonly string[],
): Promise<void> {
  for (const service of await readLiveServices(swarm, null)) {
    const { Name } = service.Spec;
    const ports = service.Endpoint.Ports.filter(
      ({ PublishedPort = 0, Protocol }) => Protocol === 'tcp' && PROXY_PORTS.includes(PublishedPort),
    );
    if (ports.length === 0 || Name === PROXY_SERVICE || yielding.includes(Name)) continue;

    const hosts = (await readLiveTasks(swarm, [service])).filter(({ DesiredState }) => DesiredState === 'running');
    const isElsewhere = !hosts.some(({ NodeID }) => nodes.some(({ dockerId }) => dockerId === NodeID));
    if (isElsewhere && ports.every(({ PublishMode }) => PublishMode === 'host')) continue;

    const removals = ports.flatMap(({ PublishedPort, TargetPort, PublishMode }) => [
      '--publish-rm',
      `published=${PublishedPort},target=${TargetPort},mode=${PublishMode}`,
    ]);
    const taken = ports.map(({ PublishedPort }) => PublishedPort).join(' and ');
    throw new BeltError(
      'refused',
      `The proxy requires ports 80 and 443, but service ${Name} publishes ${taken}. Nothing was changed.`,
      {
        hint: {
          commands: [cmd`belt docker service update ${removals} ${Name}`],
          text: `That command interrupts the service. Instead, you can deploy its stack with ${DOMAIN_LABEL} in place of the ports, or select other nodes with belt proxy config --nodes.`,
        },
      },
    );
  }
}

/** What listens on the proxy's ports on these nodes. */
export async function findPortHolders(
  ws: WorkspaceView,
  swarm: Swarm,
  nodes: readonly string[],
): Promise<readonly NodeConflict[]> {
  const claims = PROXY_PORTS.map(
    (port): OwnedClaim => ({ kind: 'port', name: `${port}/tcp`, owner: PROXY_SERVICE, constraints: [] }),
  );
  return (await findServerConflicts(ws, swarm, claims, { nodes })).conflicts;
}

/** On a node that cannot be checked, Docker itself refuses to bind a port that is in use. */
async function refuseProgramsOnPorts(
  ws: WorkspaceView,
  swarm: Swarm,
  nodes: readonly NodeRow[],
  project: string | undefined,
): Promise<void> {
  if (nodes.length === 0) return;
  const names = nodes.map(({ name }) => name);
  const conflicts = await findPortHolders(ws, swarm, names);
  const conflict = conflicts
    .filter(({ holder }) => project === undefined || holder.project !== project)
    .find(({ holder }) => holder.kind !== 'task' && holder.kind !== 'docker');
  if (conflict === undefined) return;

  const { node, claim, holder } = conflict;
  const port = Number.parseInt(claim.name, 10);
  const text =
    holder.project === undefined
      ? 'Stop that program, or select other nodes with belt proxy config --nodes.'
      : `That command stops the container. To keep its site, deploy project ${holder.project} first, with ${DOMAIN_LABEL} in place of its ports.`;
  throw new BeltError(
    'refused',
    `The proxy requires port ${port} on ${node}, but ${describeHolder(holder)} listens there. Nothing was changed.`,
    {
      machine: node,
      hint: { commands: [remedyOf(conflict)], text },
    },
  );
}

/** Traefik ignores the PROXY header from other sources, so every client would have the balancer's address. */
function warnOfUntrustedBalancer(ws: WorkspaceView, swarm: Swarm, nodes: readonly NodeRow[]): void {
  const isTrusted = (address: string | null | undefined): boolean =>
    address != null && BALANCER_RANGES.some((range) => contains(requireCidr(range), requireCidr(address)));
  const outside = nodes.filter(({ name }) => !isTrusted(swarm.machine(name)?.privateIpv4)).map(({ name }) => name);
  if (outside.length === 0) return;

  ws.tell(
    'domain_problem',
    `The load balancer reaches ${compressNames(outside)} from outside ${BALANCER_RANGES.join(' and ')}, so services see its address instead of the client's. Add its address or network to proxy.trusted_ips.`,
  );
}

/** Changes nothing. Throws `refused`. */
export async function planProxy(
  ws: WorkspaceView,
  swarm: Swarm,
  proxy: StoredProxy,
  { yielding = [], project }: PortHolders = {},
): Promise<ProxyPlan> {
  const placement = await placeProxies(swarm, proxy);
  const usable = placement.chosen.filter((row) => mayAnswer(row) && row.availability === 'active');
  if (usable.length === 0) {
    const selection = proxy.settings?.nodes === undefined ? '' : ` in ${quotation(proxy.settings.nodes)}`;
    throw new BeltError('refused', `No active node${selection} can run the proxy`, { hint: cmd`belt swarm nodes` });
  }

  const serving = await requireProxyAgents(ws, swarm, placement);
  const exists = (await readLiveServices(swarm, PROXY)).length > 0;
  const added = usable.filter(({ name, labels }) => !serving.includes(name) && !(exists && PROXY_LABEL in labels));
  await refuseServicesOnPorts(swarm, usable, yielding);
  await refuseProgramsOnPorts(ws, swarm, added, project);

  const balancers = Object.values((await balancersRecord.value(swarm)).declared).map(({ entry }) => entry);
  if (usesProxyProtocol(balancers) && !proxy.settings?.trusted_ips?.length) warnOfUntrustedBalancer(ws, swarm, usable);
  return {
    nodes: placement.chosen.map(({ name }) => name),
    active: usable.map(({ name }) => name),
    variables: proxyVariables(proxy, balancers),
  };
}
