/** The controller's work for domains. A slow order or check must not delay a route, so each has its own loop. */
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { siteOf } from '../../planning/domains/label.ts';
import type { RouteTable } from '../../planning/domains/routes.ts';
import { checkAllDomains, checkDomains } from './check-domains.ts';
import { type DomainReport, proxyRecord, domainsRecord } from '../../swarm/domains/records.ts';
import { failureIn } from '../../errors.ts';
import { jsonDigest, readRouteTable } from '../../swarm/domains/routes.ts';
import { recordBalancers } from './placement.ts';
import { syncProxies } from './sync-proxies.ts';
import { renewSiteCertificates } from './renew-certificates.ts';

const CHECK_MS = 30_000;
/** With more certificates, reading them every few seconds would load the managers. */
const FEW_CERTIFICATES = 50;

export async function updateRoutes(ws: Workspace, swarm: Swarm, runSoon: () => void): Promise<string | null> {
  runSoon();
  const failures = (await syncProxies(ws, swarm, { isQuick: true })) ?? [];
  // A node that has just stopped, or that this controller has yet to learn of, is no failure of the duty.
  return failures.find(({ code }) => !['unreachable', 'timeout', 'unknown_machine'].includes(code))?.message ?? null;
}

export async function updateCertificates(ws: Workspace, swarm: Swarm, runSoon: () => void): Promise<null> {
  if ((await renewSiteCertificates(ws, swarm, await proxyRecord.value(swarm))) <= FEW_CERTIFICATES) runSoon();
  await syncProxies(ws, swarm);
  return null;
}

/** Between two full checks, only the routes with a problem are checked, so that a recovery shows at once. */
async function checkFailing(
  ws: Workspace,
  swarm: Swarm,
  { routes }: RouteTable,
  last: DomainReport,
): Promise<DomainReport | null> {
  const failing = new Set(last.domains.filter(({ problem }) => problem !== null).map(siteOf));
  if (failing.size === 0 || last.domains.length > FEW_CERTIFICATES) return null;

  // The probe follows redirects between the names of a service.
  const services = new Set(routes.filter((route) => failing.has(siteOf(route))).map(({ service }) => service));
  const checked = await checkDomains(
    ws,
    swarm,
    routes.filter(({ service }) => services.has(service)),
  );
  return { ...last, domains: last.domains.map((old) => checked.find(({ url }) => url === old.url) ?? old) };
}

export async function updateChecks(ws: Workspace, swarm: Swarm, runSoon: () => void): Promise<null> {
  runSoon();
  const [table, last] = await Promise.all([readRouteTable(swarm), domainsRecord.value(swarm)]);
  const isDue = Math.abs(ws.ports.now() - last.checkedAt) >= CHECK_MS;
  const isWhole = isDue || last.routesDigest !== jsonDigest(table.routes);
  const report = isWhole ? await checkAllDomains(ws, swarm, table) : await checkFailing(ws, swarm, table, last);
  if (report === null) return null;
  if (!(await proxyRecord.value(swarm)).isEnabled) return null;
  await domainsRecord.merge(swarm, () => report, ws.signal);

  // Healing may have recreated a balancer. It also reports a cloud that does not answer.
  const isNewMinute = Math.floor(report.checkedAt / 60_000) !== Math.floor(last.checkedAt / 60_000);
  if (isNewMinute && !ws.ports.env['BELT_NO_CLOUD']) await recordBalancers(ws, swarm).catch(failureIn);
  return null;
}
