/** The sections of a cluster file that resource kinds own. They are below the kinds, because every command reads keys. */
import * as v from 'valibot';

import { BackupEntry } from '../planning/backups/specification.ts';
import { BalancerEntries } from '../planning/load-balancers/specification.ts';
import { BeltError } from '../errors.ts';
import { ProxyEntry, DnsEntry } from '../planning/domains/settings.ts';
import { LogStoreEntry } from './log-store-keys.ts';
import { MemberEntries, StoreEntry } from '../planning/members/members.ts';

/** A mapping, or `off`. Omitting such a section keeps what the cluster has. */
function orOff<S extends v.GenericSchema>(schema: S, keys: string) {
  const message = `must be off, or a mapping with the keys ${keys}`;
  return v.union([schema, v.literal('off', message)], message);
}

export const SECTIONS = {
  load_balancers: BalancerEntries,
  proxy: ProxyEntry,
  dns: orOff(DnsEntry, 'provider and zone'),
  logs: orOff(LogStoreEntry, 'to and keep'),
  backup: orOff(BackupEntry, 'to and every'),
  prepare: v.pipe(v.boolean(), v.description('Create the nodes from a prepared image, which belt builds once')),
  store: StoreEntry,
  members: MemberEntries,
} as const;

export type SectionKey = keyof typeof SECTIONS;
export type Sections = { readonly [Key in SectionKey]?: v.InferOutput<(typeof SECTIONS)[Key]> | undefined };
export const SECTION_KEYS = Object.keys(SECTIONS) as SectionKey[];

/** Validates a section that comes from flags or from the library. Throws `usage`. */
export function parseSection<S extends v.GenericSchema>(name: SectionKey, schema: S, value: unknown): v.InferOutput<S> {
  const parsed = v.safeParse(schema, value);
  if (parsed.success) return parsed.output;

  const reasons = parsed.issues.map(
    (issue) => `${[name, v.getDotPath(issue) ?? []].flat().join('.')} ${issue.message}`,
  );
  throw new BeltError('usage', `Invalid settings: ${reasons.join('; ')}`);
}

interface SectionConsent {
  readonly key: string;
  readonly value: readonly string[];
  /** Completes "This key". */
  readonly does: string;
}

/** The values that require the user's consent, because the file may come from a cloned project. */
export function sectionConsents({ backup }: Sections): SectionConsent[] {
  // The backups contain the CA key.
  const recipients = backup === 'off' ? [] : (backup?.recipients ?? []);
  if (recipients.length === 0) return [];
  return [{ key: 'backup.recipients', value: recipients, does: `lets ${recipients.join(', ')} decrypt the backups` }];
}
