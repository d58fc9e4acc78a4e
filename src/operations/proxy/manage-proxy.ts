/** `belt proxy config`, `enable`, `update` and `disable`. */
import { cmd, BeltError } from '../../errors.ts';
import { PROXY, DOMAIN_LABEL } from '../../planning/domains/label.ts';
import { GroupState } from '../declaration/group-state.ts';
import type { LoadedProxySettings } from '../domains/proxy-settings.ts';
import { proxyStateRecord, proxyRecord, domainsRecord, NO_PROXY, NO_DOMAINS } from '../../swarm/domains/records.ts';
import { PROXY_LABEL } from '../../planning/domains/proxy-nodes.ts';
import { ProxyEntry } from '../../planning/domains/settings.ts';
import type { NodeRow } from '../../schemas/shapes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { planInstallation, installProxy } from './install-proxy.ts';
import { storeProxySettings, loadProxySettings, warnOfChain } from '../domains/proxy-settings.ts';
import { parseSection } from '../../config/sections.ts';
import { pick } from '../../planning/stacks/compose.ts';
import { targetsOf, readRouteTable } from '../../swarm/domains/routes.ts';
import { releaseProxyNode } from '../domains/sync-proxies.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { removeStack } from '../stacks/manage-stacks.ts';
import { selectedNodes } from '../domains/placement.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { requireEngines } from '../engines/require-engines.ts';

/** Stores the settings, and updates the proxy if it is installed. Requires the lease. */
export async function applyProxySettings(
  ws: Workspace,
  swarm: Swarm,
  settings: LoadedProxySettings | null,
): Promise<void> {
  if ((await proxyRecord.value(swarm)).isEnabled) {
    const installation = await planInstallation(ws, swarm, settings);
    await propose(ws, installation.steps);
    await installProxy(ws, swarm, installation);
  } else if (settings !== null) {
    await propose(ws, stepOn('update', [ws.clusterName], "store the proxy's settings"));
    await storeProxySettings(ws, swarm, settings);
  }
}

/** Changes the given settings, and returns all. An empty value restores the default. Throws `usage` and `config`. */
export function configureProxy(whole: Workspace, changes: ProxyEntry): Promise<ProxyEntry> {
  const given = Object.fromEntries(Object.entries(changes).filter(([, value]) => value !== undefined));
  if (Object.keys(given).length === 0)
    return withSwarm(whole, whole.cluster(), async (swarm) => (await proxyRecord.value(swarm)).settings ?? {});

  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const stored = await proxyRecord.value(swarm);
    const merged = Object.entries({ ...stored.settings, ...given }).filter(([, value]) => String(value) !== '');
    const settings = parseSection('proxy', ProxyEntry, Object.fromEntries(merged));
    if (settings.nodes !== undefined) selectedNodes(settings.nodes, (await GroupState.read(swarm)).current.groups);

    // Only files that this command names are read, because the stored paths may be another folder's.
    const hasPair = 'certificate' in given || 'key' in given;
    const hasCa = 'acme_ca' in given;
    const files = { ...(hasPair && pick(settings, ['certificate', 'key'])), ...(hasCa && pick(settings, ['acme_ca'])) };
    const { own, acmeCa, keyFile } = loadProxySettings(ws, files, ws.ports.cwd, NO_PROXY);
    if (ws.choice.dryRun) warnOfChain(ws, { settings, own });

    await applyProxySettings(ws, swarm, {
      settings,
      keyFile,
      own: hasPair ? own : undefined,
      acmeCa: hasCa ? acmeCa : undefined,
    });
    return settings;
  });
}

/** Installs or repairs the proxy. Returns its nodes, and the addresses that names should point at. */
export function enableProxy(whole: Workspace): Promise<{ nodes: readonly string[]; addresses: readonly string[] }> {
  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const installation = await planInstallation(ws, swarm, null);
    await propose(ws, installation.steps);
    await installProxy(ws, swarm, installation);
    return {
      nodes: installation.nodes,
      addresses: targetsOf(await proxyRecord.value(swarm), await proxyStateRecord.value(swarm)),
    };
  });
}

export interface ProxyUpdate {
  /** The image before and afterwards. */
  readonly previous: string | null;
  readonly image: string | null;
  /** New settings restart the proxy even if its image stays. */
  readonly restarted: boolean;
}

/** Throws `refused` without a proxy, and `failed` after a rollback. */
export function updateProxy(whole: Workspace): Promise<ProxyUpdate> {
  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    if (!(await proxyRecord.value(swarm)).isEnabled)
      throw new BeltError('refused', 'The proxy is not installed', { hint: cmd`belt proxy enable` });

    const runningImage = async (): Promise<string | null> =>
      (await readLiveServices(swarm, PROXY))[0]?.Spec.TaskTemplate.ContainerSpec.Image ?? null;
    const previous = await runningImage();
    const installation = await planInstallation(ws, swarm, null, { isUpdate: true });
    const why = `update the proxy to the newest ${installation.variables['PROXY_IMAGE']}, one node at a time`;
    await propose(ws, stepOn('update', installation.nodes, why));

    const { changes } = await installProxy(ws, swarm, installation);
    return { previous, image: await runningImage(), restarted: changes.some(({ restarts }) => restarts) };
  });
}

/** Removes the proxy, and keeps its settings and certificates. Throws `refused` while a service has a domain. */
export function disableProxy(whole: Workspace): Promise<void> {
  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const services = new Set((await readRouteTable(swarm)).routes.map(({ service }) => service));
    if (services.size > 0)
      throw new BeltError('refused', `The proxy still serves ${[...services].join(', ')}`, {
        hint: { commands: [cmd`belt domain ls`], text: `Deploy them without ${DOMAIN_LABEL} first.` },
      });

    await removeStack(ws, PROXY);
    const nodes = await labelledNodes(swarm);
    await propose(
      ws,
      stepOn(
        'clear',
        nodes.map(({ name }) => name),
        "delete the proxy's routes and keys",
      ),
    );

    await forgetProxy(ws, swarm);
  });
}

const labelledNodes = async (swarm: Swarm): Promise<NodeRow[]> =>
  (await swarm.cluster('cluster.nodes', {})).nodes.filter(({ labels }) => PROXY_LABEL in labels);

/** Disables a proxy whose service is gone, and deletes its routes and keys from the nodes. */
export async function forgetProxy(ws: Workspace, swarm: Swarm): Promise<void> {
  await proxyRecord.update(swarm, (proxy) => ({ ...proxy, isEnabled: false, deployed: null }));
  await domainsRecord.merge(swarm, () => NO_DOMAINS, ws.signal);
  await proxyStateRecord.merge(swarm, (state) => ({ ...state, nodes: [], balancers: [] }), ws.signal);
  for (const node of await labelledNodes(swarm)) await releaseProxyNode(swarm, node);
}
