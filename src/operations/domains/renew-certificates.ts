/** Orders the certificates that are missing or due. */
import type { AcmeAccount } from './acme.ts';
import type { BeltError } from '../../errors.ts';
import {
  certificateEntry,
  withOrderFailed,
  withOrderBegun,
  withIssued,
  planOrders,
  isOrderDue,
  isObsolete,
  type CertificateEntry,
  type OrderPlan,
} from '../../planning/domains/renewal.ts';
import { uncoveredHosts, accountThumbprint, KeyRing } from '../../swarm/domains/key-ring.ts';
import { isManagedName, LETS_ENCRYPT } from '../../planning/domains/settings.ts';
import type { StoredProxy } from '../../swarm/domains/records.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { proxyStateRecord, certificatesRecord, domainsRecord } from '../../swarm/domains/records.ts';
import { lookUpNames } from '../../swarm/domains/resolve.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import { readRouteTable } from '../../swarm/domains/routes.ts';
import { routedHosts } from '../../planning/domains/routes.ts';
import { whileFailing } from '../../concurrency/poll.ts';

/** The proxies get new certificates after each batch. */
const BATCH = 10;

function changeEntries(
  ws: WorkspaceView,
  swarm: Swarm,
  change: Parameters<typeof certificatesRecord.update>[1],
): Promise<void> {
  // An issued certificate is lost unless it is stored, so the write outlasts an election.
  const isTransient = ({ code }: BeltError): boolean =>
    ['refused', 'no_quorum', 'outcome_unknown', 'timeout'].includes(code);
  return whileFailing(isTransient, () => certificatesRecord.update(swarm, change), { forMs: 60_000 }, ws.signal);
}

const withEntry = (entries: readonly CertificateEntry[], entry: CertificateEntry): CertificateEntry[] => [
  ...entries.filter(({ host }) => host !== entry.host),
  entry,
];

export type Order = OrderPlan['orders'][number];

const isUntouched = (entries: readonly CertificateEntry[], { host, server, orderedAt }: CertificateEntry): boolean =>
  certificateEntry(entries, host, server).orderedAt.at(-1) === orderedAt.at(-1);

/** Two controllers can overlap, so an order is claimed in the record. False if the other one was first. */
async function claimOrder(ws: WorkspaceView, swarm: Swarm, { entry, certainty }: Order): Promise<boolean> {
  let isClaimed = false;
  await changeEntries(ws, swarm, (entries) => {
    isClaimed = isUntouched(entries, entry);
    return isClaimed ? withEntry(entries, withOrderBegun(entry, ws.ports.now(), certainty)) : entries;
  });
  return isClaimed;
}

/** Returns the stored result, or null if someone else has just ordered this certificate. */
export async function runOrder(
  ws: WorkspaceView,
  swarm: Swarm,
  order: Order,
  { account, ring }: { readonly account: AcmeAccount; readonly ring: KeyRing },
): Promise<CertificateEntry | null> {
  if (!(await claimOrder(ws, swarm, order))) return null;

  const { now } = ws.ports;
  const { host, server } = order.entry;
  const outcome = await account.order(host, ws.signal).then(
    (pair) => (entry: CertificateEntry) => withIssued(entry, ring.encrypt(pair), now()),
    (error: Error) => (entry: CertificateEntry) =>
      withOrderFailed(entry, quoteMachine('The ACME request', error.message), account.waitMs && now() + account.waitMs),
  );

  let result = order.entry;
  await changeEntries(ws, swarm, (entries) => {
    result = outcome(certificateEntry(entries, host, server));
    return withEntry(entries, result);
  });
  return result;
}

/** A failure is stored with its name, where the check of that name finds it. Returns the number of stored entries. */
export async function renewSiteCertificates(ws: WorkspaceView, swarm: Swarm, proxy: StoredProxy): Promise<number> {
  const { now } = ws.ports;
  const ring = await KeyRing.open(swarm);
  const [{ routes }, keys, entries, state] = await Promise.all([
    readRouteTable(swarm),
    ring.keys(swarm, ws.signal),
    certificatesRecord.read(swarm),
    proxyStateRecord.value(swarm),
  ]);

  const hosts = uncoveredHosts(routedHosts(routes), keys.own);
  const isKept = (entry: CertificateEntry): boolean => hosts.includes(entry.host) || !isObsolete(entry, now());
  if (!entries.every(isKept)) await changeEntries(ws, swarm, (all) => all.filter(isKept));

  const due = hosts
    .map((host) => certificateEntry(entries, host, proxy.settings?.acme_server ?? LETS_ENCRYPT))
    .map((entry) => (ring.pairOf(entry.issued) === null ? { ...entry, issued: null } : entry))
    .filter((entry) => isOrderDue(entry, now()));
  const canAnswer =
    state.nodes.some(({ isServing }) => isServing) && state.thumbprint === accountThumbprint(keys.account);
  if (due.length === 0 || !canAnswer) return entries.length;

  const { domains: checked } = await domainsRecord.value(swarm);
  const lookups = await lookUpNames(routedHosts(due), proxy, state, { checked });
  const { orders, postponed } = planOrders(due, {
    entries,
    reachOf: (host) => lookups.get(host)?.reach,
    isManaged: (host) => isManagedName(host, state),
    now: now(),
  });
  if (postponed.length > 0)
    await changeEntries(ws, swarm, (all) =>
      postponed.filter((one) => isUntouched(all, one)).reduce(withEntry, [...all]),
    );

  let account: AcmeAccount | undefined;
  for (const order of orders.slice(0, BATCH)) {
    account ??= new (await import('./acme.ts')).AcmeAccount(proxy, keys.account);
    const result = await runOrder(ws, swarm, order, { account, ring });
    if (result === null) continue;

    if (result.error === null) ws.tell('domain_note', `Received a certificate for ${result.host}`);
    else ws.tell('domain_problem', `Failed to get a certificate for ${result.host}. ${result.error}`);
  }
  return entries.length;
}
