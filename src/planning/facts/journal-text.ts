/** Describes the changes of facts for the journal. Pure. */
import { canonicalJson, type Facts, isSameValue, RETIRED_PREFIX, UNFINISHED_FACT } from './fact.ts';
import { DESTINATIONS, IN_USE_FACT, RESTORED_ROOTS } from './withdrawals.ts';

/** The action of the journal's entries for settings. */
export const SETTING_ACTION = 'setting';

/** These facts only track belt's own work. */
const BOOKKEEPING = [
  UNFINISHED_FACT,
  IN_USE_FACT,
  RETIRED_PREFIX + RESTORED_ROOTS,
  RETIRED_PREFIX + DESTINATIONS,
  'cluster-file',
  'cluster-file-holders',
  'backup-places',
  'recoveries',
];
const isBookkeeping = (key: string): boolean => BOOKKEEPING.includes(key) || key.endsWith('generation');

/** Both values fit into an entry, in characters. */
const VALUE_MAX = 1_800;

/** Replaces the secrets in the value of a key. */
type Redactor = (key: string, value: unknown) => unknown;

const isMap = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const shortened = (text: string): string => (text.length > VALUE_MAX ? `${text.slice(0, VALUE_MAX)}…` : text);
const show = (value: unknown): string => (value == null ? '(unset)' : shortened(canonicalJson(value)));
const without = (list: readonly unknown[], others: readonly unknown[]): unknown[] =>
  list.filter((one) => !others.some((other) => isSameValue(one, other)));

/** A value that is too long for an entry is described by the parts that differ. */
function describe(key: string, before: unknown, after: unknown): string[] {
  if (isSameValue(before, after)) return [];

  const isLong = [before, after].some((value) => canonicalJson(value).length > VALUE_MAX);
  if (isLong && Array.isArray(before) && Array.isArray(after))
    return [`${key}: removed ${show(without(before, after))}, added ${show(without(after, before))}`];
  if (isLong && isMap(before) && isMap(after)) return describeParts(`${key}.`, before, after);
  return [`${key}: ${show(before)} -> ${show(after)}`];
}

function describeParts(prefix: string, before: unknown, after: unknown): string[] {
  const was = isMap(before) ? before : {};
  const is = isMap(after) ? after : {};
  return Object.keys({ ...was, ...is }).flatMap((name) => describe(prefix + name, was[name], is[name]));
}

function describeFact(key: string, before: unknown, after: unknown): string[] {
  if (key.startsWith(RETIRED_PREFIX)) {
    const added = without([after ?? []].flat(), [before ?? []].flat());
    return added.length === 0 ? [] : [`${key}: added ${shortened(added.join(', '))}`];
  }
  if (key !== 'key-store') return describe(key, before, after);

  const part = (value: unknown, name: string): unknown => (isMap(value) ? value[name] : null);
  return [
    ...describe('store', part(before, 'to'), part(after, 'to')),
    ...describeParts('members.', part(before, 'members'), part(after, 'members')),
  ];
}

/** One text for each changed setting or member. A value that a folder had before the cluster knew the key is no change. */
export function describeFactChanges(before: Facts, after: Facts, writer: string, redact: Redactor): string[] {
  return Object.entries(after).flatMap(([key, { value, by, isInherited }]) => {
    const former = before[key]?.value;
    if (isBookkeeping(key) || isSameValue(former, value) || (isInherited && !(key in before))) return [];

    const texts = describeFact(key, redact(key, former), redact(key, value));
    const changes = texts.length === 0 && !key.startsWith(RETIRED_PREFIX) ? [`${key}: changed a secret`] : texts;
    return changes.map((text) => (by === writer ? text : `${text}, as set by ${by}`));
  });
}
