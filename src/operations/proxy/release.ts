/** What a release does for domains: it refuses clashes, installs the proxy, and waits until its URLs answer. */
import type { ProxyInstallation } from './install-proxy.ts';
import { failureIn, cmd, BeltError } from '../../errors.ts';
import { domainsIn, ROUTES_MAX, PROXY_PORTS, PROXY, DOMAIN_LABEL, siteOf } from '../../planning/domains/label.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import type { DomainHealth } from '../../planning/domains/health.ts';
import { type LiveService, type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import { proxyRecord } from '../../swarm/domains/records.ts';
import type { KindRelease, ReleaseInput } from '../declaration/release-kind.ts';
import { movingDomains, urlExposure, withHeldDomains, withoutDomains } from '../../planning/stacks/handover.ts';
import { LiveNetwork } from '../../planning/stacks/immutable.ts';
import { isRouted, routingGap } from '../../planning/stacks/routed.ts';
import { updateService } from '../../swarm/services/service-update.ts';
import type { StackFile, StackService } from '../../planning/stacks/compose.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { describeDomainProblem } from '../domains/problems.ts';
import { newClashes, hasClaims } from '../../planning/domains/claims.ts';
import { isPin } from '../../planning/volumes/pin-label.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { readInstallation } from '../../swarm/controller/record.ts';
import { readList, readLiveServices } from '../../swarm/stacks/read-stack.ts';
import { hasProxyPorts, withHeldPorts } from '../../planning/stacks/proxy-ports.ts';
import { readRouteTable } from '../../swarm/domains/routes.ts';
import { stepOn } from '../../workspace/propose.ts';
import { routedHosts } from '../../planning/domains/routes.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Takeover } from '../../planning/servers/takeover.ts';

/** A server without a health check may take this long to listen. */
const ANSWER_MS = 90_000;
const CERTIFICATE_MS = 60_000;

const checks = () => import('../domains/check-domains.ts');
const installer = () => import('./install-proxy.ts');
const outages = () => import('./outages.ts');
const portHandover = () => import('./port-handover.ts');

const hasDomains = ({ services }: StackFile): boolean =>
  Object.values(services).some(({ deploy }) => DOMAIN_LABEL in deploy.labels);

async function refuseClashes(ws: Workspace, swarm: Swarm, wanted: readonly LiveSpec[]): Promise<void> {
  if (wanted.length === 0) return;
  if (ws.choice.grant !== undefined) return refuseForToken(swarm, wanted);

  const live = (await readLiveServices(swarm, null)).map(({ Spec }) => Spec);
  const reasons = newClashes(wanted, live).map(
    ({ service, what, owner }) => `Service ${service} cannot have the ${what}, which belongs to stack ${owner}.`,
  );

  const replaced = new Set(wanted.map(({ Name }) => Name));
  const after = [...live.filter(({ Name }) => !replaced.has(Name)), ...wanted];
  if (after.flatMap(({ Labels }) => domainsIn(Labels)).length > ROUTES_MAX)
    reasons.push(`A cluster can have at most ${ROUTES_MAX} routes.`);
  if (reasons.length > 0)
    throw new BeltError('refused', `${reasons.slice(0, 20).join('\n')} No service was changed.`, {
      hint: { commands: [cmd`belt domain ls`], text: 'Use another name, or remove it from the other stack first.' },
    });
}

async function refuseForToken(swarm: Swarm, wanted: readonly LiveSpec[]): Promise<void> {
  const { leader, reachable } = await swarm.survey();
  const denials: string[] = [];
  for (const { Name, Labels } of wanted) {
    const answer = await swarm.node(leader ?? reachable[0] ?? '', 'node.route-denials', { Name, Labels });
    denials.push(...answer.denials.map((denial) => `${Name}: ${denial}`));
  }

  if (denials.length > 0)
    throw new BeltError(
      'forbidden',
      `The deploy token does not allow this: ${denials.join('; ')}. No service was changed.`,
      {
        hint: cmd`belt stack token --help`,
      },
    );
}

const proxyPortsOf = ({ ports }: StackService): StackService['ports'] =>
  ports.filter(({ published = 0, protocol }) => protocol === 'tcp' && PROXY_PORTS.includes(published));

/** A port that the proxy cannot share. The routing mesh takes it on every node, and every site's requests with it. */
function contestedPort({ services }: StackFile): { readonly name: string; readonly port: number | undefined } | null {
  for (const [name, service] of Object.entries(services)) {
    const isPlaced = service.deploy.placement?.constraints?.some((one) => !isPin(one));
    const port = proxyPortsOf(service).find(({ mode }) => !(mode === 'host' && isPlaced));
    if (port !== undefined) return { name, port: port.published };
  }
  return null;
}

/** Whether the release trades the cluster's last domains for the proxy's ports. Throws `refused` for any other claim. */
async function replacesProxy({ ws, swarm, stack, file, removed }: ReleaseInput): Promise<boolean> {
  const contested = contestedPort(file);
  if (contested === null) return false;

  const message = `Service ${contested.name} publishes port ${contested.port}, which the proxy requires. No service was changed.`;
  const hint = `Remove the port. A service with ${DOMAIN_LABEL} receives its requests from the proxy.`;
  if (hasDomains(file)) throw new BeltError('refused', message, { hint });

  const { isEnabled, deployed } = await proxyRecord.value(swarm);
  if (!isEnabled) return false;
  if (ws.choice.grant !== undefined) throw new BeltError('refused', message, { hint });

  const { routes } = await readRouteTable(swarm);
  if (routes.length === 0 && deployed !== null)
    throw new BeltError('refused', message, {
      hint: { commands: [cmd`belt proxy disable`], text: 'No service has a domain, so you can remove the proxy.' },
    });

  const own = [...Object.keys(file.services), ...removed].map((name) => `${stack}_${name}`);
  if (routes.some(({ service }) => !own.includes(service))) throw new BeltError('refused', message, { hint });
  return true;
}

/** The deployed services that the release takes ports 80 and 443 from. */
function yieldingServices({ file, live, removed }: ReleaseInput): LiveService[] {
  return live.filter(({ Spec }) => {
    const next = file.services[shortName(Spec)];
    const yields = next === undefined ? removed.includes(shortName(Spec)) : proxyPortsOf(next).length === 0;
    return yields && hasProxyPorts(Spec);
  });
}

/** Whether a rollback to `earlier` requires the proxy's ports, and leaves no domain in the cluster. */
async function undoReplacesProxy({ ws, swarm, stack }: ReleaseInput, earlier: readonly LiveSpec[]): Promise<boolean> {
  if (ws.choice.grant !== undefined || !earlier.some(hasProxyPorts) || earlier.some(isRouted)) return false;
  if (!(await proxyRecord.value(swarm)).isEnabled) return false;
  return (await readRouteTable(swarm)).routes.every((route) => route.stack === stack);
}

const hasProxyPort = (takeover: Takeover | null): boolean =>
  PROXY_PORTS.some((port) => takeover?.ports.includes(`${port}/tcp`));

export async function yieldProxyPorts(ws: Workspace, swarm: Swarm, takeover: Takeover): Promise<void> {
  if (hasProxyPort(takeover)) await (await portHandover()).returnPortsToProject(ws, swarm, takeover.node);
}

/** Returns the installation of the proxy, if the release requires one. Throws `refused` and `forbidden`. */
async function planProxyFor(input: ReleaseInput): Promise<ProxyInstallation | null> {
  const { ws, swarm, file, wanted } = input;
  await refuseClashes(ws, swarm, [...wanted.values()].filter(hasClaims));
  if (!hasDomains(file)) return null;

  const yielding = yieldingServices(input).map(({ Spec }) => Spec.Name);
  const { deployed } = await proxyRecord.value(swarm);
  if (ws.choice.grant !== undefined) {
    if (deployed !== null) return null;
    throw new BeltError('forbidden', `${DOMAIN_LABEL} requires the proxy, which a deploy token cannot install`, {
      hint: {
        commands: [yielding.length > 0 ? cmd`belt deploy ${input.stack}` : cmd`belt proxy enable`],
        text: 'Run this once as an operator.',
      },
    });
  }

  const [services, controller] = await Promise.all([readLiveServices(swarm, PROXY), readInstallation(swarm)]);
  if (deployed !== null && services.length > 0 && controller !== null) return null;
  return (await installer()).planInstallation(ws, swarm, null, { yielding, project: input.takeover?.stack });
}

/** Saves the wait for the controller, which does this for a token, and repeats it after a failure. */
async function publishRoutes(ws: Workspace, swarm: Swarm): Promise<void> {
  if (ws.choice.grant !== undefined || ws.signal.aborted) return;
  const { syncProxies } = await import('../domains/sync-proxies.ts');
  await syncProxies(ws, swarm, { isQuick: true }).catch(failureIn);
}

async function pollDomains(
  ws: Workspace,
  swarm: Swarm,
  stack: string,
  { title, forMs, isPending }: { title: string; forMs: number; isPending: (domain: DomainHealth) => boolean },
): Promise<DomainHealth[]> {
  const { checkDomains, visibleRoutes } = await checks();
  return ws.during('check', title, null, (report) => {
    const look = async (): Promise<DomainHealth[]> => {
      await publishRoutes(ws, swarm);
      const routes = (await visibleRoutes(ws, swarm)).filter((route) => route.stack === stack);
      const domains = await checkDomains(ws, swarm, routes);
      report({ note: domains.filter(isPending).map(describeDomainProblem)[0] ?? '' });
      return domains;
    };
    return pollUntil(look, (domains) => !domains.some(isPending), { forMs, everyMs: 1_000 }, ws.signal);
  });
}

/** Waits until the proxy reaches the routed services. */
async function awaitRoutes({ ws, swarm, stack, file, deadline }: ReleaseInput): Promise<DomainHealth[]> {
  if (!hasDomains(file)) return [];

  const stays = ({ service }: DomainHealth): boolean => Object.hasOwn(file.services, service.slice(stack.length + 1));
  const domains = await pollDomains(ws, swarm, stack, {
    title: 'waiting for routes',
    forMs: Math.min(ANSWER_MS, deadline.verdictBy - performance.now()),
    isPending: (domain) => stays(domain) && (domain.status === 'unrouted' || domain.status === 'unreachable'),
  });
  return domains.filter(stays);
}

/**
 * Waits, without the lease, for the records and certificates that the controller is about to get, and warns of what
 * remains. Throws `partly` if no proxy serves a route, which is no reason to roll the stack back.
 */
async function finishDomains(
  ws: Workspace,
  stack: string,
  found: readonly DomainHealth[],
  deadline: Deadline,
): Promise<readonly DomainHealth[]> {
  if (found.every(({ problem }) => problem === null)) return found;

  const domains = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const { awaitRecords } = await import('../dns/await-records.ts');
    const forMs = (): number => Math.min(CERTIFICATE_MS, deadline.verdictBy - performance.now());
    const missing = routedHosts(found.filter(({ status }) => status === 'no-dns'));
    const published = ws.choice.grant === undefined ? await awaitRecords(ws, swarm, missing, forMs()) : [];

    const isPending = ({ status, host, orderError }: DomainHealth): boolean =>
      (status === 'no-certificate' && orderError === null) || (status === 'no-dns' && published.includes(host));
    if (!found.some(isPending)) return found;

    return pollDomains(ws, swarm, stack, {
      title: 'waiting for certificates',
      forMs: forMs(),
      // A proxy reports no routes while it loads a new certificate.
      isPending: (domain) => isPending(domain) || domain.status === 'unrouted',
    });
  });

  const unrouted = domains.find(({ status }) => status === 'unrouted');
  if (unrouted !== undefined)
    throw new BeltError('partly', `Stack ${stack} is deployed, but no proxy serves ${unrouted.url}`, {
      hint: { commands: [cmd`belt stack ps ${PROXY}`, cmd`belt controller status`] },
    });
  for (const domain of domains) if (domain.problem !== null) ws.tell('domain_problem', describeDomainProblem(domain));
  return domains;
}

async function readBaseline(input: ReleaseInput): Promise<readonly string[]> {
  const { ws, wanted, removed, baseline, allowOutage } = input;
  if (allowOutage || ws.choice.dryRun) return [];
  if (baseline !== undefined) return baseline;
  return wanted.size + removed.length === 0 ? [] : (await outages()).findHealthyUrls(input);
}

/** Waits until the services that get a moving name, or `all` routed ones, listen on their ports. Throws `failed`. */
async function awaitListeners(input: ReleaseInput, { all }: { readonly all: boolean }): Promise<void> {
  const { ws, swarm, stack, file, live, deadline } = input;
  const { whyNotListening } = await import('./explain-unreachable.ts');
  const moving = live.flatMap(({ Spec }) => movingDomains(Spec, file)).map(siteOf);
  const backends = Object.entries(file.services).flatMap(([name, { deploy }]) =>
    domainsIn(deploy.labels)
      .filter((domain) => all || moving.includes(siteOf(domain)))
      .map((domain) => ({ url: `https://${siteOf(domain)}`, stack, service: `${stack}_${name}`, port: domain.port })),
  );

  const end = Math.min(performance.now() + ANSWER_MS, deadline.verdictBy);
  for (const backend of new Map(backends.map((one) => [`${one.service}:${one.port}`, one])).values()) {
    const looks = { forMs: end - performance.now(), everyMs: 1_000 };
    const cause = await ws.during('check', `waiting for port ${backend.port} of ${backend.service}`, null, () =>
      pollUntil(
        () => whyNotListening(swarm, backend),
        (why) => why === null,
        looks,
        ws.signal,
      ),
    );
    if (cause !== null) throw new BeltError('failed', cause);
  }
}

/** Takes the moving names from their former services. */
async function handOver({ ws, swarm, file }: ReleaseInput, services: readonly LiveService[]): Promise<void> {
  const proxy = (await readList(swarm, '/networks', LiveNetwork)).find(({ Name }) => Name === PROXY);
  for (const { ID, Spec } of services) {
    const moved = movingDomains(Spec, file);
    if (moved.length > 0)
      await updateService(swarm, ID, (spec) => withoutDomains(spec as LiveSpec, moved, proxy?.Id ?? null));
  }
  await publishRoutes(ws, swarm);
}

/** The part of a release that publishes the proxy's ports instead of its domains. */
function planProxyRemoval(input: ReleaseInput): KindRelease {
  const { live, file, removed } = input;
  return {
    steps: stepOn('suspend', [PROXY], 'remove the proxy, whose ports the stack takes over'),
    exposure: urlExposure(live, file, removed),
    vacate: async () => (await portHandover()).takePortsFromProxy(input),
    settle: async () => (await portHandover()).settleProxy(input),
  };
}

/** Throws `refused` and `forbidden`. */
export async function planDomainRelease(input: ReleaseInput): Promise<KindRelease | null> {
  const { ws, swarm, stack, file, live, wanted, restarting, removed, deadline } = input;
  if (stack === PROXY) return (await import('./guard-update.ts')).guardProxyUpdate(input);
  const isReplacement = await replacesProxy(input);
  const installation = await planProxyFor(input);
  if (isReplacement) return planProxyRemoval(input);
  if (!hasDomains(file) && !live.some(({ Spec }) => isRouted(Spec))) return null;

  const notes = new Map<string, string>();
  for (const { Spec } of live) {
    const name = shortName(Spec);
    const next = wanted.get(name);
    const gap =
      next &&
      routingGap(Spec, withHeldDomains(next, movingDomains(Spec, file)), { restarts: restarting.includes(name) });
    if (gap) notes.set(name, gap);
  }

  // These services keep their ports until the release is healthy, and only then does the proxy start.
  const holders = installation === null ? [] : yieldingServices(input);
  for (const { Spec } of holders) notes.set(shortName(Spec), 'is unreachable while the proxy takes over its port');
  const handingOver = live.filter((one) => holders.includes(one) || movingDomains(one.Spec, file).length > 0);

  const followsProject = installation !== null && hasProxyPort(input.takeover);
  const startsLate = holders.length > 0 || followsProject;
  const baseline = await readBaseline(input);
  let domains: DomainHealth[] = [];
  let isProxyRemoved = false;
  return {
    steps: installation?.steps ?? [],
    exposure: urlExposure(live, file, removed),
    notes,
    baseline,
    prepare: async () => {
      if (installation === null) return 'unchanged';
      const { prepareProxy, pullProxy, startProxy } = await installer();
      await prepareProxy(ws, swarm, installation);
      await (startsLate ? pullProxy : startProxy)(ws, swarm, installation);
      return 'unchanged';
    },
    interim: (spec) => {
      const deployed = live.find(({ Spec }) => Spec.Name === spec.Name);
      if (deployed === undefined) return spec;
      const held = withHeldDomains(spec, movingDomains(deployed.Spec, file));
      return holders.includes(deployed) ? withHeldPorts(held, deployed.Spec) : held;
    },
    handsOver: followsProject ? Object.keys(file.services) : handingOver.map(({ Spec }) => shortName(Spec)),
    handOver: async (services) => {
      if (!input.allowOutage) await awaitListeners(input, { all: startsLate });
      if (installation !== null && startsLate)
        await (await portHandover()).passPortsToProxy(input, holders, installation);
      await handOver(input, services);
    },
    verify: async () => {
      domains = await awaitRoutes(input);
      const unreachable = domains.filter(({ status }) => status === 'unreachable');
      if (unreachable.length === 0 || input.allowOutage) return [];

      const { explainUnreachable } = await import('./explain-unreachable.ts');
      const reasons: string[] = [];
      for (const domain of unreachable.slice(0, 20)) reasons.push(await explainUnreachable(swarm, domain));
      return reasons;
    },
    findOutages: async (when) => {
      const suspects = domains.filter(
        ({ url, status }) => baseline.includes(url) && (when === 'pruned' || status === 'error'),
      );
      if (suspects.length === 0) return [];

      const urls = suspects.map(({ url }) => url);
      const found = await (await outages()).findOutages(input, urls);
      // The result must not report an error that has passed.
      if (found.length === 0 && when === 'verified') domains = await awaitRoutes(input);
      return found;
    },
    beforeUndo: async (earlier) => {
      isProxyRemoved = await undoReplacesProxy(input, earlier);
      if (isProxyRemoved) await (await portHandover()).takePortsFromProxy(input);
    },
    settle: async () => (isProxyRemoved ? (await portHandover()).settleProxy(input) : publishRoutes(ws, swarm)),
    finish: async (unleased) => ({ domains: await finishDomains(unleased, stack, domains, deadline) }),
  };
}
