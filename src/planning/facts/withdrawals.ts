/**
 * The facts about access that was taken away. Pure.
 *
 * belt first records a key as retired, and then replaces it. The record reaches every folder, the store and the backup
 * destination. A rerun, another operator and a restore therefore find the same work by comparing it with the keys in use.
 */
import * as v from 'valibot';

import {
  type Facts,
  type FactValues,
  isAccessKey,
  isSameValue,
  RETIRED_MAX,
  RETIRED_PREFIX,
  UNFINISHED_FACT,
  valueDigest,
} from './fact.ts';

/** The IDs of the keys that the cluster used when belt last looked, by the ID of their withdrawal. */
export const IN_USE_FACT = 'keys-in-use';

/** The work of writing the withdrawals to the backup destination. */
export const RECORD_WORK = 'record';
/** Followed by the key of a setting that has become stricter. */
export const SETTING_WORK = 'setting:';
/** The withdrawal that brings the revoked certificates to every machine. */
export const REVOCATIONS = 'revocations';
/** The withdrawal of the keys that `ssh_keys` has listed. */
export const PERSONAL_KEYS = 'personal-ssh-keys';

const Ids = v.array(v.string());
const IdsByWithdrawal = v.record(v.string(), Ids);
const Unfinished = v.record(v.string(), v.number());

export type IdsByWithdrawal = Readonly<Record<string, readonly string[]>>;
/** When each piece of work became due, ms since 1970. */
export type Unfinished = Readonly<Record<string, number>>;

export function retiredIn(facts: Facts, withdrawal: string): string[] {
  const value = facts[RETIRED_PREFIX + withdrawal]?.value;
  return v.is(Ids, value) ? value : [];
}

/** The list of backup destinations, once there are several. A withdrawal is recorded in each of them. */
export const DESTINATIONS = 'destinations';
/** The list of CAs that a restore has brought back. They may have signed certificates that its backup lacks. */
export const RESTORED_ROOTS = 'restored-ca';

export function inUseIn(facts: Facts): IdsByWithdrawal {
  const value = facts[IN_USE_FACT]?.value;
  return v.is(IdsByWithdrawal, value) ? value : {};
}

export function unfinishedIn(facts: Facts): Unfinished {
  const value = facts[UNFINISHED_FACT]?.value;
  return v.is(Unfinished, value) ? value : {};
}

export interface AccessChange {
  readonly retired?: IdsByWithdrawal;
  readonly inUse?: IdsByWithdrawal;
  /** The work that becomes due. */
  readonly due?: readonly string[];
  /** The work that is done, as it was due when it began. It stays if it has become due again since. */
  readonly done?: Unfinished;
}

/** The facts that record a change. */
export function factsOfChange(facts: Facts, change: AccessChange, at: number): FactValues {
  const { retired = {}, inUse, due = [], done = {} } = change;
  const values: Record<string, unknown> = {};

  for (const [withdrawal, ids] of Object.entries(retired))
    if (ids.length > 0)
      values[RETIRED_PREFIX + withdrawal] = [...new Set([...retiredIn(facts, withdrawal), ...ids])].slice(-RETIRED_MAX);

  if (inUse !== undefined) values[IN_USE_FACT] = { ...inUseIn(facts), ...inUse };

  const before = unfinishedIn(facts);
  const left = Object.entries(before).filter(([work, since]) => done[work] !== since);
  const added = due.map((work) => [work, Math.max(at, (before[work] ?? 0) + 1)] as const);
  const after = Object.fromEntries([...left, ...added]);
  if (!isSameValue(before, after)) values[UNFINISHED_FACT] = after;
  return values;
}

/** Without these keys, belt admits nobody. The default of any other key may be wider than its first value. */
const ADDITIVE = /(^|\.)(allow_from|open|member_addresses|ssh_keys|ssh_key_fingerprint)$/;

const listOf = (value: unknown): unknown[] => [value ?? []].flat();

/** Whether a change of an access setting may shut anybody out. */
export function narrows(key: string, before: unknown, after: unknown): boolean {
  if (key === 'protected') return after === true && before !== true;
  if (before == null && !ADDITIVE.test(key)) return after != null && after !== 'anywhere';

  const kept = listOf(after);
  const isAdded = (one: unknown): boolean => !listOf(before).some((former) => isSameValue(former, one));
  if (key === 'trust' && kept.some(isAdded)) return true;
  return listOf(before).some((former) => !kept.some((one) => isSameValue(one, former)));
}

/** Identifies an OpenSSH public key, or a line of authorized_keys, whatever its options and comment. */
export const personalKeyId = (line: string): string => valueDigest(/\bAAAA[A-Za-z0-9+/=]+/.exec(line)?.[0] ?? line);

/** What edits of the settings take away. A value that a folder had before it knew the cluster's is no edit. */
export function changeOfEdits(before: Facts, after: Facts, keys: readonly string[]): AccessChange {
  const stricter = keys.filter(
    (key) => isAccessKey(key) && !after[key]?.isInherited && narrows(key, before[key]?.value, after[key]?.value),
  );
  if (stricter.length === 0) return {};

  const idsIn = (facts: Facts): string[] => listOf(facts['ssh_keys']?.value).map(String).map(personalKeyId);
  const removed = idsIn(before).filter((id) => !idsIn(after).includes(id));
  return { retired: { [PERSONAL_KEYS]: removed }, due: [RECORD_WORK, ...stricter.map((key) => SETTING_WORK + key)] };
}
