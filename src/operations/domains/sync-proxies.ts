/**
 * Gives the proxies their routes and certificates. The controller does this every few seconds, without the lease.
 *
 * Services' labels are the only source of routes. This module renders Traefik's configuration from them and the stored
 * certificates, sends it to each proxy node's agent, and then labels the node, which places the proxy. The controller
 * repeats that every five seconds, and a deployment does it at once. Traefik reaches `tasks.SERVICE` by DNS and never
 * sees Docker's API. A small plugin answers ACME challenges from the account's thumbprint, so any proxy can.
 *
 * Agents probe their own proxy, and `planning/domains/health.ts` judges the answers. A name is looked up at its zone's
 * own servers until it is healthy, because resolvers remember a missing one. Only the controller writes DNS records. A
 * drain marks its node as withdrawn in the record `dns-state`, and waits.
 */
import { gzipSync } from 'node:zlib';
import { failureIn, type BeltError } from '../../errors.ts';
import { uncoveredHosts, accountThumbprint, KeyRing } from '../../swarm/domains/key-ring.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import { type ProxyNode, PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import type { ProxyConfig } from '../../swarm-agent/protocol/proxy-calls.ts';
import type { ProxyContent } from '../../planning/domains/traefik.ts';
import { routedHosts, type ProxyRoute } from '../../planning/domains/routes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { proxyStateRecord, proxyRecord, certificatesRecord, dnsRecord } from '../../swarm/domains/records.ts';
import { compareNames } from '../../range/compare-names.ts';
import { fanOut } from '../../concurrency/fan-out.ts';
import { placeProxies } from './placement.ts';
import { jsonDigest, readRouteTable } from '../../swarm/domains/routes.ts';
import { traefikConfig } from '../../planning/domains/traefik.ts';
import { hostOf } from '../../net/addresses.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';

const CALL = { timeoutMs: 10_000 } as const;
/** The longest TTL of belt's records, and the time to update them. */
const RETIREMENT_MS = 11 * 60_000;

interface Rendered {
  readonly config: ProxyConfig;
  readonly thumbprint: string;
}

export function packProxyConfig(content: ProxyContent, readAt: number): ProxyConfig {
  const digest = jsonDigest([content.routes, traefikConfig(content, '')]);
  const file = gzipSync(traefikConfig(content, digest)).toString('base64');
  return { version: 1, readAt, digest, routesDigest: jsonDigest(content.routes), routes: [...content.routes], file };
}

async function render(
  swarm: Swarm,
  routes: readonly ProxyRoute[],
  readAt: number,
  signal: AbortSignal,
): Promise<Rendered> {
  const ring = await KeyRing.open(swarm);
  const [{ account, own }, entries] = await Promise.all([ring.keys(swarm, signal), certificatesRecord.read(swarm)]);

  const issued = new Map(entries.map((entry) => [entry.host, entry.issued]));
  const ordered = uncoveredHosts(routedHosts(routes), own).map((host) => ring.pairOf(issued.get(host)));
  const certificates = [own, ...ordered].filter((pair) => pair !== null);
  const thumbprint = accountThumbprint(account);
  return { config: packProxyConfig({ routes, certificates, thumbprint }, readAt), thumbprint };
}

/** Deletes the node's keys first, so that the label marks every node that may still have them. */
export async function releaseProxyNode(swarm: Swarm, { name }: Pick<NodeRow, 'name'>): Promise<void> {
  await swarm.node(name, 'node.proxy-configure', { config: null }, CALL);
  await swarm.cluster('nodes.label', { node: name, unset: [PROXY_LABEL] });
}

/**
 * Returns the failures on nodes that are up, or null if the proxy is not enabled. `isQuick` reads the certificates
 * only if a node lacks a route.
 */
export async function syncProxies(
  ws: WorkspaceView,
  swarm: Swarm,
  { isQuick = false } = {},
): Promise<BeltError[] | null> {
  const stored = await proxyRecord.read(swarm);
  if (!stored.value.isEnabled) return null;

  const now = stored.now ?? ws.ports.now();
  const [{ routes }, { nodes, chosen }, state, dns] = await Promise.all([
    readRouteTable(swarm),
    placeProxies(swarm, stored.value),
    proxyStateRecord.value(swarm),
    dnsRecord.value(swarm),
  ]);
  let rendered: Promise<Rendered> | undefined;

  const serves = async ({ name, labels, availability }: NodeRow): Promise<boolean> => {
    const status = await swarm.node(name, 'node.proxy-status', {}, CALL);
    if (!isQuick || status.routesDigest !== jsonDigest(routes)) {
      rendered ??= render(swarm, routes, now, ws.signal);
      const { config } = await rendered;
      if (status.digest !== config.digest) await swarm.node(name, 'node.proxy-configure', { config }, CALL);
    }
    if (labels[PROXY_LABEL] !== 'true')
      await swarm.cluster('nodes.label', { node: name, set: { [PROXY_LABEL]: 'true' } });
    return status.loaded !== null && availability !== 'drain';
  };

  const failures: BeltError[] = [];
  const update = async (node: NodeRow): Promise<ProxyNode[]> => {
    const { name, id } = node;
    const retiredAt = chosen.includes(node) ? null : (state.nodes.find((one) => one.id === id)?.retiredAt ?? now);
    const described = { name, id, address: hostOf(node.address), isServing: false, retiredAt };
    if (isAgentDown(node)) return [described];

    try {
      if (retiredAt === null || now - retiredAt < RETIREMENT_MS)
        return [{ ...described, isServing: await serves(node) }];
      await releaseProxyNode(swarm, node);
      return [];
    } catch (error) {
      failures.push(failureIn(error));
      return [described];
    }
  };

  const proxies: ProxyNode[] = [];
  const involved = nodes.filter((node) => chosen.includes(node) || PROXY_LABEL in node.labels);
  for await (const proxy of fanOut(involved, 32, update)) proxies.push(proxy);
  proxies.sort((a, b) => compareNames(a.name, b.name));

  const thumbprint = (await rendered)?.thumbprint;
  await proxyStateRecord.merge(
    swarm,
    ({ zone: _former, ...latest }) => ({
      ...latest,
      thumbprint: thumbprint ?? latest.thumbprint,
      nodes: proxies,
      ...(dns.entry && { zone: dns.entry.zone }),
    }),
    ws.signal,
  );
  return failures;
}
