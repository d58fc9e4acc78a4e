/** `belt domain renew`: orders one certificate now, for example after a revocation. */
import { isoTime } from '../../concurrency/clock.ts';
import { BeltError, cmd } from '../../errors.ts';
import { quotation } from '../../hint.ts';
import { parseDomainName } from '../../planning/domains/label.ts';
import {
  admittedAt,
  type CertificateEntry,
  certaintyOf,
  certificateEntry,
  ordersLeft,
} from '../../planning/domains/renewal.ts';
import { routedHosts } from '../../planning/domains/routes.ts';
import { LETS_ENCRYPT } from '../../planning/domains/settings.ts';
import { KeyRing, uncoveredHosts } from '../../swarm/domains/key-ring.ts';
import { certificatesRecord, domainsRecord, proxyRecord, proxyStateRecord } from '../../swarm/domains/records.ts';
import { lookUpNames } from '../../swarm/domains/resolve.ts';
import { readRouteTable } from '../../swarm/domains/routes.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { requireEngines } from '../engines/require-engines.ts';
import { AcmeAccount } from './acme.ts';
import { type Order, runOrder } from './renew-certificates.ts';
import { syncProxies } from './sync-proxies.ts';

function requireAdmitted({ entry, certainty }: Order, entries: readonly CertificateEntry[], now: number): void {
  const refusal = (why: string): BeltError =>
    new BeltError('refused', `The CA's rate limits allow no order for ${entry.host} ${why}`, {
      hint: cmd`belt domain ls`,
    });

  const at = admittedAt(entry, certainty);
  const reserve = now < admittedAt(entry) ? '' : ', or until every address of the name leads to the proxy';
  if (now < at) throw refusal(`before ${isoTime(at)}${reserve}`);
  if (ordersLeft(entries, now) === 0) throw refusal('now, because the cluster has ordered too many in three hours');
}

/**
 * Also orders for a name that belt cannot confirm, but leaves the CA's last attempt for when its records are right. The
 * current certificate stays if the order fails. Throws `refused` and `failed`.
 */
export function renewDomain(whole: Workspace, name: string): Promise<{ host: string; expiresAt: string }> {
  const host = parseDomainName(name.replace(/^https:\/\/|\/$/g, ''));
  if (host === null)
    throw new BeltError('usage', `Invalid domain name ${quotation(name)}`, { hint: cmd`belt domain ls` });

  requireEngines(whole);
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const [proxy, { routes }] = await Promise.all([proxyRecord.value(swarm), readRouteTable(swarm)]);
    if (!proxy.isEnabled || !routedHosts(routes).includes(host))
      throw new BeltError('refused', `No service has the domain ${host}`, { hint: cmd`belt domain ls` });

    const ring = await KeyRing.open(swarm);
    const [keys, entries] = await Promise.all([ring.keys(swarm, ws.signal), certificatesRecord.read(swarm)]);
    if (uncoveredHosts([host], keys.own).length === 0)
      throw new BeltError('refused', `${host} uses your own certificate`, { hint: cmd`belt proxy config --help` });

    const entry = certificateEntry(entries, host, proxy.settings?.acme_server ?? LETS_ENCRYPT);
    const [state, { domains: checked }] = await Promise.all([
      proxyStateRecord.value(swarm),
      domainsRecord.value(swarm),
    ]);
    const lookups = await lookUpNames([host], proxy, state, { checked });
    const order = { entry, certainty: certaintyOf(lookups.get(host)?.reach) };
    requireAdmitted(order, entries, ws.ports.now());
    await propose(
      ws,
      stepOn('update', [ws.clusterName], `order a certificate for ${host} from ${new URL(entry.server).host}`),
    );

    const account = new AcmeAccount(proxy, keys.account);
    const result = await ws.during('change', `ordering a certificate for ${host}`, null, () =>
      runOrder(ws, swarm, order, { account, ring }),
    );
    if (result?.issued == null || result.error !== null) {
      const why = result?.error ?? 'The controller is ordering one right now.';
      throw new BeltError('failed', `Failed to get a certificate for ${host}. ${why}`, { hint: cmd`belt domain ls` });
    }

    for (const { message } of (await syncProxies(ws, swarm)) ?? []) ws.tell('domain_problem', message);
    return { host, expiresAt: new Date(result.issued.notAfter).toISOString() };
  });
}
