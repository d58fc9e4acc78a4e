/** The proxy in `plan`, `apply` and a restore. */
import { isDeepStrictEqual } from 'node:util';
import type { ApplyInput } from '../declaration/resource-kind.ts';
import { KeyRing } from '../../swarm/domains/key-ring.ts';
import type { KindInput } from '../declaration/resource-kind.ts';
import type { KindPlan } from '../declaration/resource-kind.ts';
import type { LoadedProxySettings } from '../domains/proxy-settings.ts';
import { proxyStateRecord, proxyRecord, dnsRecord, NO_PROXY } from '../../swarm/domains/records.ts';
import { PROXY } from '../../planning/domains/label.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { withoutOlderCertificate, loadProxySettings, changedProxyKeys } from '../domains/proxy-settings.ts';
import { clusterExists } from '../../state/cluster.ts';
import { describeDomainProblem } from '../domains/problems.ts';
import { withSwarm, hasSwarm } from '../../workspace/swarm-session.ts';
import { isInZone } from '../../planning/domains/settings.ts';
import { lookUpNames } from '../../swarm/domains/resolve.ts';
import { proxyVariables } from '../domains/plan-proxy.ts';
import { targetsOf, readRouteTable } from '../../swarm/domains/routes.ts';
import { selectedNodes, recordBalancers } from '../domains/placement.ts';
import { routedHosts } from '../../planning/domains/routes.ts';
import { syncProxies } from '../domains/sync-proxies.ts';
import { checkDomains } from '../domains/check-domains.ts';
import type { Conflict } from '../declaration/declared.ts';
import type { Declared } from '../declaration/declared.ts';
import { explainUnreachable } from './explain-unreachable.ts';
import { closedProxyPorts } from './proxy-ports.ts';

/** Each explanation takes several requests, and a restore asks every second. */
const EXPLAINED_MAX = 3;

async function declaredSettings(
  { ws, sections, folder }: KindInput,
  swarm: Swarm,
): Promise<LoadedProxySettings | null> {
  if (sections.proxy === undefined) return null;
  return withoutOlderCertificate(
    ws,
    swarm,
    loadProxySettings(ws, sections.proxy, folder, await proxyRecord.value(swarm)),
  );
}

async function pendingChanges(input: KindInput, swarm: Swarm): Promise<string[]> {
  const stored = await proxyRecord.value(swarm);
  const settings = await declaredSettings(input, swarm);
  const keys = settings === null ? [] : await changedProxyKeys(swarm, settings);

  const variables = proxyVariables(
    { ...stored, settings: settings?.settings ?? stored.settings },
    Object.values(input.sections.load_balancers ?? {}),
  );
  const restarts = stored.isEnabled && !isDeepStrictEqual(variables, stored.deployed);
  return [
    ...keys.map((key) => `${settings?.settings[key] === undefined ? 'remove' : 'set'} ${key}`),
    ...(restarts ? ['restart, which interrupts each node for a few seconds'] : []),
  ];
}

/** A file whose `open` lacks the proxy's ports would take every site down. */
export async function closesProxyPorts({ ws, config, sections }: Declared): Promise<Conflict[]> {
  const isBalanced = Object.values(sections.load_balancers ?? {}).some(({ ports }) => ports.includes(443));
  if (isBalanced || !config.some(({ block, key }) => block === null && key === 'open')) return [];
  if (!clusterExists(ws.home, ws.clusterName) || !(await hasSwarm(ws))) return [];
  if (!(await withSwarm(ws, ws.cluster(), (swarm) => proxyRecord.value(swarm))).isEnabled) return [];

  const closed = await closedProxyPorts(ws);
  return closed.length === 0 ? [] : [['open', `must include ${closed.join(' and ')}, which the proxy requires`]];
}

export async function planProxySection(input: KindInput): Promise<KindPlan> {
  const { ws, sections, groups, folder } = input;
  const entry = sections.proxy ?? {};
  if (entry.nodes !== undefined) selectedNodes(entry.nodes, groups);

  const exists = clusterExists(ws.home, ws.clusterName) && (await hasSwarm(ws));
  const changes = exists
    ? await withSwarm(ws, ws.cluster(), (swarm) => pendingChanges(input, swarm))
    : Object.keys(loadProxySettings(ws, entry, folder, NO_PROXY).settings).map((key) => `set ${key}`);
  if (changes.length === 0) return { changes: [] };
  return { changes: [{ kind: 'proxy', name: PROXY, change: 'update', summary: `Proxy: ${changes.join(', ')}` }] };
}

export async function applyProxySection(input: ApplyInput, swarm: Swarm): Promise<void> {
  const { ws, changes } = input;
  const { isEnabled } = await proxyRecord.value(swarm);
  if (!changes.own && !(isEnabled && changes.any)) return;

  ws.choice.link?.reads.end();
  // The session of `apply` has not met the machines that it has created.
  await withSwarm(ws, ws.cluster(), async (current) => {
    const { applyProxySettings } = await import('./manage-proxy.ts');
    await applyProxySettings(ws, current, changes.own ? await declaredSettings(input, current) : null);
  });
}

const readTargets = async (swarm: Swarm): Promise<readonly string[]> =>
  targetsOf(await proxyRecord.value(swarm), await proxyStateRecord.value(swarm));

export async function followNodes(ws: Workspace, swarm: Swarm): Promise<void> {
  const before = await readTargets(swarm);
  await recordBalancers(ws, swarm);
  const warnings = ((await syncProxies(ws, swarm, { isQuick: true })) ?? []).map(({ message }) => message);

  const after = await readTargets(swarm);
  if (before.some((target) => !after.includes(target))) warnings.push(...(await adviseOnDns(swarm)));
  for (const warning of warnings) ws.tell('left_behind', warning);
}

export async function resumeProxies(ws: Workspace, swarm: Swarm): Promise<string[]> {
  const { isEnabled, settings } = await proxyRecord.value(swarm);
  if (!isEnabled) return [];

  await recordBalancers(ws, swarm);
  const warnings = ((await syncProxies(ws, swarm)) ?? []).map(({ message }) => message);
  const { own } = await (await KeyRing.open(swarm)).keys(swarm, ws.signal);
  if (settings?.certificate !== undefined && own === null)
    warnings.push('The key of your own certificate was not restored. Set it again with belt proxy config.');
  return [...warnings, ...(await adviseOnDns(swarm))];
}

/** The warning about the DNS records that belt does not manage, and that point elsewhere. */
async function adviseOnDns(swarm: Swarm): Promise<string[]> {
  const state = await proxyStateRecord.value(swarm);
  const proxy = await proxyRecord.value(swarm);
  const zone = (await dnsRecord.value(swarm)).entry?.zone;
  const manual = routedHosts((await readRouteTable(swarm)).routes).filter(
    (host) => zone === undefined || !isInZone(host, zone),
  );
  const stale = [...(await lookUpNames(manual, proxy, state))].flatMap(([host, { reach }]) =>
    reach === 'ours' || reach === 'rejected' ? [] : host,
  );
  return stale.length === 0
    ? []
    : [`Point the DNS records of ${stale.join(', ')} at ${targetsOf(proxy, state).join(', ')}.`];
}

/** A name that the user has yet to repoint does not hold up the restore. */
export async function unservedDomains(ws: Workspace, swarm: Swarm): Promise<string[]> {
  if (!(await proxyRecord.value(swarm)).isEnabled) return [];

  const domains = await checkDomains(ws, swarm, (await readRouteTable(swarm)).routes);
  const problems = domains.filter(({ status }) => status === 'unrouted').map(describeDomainProblem);
  for (const [at, domain] of domains.filter(({ status }) => status === 'unreachable').entries())
    problems.push(at < EXPLAINED_MAX ? await explainUnreachable(swarm, domain) : describeDomainProblem(domain));
  return problems;
}
