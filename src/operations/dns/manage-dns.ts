/** `belt dns enable`, `take` and `disable`. */
import { isBeltError, failureIn, cmd, BeltError } from '../../errors.ts';
import type { DnsAccess } from './providers/zone.ts';
import { DnsEntry } from '../../planning/domains/settings.ts';
import type { DnsZone } from './providers/zone.ts';
import { dnsStateRecord, dnsRecord, NO_DNS_STATE } from '../../swarm/domains/records.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { storedDnsAccess, localDnsAccess, dnsSecretChanges, dnsScriptClaims, accessForManagers } from './dns-access.ts';
import { requireApproval, approve } from '../../workspace/consent.ts';
import { zoneLag, awaitZone } from './await-records.ts';
import { dnsConflict } from './problems.ts';
import { propose, stepOn, endDryRun } from '../../workspace/propose.ts';
import { readControllerSetup, ensureController } from '../controller/ensure-controller.ts';
import { knownDnsEntry } from './withdrawal.ts';
import { publishFacts, noteFacts } from '../../workspace/facts/publish.ts';
import { openClusterZone } from './open-zone.ts';
import { parseHostPattern } from '../../planning/domains/label.ts';
import { parseSection } from '../../config/sections.ts';
import { pick } from '../../planning/stacks/compose.ts';
import { markedNames, planZone } from '../../planning/domains/dns-records.ts';
import { problemLine } from '../../planning/problems/problem.ts';
import { quotation } from '../../hint.ts';
import { readWantedZone } from './wanted-records.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { startGeneration } from './generation.ts';

const UPDATE_MS = 150_000;

/** A colleague may have no DNS credentials, and then uses the controller's. */
export async function findDnsAccess(ws: Workspace, entry: DnsEntry, folder: string): Promise<DnsAccess> {
  const local = await localDnsAccess(ws, entry, folder).catch(failureIn);
  if (!isBeltError(local)) return local;

  const known = knownDnsEntry(ws);
  const isSameAccess = known !== null && known.command === entry.command && String(known.env) === String(entry.env);
  const setup = isSameAccess ? await readControllerSetup(ws).catch((error: unknown) => failureIn(error) && null) : null;
  const stored = storedDnsAccess(setup, entry);
  if (stored === null || 'BELT_DNS_ROLE' in stored.env) throw local;
  // The approval of a script covers only the variables that its entry names.
  return stored.script === null ? stored : { ...stored, env: pick(stored.env, entry.env ?? []) as DnsAccess['env'] };
}

/** Throws `protected` unless a script is approved. */
export async function openApprovedZone(ws: Workspace, entry: DnsEntry, access: DnsAccess): Promise<DnsZone> {
  await requireApproval(ws, dnsScriptClaims(ws, entry, access.script));
  return openClusterZone(ws, entry, access);
}

export interface DnsReport {
  readonly zone: string;
  readonly names: readonly string[];
  readonly addresses: readonly string[];
  /** The names that keep records which this cluster did not create. */
  readonly conflicts: readonly string[];
}

async function awaitReport(ws: Workspace): Promise<DnsReport> {
  const wanted = await withSwarm(ws, ws.cluster(), (swarm) => awaitZone(ws, swarm, UPDATE_MS));
  const lag = zoneLag(wanted);
  if (wanted === null || lag !== null)
    throw new BeltError('partly', `The settings are stored, and the controller keeps trying. ${lag ?? ''}`, {
      hint: cmd`belt swarm status`,
    });

  const { entry, request, state } = wanted;
  for (const name of state.conflicts) ws.tell('domain_problem', problemLine(dnsConflict(name)));
  if (request.names.length > 0 && request.addresses.length === 0)
    ws.tell('domain_problem', 'The names get their records once the proxy runs. Run: belt proxy enable');
  const names = request.names.filter((name) => !state.conflicts.includes(name));
  return { zone: entry.zone, names, addresses: request.addresses, conflicts: state.conflicts };
}

async function storeEntry(ws: Workspace, swarm: Swarm, entry: DnsEntry | null): Promise<void> {
  const before = (await dnsRecord.value(swarm)).entry;
  if (before !== null && (before.zone !== entry?.zone || before.provider !== entry.provider))
    ws.tell('left_behind', `The records in ${before.zone} (${before.provider}) stay, and no longer follow the cluster`);

  noteFacts(ws, { dns: entry ?? 'off' });
  await publishFacts(ws, swarm);
  await dnsRecord.merge(swarm, (dns) => ({ ...dns, entry, takeovers: [] }), ws.signal);
  await dnsStateRecord.merge(
    swarm,
    (state) => (entry === null ? NO_DNS_STATE : { ...state, digest: '', error: null }),
    ws.signal,
  );
}

/** Verifies the access from this computer, gives it to the controller, and waits for the first update. */
export async function setDnsZone(ws: Workspace, entry: DnsEntry, access: DnsAccess): Promise<DnsReport> {
  const forManagers = await accessForManagers(ws, entry, access);
  endDryRun(ws, stepOn('update', [ws.clusterName], `have the controller manage records in ${entry.zone}`));
  await (await openApprovedZone(ws, entry, access)).list();

  await withLeasedSwarm(ws, async (leased, swarm) => {
    const secrets = dnsSecretChanges(await readControllerSetup(leased), { entry, access: forManagers });
    await ensureController(leased, { purpose: 'update DNS records', secrets });
    await storeEntry(leased, swarm, entry);
  });
  return awaitReport(ws);
}

/** Settings that are left out keep their values, so a plain rerun renews the credentials. */
export async function enableDns(
  ws: Workspace,
  changes: { readonly [Key in keyof DnsEntry]?: DnsEntry[Key] | undefined },
): Promise<DnsReport> {
  const stored = (await withSwarm(ws, ws.cluster(), (swarm) => dnsRecord.value(swarm))).entry;
  const kept =
    (changes.provider ?? stored?.provider) === stored?.provider ? stored : pick(stored, ['zone', 'names', 'ttl']);
  const merged = { ...kept, ...pick(changes, Object.keys(changes)) };
  if (!('provider' in merged && 'zone' in merged))
    throw new BeltError('usage', '--provider and --zone are required', { hint: cmd`belt dns enable --help` });
  const entry = parseSection(
    'dns',
    DnsEntry,
    Object.fromEntries(Object.entries(merged).filter(([, value]) => String(value) !== '')),
  );
  if (changes.command === undefined) return setDnsZone(ws, entry, await findDnsAccess(ws, entry, ws.ports.cwd));

  // Naming a script in the command approves it.
  const access = await localDnsAccess(ws, entry, ws.ports.cwd);
  if (!ws.choice.dryRun) await approve(ws, dnsScriptClaims(ws, entry, access.script));
  return setDnsZone(ws, entry, access);
}

/** Replaces records that this cluster did not create, after confirmation. */
export async function takeDnsNames(ws: Workspace, given: readonly string[]): Promise<DnsReport> {
  await withLeasedSwarm(ws, async (leased, swarm) => {
    const wanted = await readWantedZone(leased, swarm);
    if (wanted === null)
      throw new BeltError('refused', 'This cluster manages no DNS zone', {
        hint: cmd`belt dns enable --help`,
      });

    const { entry, request } = wanted;
    const names = given.map((name) => parseHostPattern(name) ?? name);
    const other = names.find((name) => !request.names.includes(name));
    if (other !== undefined)
      throw new BeltError('refused', `${quotation(other)} is not a routed or declared name in ${entry.zone}`, {
        hint: cmd`belt domain ls`,
      });

    const zone = await openApprovedZone(leased, entry, await findDnsAccess(leased, entry, ws.ports.cwd));
    const listed = await zone.list();
    const { conflicts } = planZone(listed, { ...request, names, takeovers: [] });
    const records = [...conflicts].map(([name, found]) => `${name} (${quotation(found)})`).join(', ');
    const steps = stepOn('update', conflicts.size === 0 ? [] : [ws.clusterName], `replace the records of ${records}`);
    endDryRun(leased, steps);
    if (conflicts.size > 0)
      await ws.ask({
        code: 'destroy',
        message: `Replace the records of ${records} with this cluster's addresses?`,
        default: false,
      });

    await propose(leased, steps);
    // Otherwise the later generation would take the names back.
    const after = Math.max(0, ...markedNames(listed, request.clusterId).values());
    if (after > (request.generation ?? 0)) await startGeneration(leased, swarm, { isHeld: true, after });
    await dnsRecord.merge(
      swarm,
      (dns) => ({ ...dns, takeovers: [...new Set([...dns.takeovers, ...conflicts.keys()])] }),
      ws.signal,
    );
    await dnsStateRecord.merge(swarm, (state) => ({ ...state, digest: '', error: null }), ws.signal);
  });
  return awaitReport(ws);
}

/** The records stay, so that the sites keep answering. */
export function disableDns(whole: Workspace): Promise<void> {
  return withLeasedSwarm(whole, async (ws, swarm) => {
    await propose(ws, stepOn('update', [ws.clusterName], 'stop updating DNS records, and delete the credentials'));
    await storeEntry(ws, swarm, null);

    const secrets = dnsSecretChanges(await readControllerSetup(ws), null);
    if (secrets.length > 0) await ensureController(ws, { purpose: 'delete the DNS credentials', secrets });
  });
}
