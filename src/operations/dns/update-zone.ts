/** The controller's duty that keeps the zone's records current. It is their only writer while the cluster exists. */
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WantedZone } from './wanted-records.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { openClusterZone, applyZonePlan } from './open-zone.ts';
import { dnsFailure } from './providers/zone.ts';
import { dnsStateRecord, dnsRecord } from '../../swarm/domains/records.ts';
import { isBeltError, failureIn } from '../../errors.ts';
import { redactorOf, ownSetup } from '../controller/controller-secret.ts';
import { planZone } from '../../planning/domains/dns-records.ts';
import { readWantedZone } from './wanted-records.ts';
import { storedDnsAccess } from './dns-access.ts';

/** The zone is also read at this interval when nothing has changed, to repair edits. */
const REFRESH_MS = 5 * 60_000;

async function publish(ws: Workspace, { entry, request }: WantedZone): Promise<string[]> {
  const access = storedDnsAccess(ownSetup(ws), entry);
  if (access === null) throw dnsFailure(entry.zone, 'the controller has no credentials for it');

  const zone = await openClusterZone(ws, entry, access);
  const plan = planZone(await zone.list(), request);
  await applyZonePlan(zone, plan, ws.signal);
  if (plan.changes.size > 0)
    ws.tell('domain_note', `Updated the DNS records of ${[...plan.changes.keys()].join(', ')}`);
  return [...plan.conflicts.keys()];
}

/** Stores a failure in the record, where status and a waiting drain find it. */
export async function updateZone(ws: Workspace, swarm: Swarm, runSoon: () => void): Promise<string | null> {
  const wanted = await readWantedZone(ws, swarm);
  if (wanted === null || ownSetup(ws) === null) return null;

  const { state, digest, request, now } = wanted;
  if (state.error === null && state.digest === digest && now - state.syncedAt < REFRESH_MS) {
    runSoon();
    return null;
  }

  const published = [...request.addresses];
  const conflicts = await publish(ws, wanted).catch(failureIn);
  ws.signal.throwIfAborted();
  if (isBeltError(conflicts)) {
    const error = redactorOf(ws)(conflicts.message);
    // Some names may have the new addresses already.
    await dnsStateRecord.merge(
      swarm,
      (latest) => ({ ...latest, error, published: [...new Set([...latest.published, ...published])] }),
      ws.signal,
    );
    return error;
  }

  const isOpen = (name: string): boolean =>
    published.length === 0 || !request.takeovers.includes(name) || !request.names.includes(name);
  await dnsRecord.merge(swarm, (dns) => ({ ...dns, takeovers: dns.takeovers.filter(isOpen) }), ws.signal);
  await dnsStateRecord.merge(
    swarm,
    (latest) => ({ ...latest, digest, syncedAt: now, published, conflicts, error: null }),
    ws.signal,
  );
  runSoon();
  return null;
}
