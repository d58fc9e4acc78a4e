/**
 * Passes ports 80 and 443 between a stack's services and the proxy within one release, and back if it fails. Each
 * decision rests on the live services and the stored release, so a rerun continues an interrupted handover.
 */
import { pollUntil } from '../../concurrency/poll.ts';
import { failureIn } from '../../errors.ts';
import { PROXY } from '../../planning/domains/label.ts';
import { withoutProxyPorts } from '../../planning/stacks/proxy-ports.ts';
import type { LiveService, LiveSpec } from '../../planning/stacks/live.ts';
import { proxyRecord, proxyStateRecord } from '../../swarm/domains/records.ts';
import { readRouteTable } from '../../swarm/domains/routes.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import { pruneReleases } from '../../swarm/stacks/objects.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { longestStopMs } from '../../planning/stacks/required-waits.ts';
import { readReleases } from '../../swarm/stacks/releases.ts';
import type { ReleaseInput } from '../declaration/release-kind.ts';
import { findPortHolders } from '../domains/plan-proxy.ts';
import { type ProxyInstallation, planInstallation, startProxy } from './install-proxy.ts';
import { forgetProxy } from './manage-proxy.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';

const RELEASE_MS = 120_000;
const START_MS = 600_000;

/** Docker listens on a port until the last task that published it has stopped. Gives up silently after `forMs`. */
async function awaitFreePorts(
  { ws, swarm }: Pick<ReleaseInput, 'ws' | 'swarm'>,
  nodes: readonly string[],
  forMs: number,
): Promise<void> {
  const areFree = async (): Promise<boolean> => (await findPortHolders(ws, swarm, nodes)).length === 0;
  await ws.during('stop', 'freeing ports 80 and 443', null, () =>
    pollUntil(areFree, Boolean, { forMs, everyMs: 1_000 }, ws.signal),
  );
}

/** Throws if the proxy does not start, early enough for a rollback. */
export async function passPortsToProxy(
  input: ReleaseInput,
  holders: readonly LiveService[],
  installation: ProxyInstallation,
): Promise<void> {
  const { ws, swarm, deadline } = input;
  for (const { ID } of holders) await updateService(swarm, ID, (spec) => withoutProxyPorts(spec as LiveSpec));

  await deadline.excluding(async () => {
    const releaseMs = RELEASE_MS + longestStopMs(holders);
    await awaitFreePorts(input, installation.active, deadline.allowance(releaseMs, deadline.verdictBy));
    await startProxy(ws, swarm, installation, { timeoutMs: deadline.allowance(START_MS, deadline.verdictBy) });
  });
}

/** Returns the nodes that it ran on. */
async function removeProxyService(swarm: Swarm): Promise<string[]> {
  await proxyRecord.update(swarm, (proxy) => ({ ...proxy, deployed: null }));

  const [[service], { nodes }] = await Promise.all([readLiveServices(swarm, PROXY), proxyStateRecord.value(swarm)]);
  if (service === undefined) return [];
  await swarm.engine({ method: 'DELETE', path: `/services/${service.ID}` });
  return nodes.map(({ name }) => name);
}

async function disableRemoved(ws: Workspace, swarm: Swarm): Promise<void> {
  await pruneReleases(swarm, PROXY, await readReleases(swarm, PROXY), true);
  await forgetProxy(ws, swarm);
}

/** Removes the proxy that a failed takeover has started on the project's node, unless another stack uses it by now. */
export async function returnPortsToProject(ws: Workspace, swarm: Swarm, node: string): Promise<void> {
  const [{ nodes }, { routes }] = await Promise.all([proxyStateRecord.value(swarm), readRouteTable(swarm)]);
  const runsElsewhere = nodes.length > 0 && !nodes.some(({ name }) => name === node);
  if (runsElsewhere || routes.length > 0) return;

  if ((await removeProxyService(swarm)).length > 0) await awaitFreePorts({ ws, swarm }, [node], RELEASE_MS);
  await disableRemoved(ws, swarm);
}

/** Removes the proxy's service. The proxy stays enabled until {@link settleProxy}. */
export async function takePortsFromProxy(input: ReleaseInput): Promise<void> {
  const { swarm, deadline } = input;
  const names = await removeProxyService(swarm);
  if (names.length === 0) return;

  // The site is down now, so a slow node must not use up the time for returning the ports.
  const halfway = (performance.now() + deadline.endBy) / 2;
  await deadline.excluding(() => awaitFreePorts(input, names, deadline.allowance(RELEASE_MS, halfway)));
}

/** Starts a removed proxy again if a service still has a domain, and otherwise disables it. Only warns of a failure. */
export async function settleProxy({ ws, swarm, deadline }: ReleaseInput): Promise<void> {
  if (ws.signal.aborted) return;
  try {
    if ((await readRouteTable(swarm)).routes.length > 0) {
      await deadline.excluding(async () => startProxy(ws, swarm, await planInstallation(ws, swarm, null)));
      return;
    }

    await disableRemoved(ws, swarm);
  } catch (error) {
    const cause = failureIn(error).message;
    ws.tell('domain_problem', `The proxy is not running: ${cause}\nIf a service has a domain, run: belt proxy enable`);
  }
}
