/** A fact about a cluster, with the history that tells an outdated file from an edited one. Pure. */
export interface Fact {
  /** Null if the key was removed. */
  readonly value: unknown;
  /** The operator who set it. */
  readonly by: string;
  /** Milliseconds since 1970. It grows with every change of the key. */
  readonly at: number;
  /** The digests of earlier values, newest first. */
  readonly former: readonly string[];
  /** The value was found in a folder at its first synchronization, so its real age is unknown. */
  readonly isInherited?: boolean | undefined;
}
export type Facts = Readonly<Record<string, Fact>>;
export type FactValues = Readonly<Record<string, unknown>>;

const FORMER_MAX = 32;

/** The prefix of the facts that hold the public keys which `trust` names. */
export const KEY_FILE = 'trust-key:';

/** Whether a fact guards deployments or removals. Deploy tokens can read only these. */
export const isGuard = (key: string): boolean => key === 'protected' || key === 'trust' || key.startsWith(KEY_FILE);

/** The prefix of the facts that list the IDs of retired keys (withdrawals.ts), the newest last. */
export const RETIRED_PREFIX = 'retired-';
export const RETIRED_MAX = 200;
export const UNFINISHED_FACT = 'unfinished-access';

const ACCESS_FACTS = [UNFINISHED_FACT, 'key-store', 'key-holders', 'invitation-sources'];

/** Whether a fact decides who may reach or change the cluster. A restore never brings back an earlier value of these. */
export const isAccessKey = (key: string): boolean =>
  isGuard(key) ||
  key.startsWith(RETIRED_PREFIX) ||
  ACCESS_FACTS.includes(key) ||
  /(^|\.)(allow_from|open|open_from|members_from|member_addresses|ssh_keys|ssh_key_fingerprint)$/.test(key);

export const accessFacts = (facts: Facts): Facts =>
  Object.fromEntries(Object.entries(facts).filter(([key]) => isAccessKey(key)));

function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** The same text for equal values, whatever the order of their keys. */
export const canonicalJson = (value: unknown): string => JSON.stringify(value ?? null, withSortedKeys);

const DIGEST_MODULUS = 2n ** 61n - 1n;

/** Identifies a value, whatever the order of its keys. It detects edits, and is not cryptographic. */
export function valueDigest(value: unknown): string {
  let hash = 0n;
  for (const character of canonicalJson(value))
    hash = (hash * 1_114_117n + BigInt(character.codePointAt(0) ?? 0)) % DIGEST_MODULUS;
  return hash.toString(36);
}

export const isSameValue = (a: unknown, b: unknown): boolean => canonicalJson(a) === canonicalJson(b);

/** Sets the values that differ, and adds the replaced ones to their history. */
export function withValues(facts: Facts, values: FactValues, author: Omit<Fact, 'value' | 'former'>): Facts {
  const changed: Record<string, Fact> = { ...facts };
  for (const [key, value] of Object.entries(values)) {
    const before = facts[key];
    if (before === undefined) changed[key] = { ...author, value, former: [] };
    if (before === undefined || isSameValue(before.value, value)) continue;

    const digest = valueDigest(value);
    const former = [valueDigest(before.value), ...before.former.filter((one) => one !== digest)].slice(0, FORMER_MAX);
    changed[key] = { value, by: author.by, at: Math.max(author.at, before.at + 1), former };
  }
  return changed;
}

/** The newer version of each fact. A restore or a rebuild can leave the cluster with older facts than a cache has. */
export function newestFacts(preferred: Facts, other: Facts): Facts {
  const rank = ({ at, isInherited }: Fact): number => (isInherited ? 0 : at);
  const newer = Object.entries(other).filter(([key, fact]) => !preferred[key] || rank(fact) > rank(preferred[key]));
  const merged = { ...preferred, ...Object.fromEntries(newer) };

  for (const [key, fact] of Object.entries(merged))
    if (key.startsWith(RETIRED_PREFIX)) merged[key] = withAllRetired(fact, [preferred[key], other[key]]);
  return merged;
}

/** A key stays retired even if the newer list comes from a restored cluster that never knew of it. */
function withAllRetired(newest: Fact, versions: readonly (Fact | undefined)[]): Fact {
  const idsOf = (fact: Fact | undefined): unknown[] => (Array.isArray(fact?.value) ? fact.value : []);
  const missing = versions.flatMap(idsOf).filter((id) => !idsOf(newest).includes(id));
  return missing.length === 0 ? newest : { ...newest, value: [...missing, ...idsOf(newest)].slice(-RETIRED_MAX) };
}

/** `alice at 2026-05-04T10:15:00Z`. */
export const authorOf = ({ by, at }: Fact): string => `${by} at ${new Date(at).toISOString().slice(0, 19)}Z`;
