/**
 * The three-way merge of a folder's files, their values at the last synchronization, and the cluster's facts.
 *
 * `config/classes.ts` marks each key as a credential, a preference or a fact. Facts are stored in the record `facts`
 * and cached in `facts.json`, with digests of the files' values at the last synchronization. This module compares the
 * three, and `ws.settings()` applies the result offline. In `workspace/facts/`, `learnFacts()` updates the cache, every
 * lease holder calls `publishFacts()`, and guards call `confirmFacts()` first. Changed facts are also copied into the
 * controller's configuration, which controllers of every release read.
 *
 * Pure.
 */
import { type Fact, type Facts, type FactValues, isGuard, isSameValue, valueDigest } from './fact.ts';
import { stricter, weakens } from './stricter.ts';

/** `project` files are usually in version control, where a checkout can bring back an old value. */
export type Origin = 'config' | 'project';

export interface FileValue {
  readonly value: unknown;
  readonly origin: Origin;
}

/** A null digest means that the key has not been synchronized yet. */
export type Base = Readonly<Record<string, { readonly digest: string | null; readonly origin: Origin }>>;

export interface MergeInput {
  readonly files: Readonly<Record<string, FileValue>>;
  /** The files that exist. A lost file removes no key. */
  readonly present: readonly Origin[];
  /** Undefined before the first synchronization. */
  readonly base: Base | undefined;
  readonly facts: Facts;
  /** When a command set each key that is not published yet, ms since 1970. */
  readonly requested: Readonly<Record<string, number>>;
  readonly operator: string;
}

export interface Merged {
  /** The values to publish. Null removes a key. */
  readonly edits: FactValues;
  /** The values in force that differ from the files'. */
  readonly overrides: FactValues;
  /** The keys that changed in the files or were never synchronized, and yield to the cluster anyway. */
  readonly ignored: readonly string[];
}

/** Whether a file's value is merely old. `base` is the digest of the value that the folder had before. */
export function isOutdated({ value, origin }: FileValue, base: string, fact: Fact, operator: string): boolean {
  const digest = valueDigest(value);
  const current = valueDigest(fact.value);
  if (digest === current) return false;
  if (digest === base) return true;
  if (value !== null && !fact.former.includes(digest)) return false;

  // A return to an earlier value is only deliberate if it starts from the current one.
  return base !== current || (origin === 'project' && fact.by !== operator);
}

function baseDigest({ base }: MergeInput, key: string): string | null {
  if (base === undefined) return null;
  return base[key] === undefined ? valueDigest(null) : base[key].digest;
}

function valueInForce(input: MergeInput, key: string): unknown {
  const fact = input.facts[key];
  const value = input.files[key]?.value ?? null;
  if (fact === undefined) return value;

  const requestedAt = input.requested[key];
  if (requestedAt !== undefined) return fact.isInherited || requestedAt >= fact.at ? value : fact.value;

  // No history can tell an edit from an old checkout for certain, so only a command weakens a guard.
  const merged = mergedValue(input, key, fact);
  return weakens(key, fact.value, merged) ? fact.value : merged;
}

function mergedValue(input: MergeInput, key: string, fact: Fact): unknown {
  const value = input.files[key]?.value ?? null;
  const base = baseDigest(input, key);
  if (base === null) return fact.former.includes(valueDigest(value)) ? fact.value : stricter(key, value, fact.value);

  const formerOrigin = input.base?.[key]?.origin;
  if (formerOrigin !== undefined && input.files[key]?.origin !== formerOrigin && !input.present.includes(formerOrigin))
    return fact.value;

  const origin = input.files[key]?.origin ?? formerOrigin ?? 'project';
  if (value === null && origin === 'project' && isGuard(key)) return fact.value;
  return isOutdated({ value, origin }, base, fact, input.operator) ? fact.value : value;
}

/**
 * Decides each key. An edit in the files wins, unless it weakens a guard. A value that is unchanged or merely old yields
 * to the cluster.
 */
export function mergeFacts(input: MergeInput): Merged {
  const edits: Record<string, unknown> = {};
  const overrides: Record<string, unknown> = {};
  const ignored: string[] = [];

  for (const key of Object.keys({ ...input.files, ...input.facts })) {
    const own = input.files[key]?.value;
    const value = valueInForce(input, key);
    if (!isSameValue(value, input.facts[key]?.value)) edits[key] = value;
    if (isSameValue(value, own)) continue;

    overrides[key] = value;
    const isChanged = valueDigest(own) !== (baseDigest(input, key) ?? valueDigest(null));
    const isIntended = (isChanged && !isOldImport(input, key)) || key in input.requested;
    if (isIntended && !(key in edits)) ignored.push(key);
  }
  return { edits, overrides, ignored };
}

/**
 * Whether the value came with an export, and the cluster has replaced it since. The operator has not chosen it, and
 * advice to publish it would undo a colleague's change, such as a new server in `generic.hosts`.
 */
function isOldImport({ files, facts, base }: MergeInput, key: string): boolean {
  const file = files[key];
  if (base !== undefined || file?.origin !== 'config' || isGuard(key)) return false;
  return facts[key]?.former.includes(valueDigest(file.value)) ?? false;
}

/** The base that the files become. The `unsettled` keys are decided again, as at a first synchronization. */
export function baseOf(files: MergeInput['files'], unsettled: readonly string[] = []): Base {
  return Object.fromEntries(
    Object.entries(files).map(([key, { value, origin }]) => [
      key,
      { digest: unsettled.includes(key) ? null : valueDigest(value), origin },
    ]),
  );
}
