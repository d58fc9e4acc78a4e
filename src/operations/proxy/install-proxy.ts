/** Installs or updates the proxy, which is an ordinary stack. */
import * as v from 'valibot';

import path from 'node:path';
import { cmd, BeltError } from '../../errors.ts';
import { LETS_ENCRYPT } from '../../planning/domains/settings.ts';
import type { LoadedProxySettings } from '../domains/proxy-settings.ts';
import { PROXY_SERVICE, PROXY } from '../../planning/domains/label.ts';
import type { PortHolders, ProxyPlan } from '../domains/plan-proxy.ts';
import type { Step } from '../../planning/steps/step.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { deployBuiltIn } from '../stacks/deploy-stack.ts';
import { pullBuiltIn } from '../stacks/pull-images.ts';
import type { ComposeRequest } from '../stacks/run-compose.ts';
import type { Deployment } from '../stacks/run-release.ts';
import { ensureController } from '../controller/ensure-controller.ts';
import { filtered } from '../../planning/docker/objects.ts';
import { needsOverlayMtu } from '../../planning/network/plan.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import { planProxy } from '../domains/plan-proxy.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { proxyStateRecord, proxyRecord } from '../../swarm/domains/records.ts';
import { readInstallation } from '../../swarm/controller/record.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import { recordBalancers } from '../domains/placement.ts';
import { stepOn } from '../../workspace/propose.ts';
import { unappliedProxySettings, storeProxySettings } from '../domains/proxy-settings.ts';
import { syncProxies } from '../domains/sync-proxies.ts';
import { templateFolder } from '../../files/template.ts';
import { updateController } from '../controller/install-controller.ts';
import { withRoomForMesh } from '../stacks/network-mtu.ts';
import { openProxyPorts, closedProxyPorts } from './proxy-ports.ts';

export interface ProxyInstallation extends ProxyPlan {
  /** Settings that the cluster does not have yet. */
  readonly settings: LoadedProxySettings | null;
  /** The ports that the cloud's firewall blocks. */
  readonly closed: readonly string[];
  readonly steps: readonly Step[];
  /** Follow the image's tag, and adopt this release's settings. */
  readonly isUpdate: boolean;
}

const DOMAIN_PURPOSE = 'update routes and request certificates';

/** Throws `refused` and `config`. */
export async function planInstallation(
  ws: Workspace,
  swarm: Swarm,
  given: LoadedProxySettings | null,
  { isUpdate = false, ...holders }: PortHolders & { readonly isUpdate?: boolean } = {},
): Promise<ProxyInstallation> {
  const stored = await proxyRecord.value(swarm);
  const settings = given ?? (await unappliedProxySettings(ws, stored));
  const wanted = {
    ...stored,
    settings: settings?.settings ?? stored.settings,
    deployed: isUpdate ? null : stored.deployed,
  };
  const plan = await planProxy(ws, swarm, wanted, holders);
  const closed = await closedProxyPorts(ws);

  const managers = (await readInstallation(swarm)) === null ? (await swarm.survey()).reachable : [];
  const server = new URL((settings ?? stored).settings?.acme_server ?? LETS_ENCRYPT).host;
  const steps = [
    ...stepOn('setup', managers, `install the controller to ${DOMAIN_PURPOSE}`),
    ...stepOn('setup', closed.length > 0 ? [ws.clusterName] : [], `open port ${closed.join(' and ')} in the firewall`),
    ...stepOn('setup', plan.nodes, `run the proxy on ports 80 and 443, with certificates from ${server}`),
  ];
  return { ...plan, settings, closed, steps, isUpdate };
}

/** The network is outside the proxy's stack, so that it outlives the proxy and an operator can create a larger one. */
async function ensureProxyNetwork(ws: Workspace, swarm: Swarm): Promise<void> {
  const networks = await readList(swarm, filtered('/networks', { name: [PROXY] }), v.object({ Name: v.string() }));
  if (networks.some(({ Name }) => Name === PROXY)) return;

  const { plan } = await planCluster(ws, ws.cluster().state);
  const Options = needsOverlayMtu(plan) ? { 'com.docker.network.driver.mtu': String(plan.mtu.overlay) } : {};
  await swarm.engine({
    method: 'POST',
    path: '/networks/create',
    body: await withRoomForMesh(swarm, { Name: PROXY, Driver: 'overlay', Options, CheckDuplicate: true }),
  });
}

/** Requires the lease. The question about the controller precedes every change. Safe to rerun. */
export async function installProxy(ws: Workspace, swarm: Swarm, installation: ProxyInstallation): Promise<Deployment> {
  await prepareProxy(ws, swarm, installation);
  return startProxy(ws, swarm, installation);
}

/** The part of the installation that works while a service still has the ports. */
export async function prepareProxy(
  ws: Workspace,
  swarm: Swarm,
  { settings, closed, isUpdate }: ProxyInstallation,
): Promise<void> {
  const isFirst = (await proxyRecord.value(swarm)).deployed === null;
  // A controller of an earlier release lacks the duties, or the routes that this release's settings require.
  if (isFirst || isUpdate) await updateController(ws);
  await ensureController(ws, { purpose: DOMAIN_PURPOSE });

  if (settings !== null) await storeProxySettings(ws, swarm, settings);
  await openProxyPorts(ws, closed, { isFirst });
  await ensureProxyNetwork(ws, swarm);
}

const proxyProject = (): ComposeRequest => ({
  name: PROXY,
  files: [path.join(templateFolder(), 'proxy', 'compose.yaml')],
  envFiles: [],
  profiles: [],
});

function withVariables(ws: Workspace, variables: ProxyPlan['variables']): Workspace {
  const inherited = Object.entries(ws.ports.env).filter(([name]) => !/^(TRAEFIK|COMPOSE)_/.test(name));
  const env = { ...Object.fromEntries(inherited), ...variables };
  return ws.with({}, { env });
}

export const pullProxy = (ws: Workspace, swarm: Swarm, { variables, active }: ProxyPlan): Promise<void> =>
  pullBuiltIn(withVariables(ws, variables), swarm, proxyProject(), active);

/** Deploys the proxy's stack, and waits until it has loaded the routes. */
export async function startProxy(
  ws: Workspace,
  swarm: Swarm,
  { variables, isUpdate }: ProxyInstallation,
  { timeoutMs }: { readonly timeoutMs?: number } = {},
): Promise<Deployment> {
  await recordBalancers(ws, swarm);
  await proxyRecord.update(swarm, (proxy) => ({ ...proxy, isEnabled: true }));
  const [failure] = (await syncProxies(ws, swarm)) ?? [];
  if (failure !== undefined) throw failure;

  const deployment = await deployBuiltIn(withVariables(ws, variables), proxyProject(), { pull: isUpdate, timeoutMs });
  await awaitServing(ws, swarm);
  await proxyRecord.update(swarm, (proxy, now) => ({
    ...proxy,
    deployed: variables,
    ...((proxy.deployed === null || isUpdate) && { updatedAt: now }),
  }));
  return deployment;
}

async function awaitServing(ws: Workspace, swarm: Swarm): Promise<void> {
  const serves = async (): Promise<boolean> => {
    await syncProxies(ws, swarm, { isQuick: true });
    return (await proxyStateRecord.value(swarm)).nodes.some(
      ({ isServing, retiredAt }) => isServing && retiredAt === null,
    );
  };
  if (await pollUntil(serves, Boolean, { forMs: 60_000, everyMs: 500 }, ws.signal)) return;

  throw new BeltError(
    'failed',
    'The proxy runs, but has not loaded its routes. It requires an image of Traefik 3 that runs as root.',
    {
      hint: cmd`belt service logs ${PROXY_SERVICE}`,
    },
  );
}
