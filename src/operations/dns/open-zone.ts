/** Opens a zone at its provider, and applies a plan to it. */
import type { DnsAccess } from './providers/zone.ts';
import type { DnsEntry } from '../../planning/domains/settings.ts';
import type { DnsZone } from './providers/zone.ts';
import type { ZonePlan } from '../../planning/domains/dns-records.ts';
import { digitalOceanZone, cloudflareZone } from './providers/single-records.ts';
import { commandZone } from './providers/command.ts';
import { hetznerZone } from './providers/hetzner.ts';
import { requireNewestGeneration } from '../../workspace/generation/require-newest.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { runAll } from '../../concurrency/run-all.ts';

export async function openZone({ provider, zone }: DnsEntry, access: DnsAccess, signal: AbortSignal): Promise<DnsZone> {
  const options = { ...access, zone, signal };
  if (provider === 'route53') return (await import('./providers/route53.ts')).route53Zone(options);
  const providers = {
    cloudflare: cloudflareZone,
    digitalocean: digitalOceanZone,
    hetzner: hetznerZone,
    command: commandZone,
  };
  return providers[provider](options);
}

/** Opens a zone that rejects changes once a recovery has replaced this cluster. */
export async function openClusterZone(ws: WorkspaceView, entry: DnsEntry, access: DnsAccess): Promise<DnsZone> {
  const { signal } = ws;
  const zone = await openZone(entry, access, signal);
  // Several names change at once, and one list serves them all.
  let checked: Promise<void> | undefined;
  const check = (): Promise<void> => {
    checked ??= requireNewestGeneration(ws, { signal });
    return checked;
  };

  return {
    list: () => zone.list(),
    put: (set) => check().then(() => zone.put(set)),
    remove: (set) => check().then(() => zone.remove(set)),
  };
}

/** A name that fails delays no other. Throws the first failure. */
export async function applyZonePlan(
  zone: DnsZone,
  { changes }: Pick<ZonePlan, 'changes'>,
  signal: AbortSignal,
): Promise<void> {
  const changeName = async (name: string): Promise<void> => {
    for (const change of changes.get(name) ?? []) await zone[change.do](change.set);
  };
  const outcomes = await runAll([...changes.keys()], changeName, { limit: 4, signal, nameOf: (name) => name });
  for (const outcome of outcomes) if (!outcome.ok) throw outcome.error;
}
