/** Keeps an old cluster file from undoing the changes that were made since it was written. */
import * as v from 'valibot';

import type { ConfigChange, Declaration } from '../../config/cluster-file.ts';
import { BeltError, cmd } from '../../errors.ts';
import { dottedKey } from '../../config/settings.ts';
import { requireUsablePatterns } from '../../config/trust-patterns.ts';
import { authorOf, type FactValues, isSameValue, valueDigest } from '../../planning/facts/fact.ts';
import { isOutdated } from '../../planning/facts/merge.ts';
import { Limits } from '../../planning/groups/specification.ts';
import { readFactsCache, updateFactsCache } from '../../workspace/facts/cache.ts';
import { operatorName, updateCommand } from '../../workspace/facts/learn.ts';
import { noteFacts } from '../../workspace/facts/publish.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { Declared } from './declared.ts';
import { SECTION_KEYS } from '../../config/sections.ts';
import { hasStore } from '../../workspace/write-keys.ts';

interface CurrentDeclaration extends Pick<Declared, 'config' | 'sections'> {
  readonly limits: Limits;
  /** What `apply` records about the file. */
  readonly facts: FactValues;
  /** Why the file must not be applied. */
  readonly outdated: BeltError | undefined;
}

function warnOfKept(ws: WorkspaceView, key: string, advice: string): void {
  const fact = readFactsCache(ws).facts[key];
  if (fact === undefined) return;
  ws.tell(
    'setting_outdated',
    `The cluster file has an earlier value of ${key}, so the cluster keeps the one set by ${authorOf(fact)}. ${advice}`,
  );
}

/** The file's value of `limits` or a section, or undefined if the cluster keeps its own. */
function unlessOutdated<T>(declared: Declared, key: string, value: T): T | undefined {
  const { facts, applied, operator } = readFactsCache(declared.ws);
  const fact = facts[key];
  if (fact === undefined || value === undefined || declared.ws.choice.revert === true) return value;
  if (!isOutdated({ value, origin: 'project' }, applied[key] ?? valueDigest(null), fact, operator)) return value;

  warnOfKept(declared.ws, key, "To use the file's value, pass --revert.");
  return undefined;
}

/**
 * Groups and load balancers always follow the file, so the operator learns whose declaration the plan replaces. Returns
 * the refusal of an earlier version. An operator who returns to one in the folder that applied the last is not outdated.
 */
function checkVersion({ ws, unedited, ...declared }: Declared): BeltError | undefined {
  const { facts, applied, operator } = readFactsCache(ws);
  const last = facts['cluster-file'];
  // An edit is deliberate, even if its result equals an earlier version.
  const digest = digestOf(unedited ?? declared);
  if (last === undefined || last.value === digest || last.value === digestOf(declared)) return undefined;

  const isEarlier = last.former.includes(valueDigest(digest));
  const isOwn = applied['cluster-file'] === valueDigest(last.value);
  if (isOwn && (!isEarlier || last.by === operator)) return undefined;
  // A pipeline has a new folder each time, and a member's name identifies it.
  if (hasStore(ws) && !isEarlier && last.by === operatorName(ws)) return undefined;
  const detail = isEarlier ? ' This file is an earlier version.' : '';
  ws.tell('setting_replaced', `A different cluster file was last applied by ${authorOf(last)}.${detail}`);
  if (!isEarlier || ws.choice.revert === true) return undefined;

  return new BeltError('refused', 'The cluster file is an earlier version of the applied one. Nothing was changed.', {
    hint: { commands: [cmd`belt plan`], text: 'Get the current file. To return to this version, pass --revert.' },
  });
}

const valuesOf = ({ config }: Declaration): Record<string, unknown> =>
  Object.fromEntries(config.map((entry) => [dottedKey(entry), entry.value]));

const digestOf = (declared: Declaration): string =>
  valueDigest([declared.groups, declared.sections, declared.limits, valuesOf(declared)]);

/** For an edit that belt makes in both the file and the cluster. If `before` was the applied file, `after` is now. */
export function noteAppliedEdit(before: Declared, after: Declared): void {
  const last = readFactsCache(before.ws).facts['cluster-file'];
  if (last?.value === digestOf(before)) noteFacts(before.ws, { 'cluster-file': digestOf(after) });
}

/** For a file that belt has written from the cluster's declaration. Applying it replaces nobody's changes. */
export function noteDescribedFile(ws: WorkspaceView): void {
  updateFactsCache(ws, ({ facts, applied }) => ({
    applied: { ...applied, 'cluster-file': valueDigest(facts['cluster-file']?.value ?? null) },
  }));
}

/** The keys that admit somebody, and that a cluster can do without. */
const HOLDER_KEY = /(^|\.)(ssh_keys|ssh_key_fingerprint|open|member_addresses)$/;
/** The digests of their values in the file that was last applied. */
const HOLDERS_FACT = 'cluster-file-holders';

function holderDigests(ws: WorkspaceView): Record<string, string> {
  const digests = readFactsCache(ws).facts[HOLDERS_FACT]?.value;
  return v.is(v.record(v.string(), v.string()), digests) ? digests : {};
}

/** Whether the last applied file has this key. Only for the keys that admit somebody. */
export const isSetByFile = (ws: WorkspaceView, key: string): boolean => key in holderDigests(ws);

/**
 * A key that a file omits keeps its value. These keys are removed instead if the last applied file has set that value,
 * because deleting the line must end the access.
 */
function deletedHolders(ws: WorkspaceView, values: FactValues): { config: Declared['config']; facts: FactValues } {
  const { facts } = readFactsCache(ws);
  const before = facts[HOLDERS_FACT]?.value;
  const deleted = Object.entries(holderDigests(ws))
    .filter(([key, digest]) => !(key in values) && valueDigest(facts[key]?.value) === digest)
    .map(([key]) => key.split('.'));

  const now = Object.entries(values).flatMap(([key, value]) =>
    HOLDER_KEY.test(key) ? [[key, valueDigest(value)]] : [],
  );
  return {
    config: deleted.map((path) => ({
      block: path.at(-2) ?? null,
      key: path.at(-1) ?? '',
      value: undefined,
      place: '',
    })),
    facts: now.length > 0 || before !== undefined ? { [HOLDERS_FACT]: Object.fromEntries(now) } : {},
  };
}

/** The file without its outdated values, with a warning for each. Omitted limits keep their `stored` values. */
export async function currentDeclaration(declared: Declared, stored: Limits): Promise<CurrentDeclaration> {
  const { ws, sections } = declared;
  const values = valuesOf(declared);
  requireUsablePatterns(values['trust'], declared.placeOf('trust'));
  const digest = digestOf(declared);
  const refusal = checkVersion(declared);

  const { facts: layer } = await ws.settings();
  const outdated = Object.keys(values).filter((key) => layer?.isOutdated(key, values[key]));
  for (const key of outdated)
    warnOfKept(ws, key, `To use the file's value, pass --revert, or run: ${updateCommand(key, values[key])}`);

  const limits = unlessOutdated(declared, 'limits', declared.limits);
  // An earlier release applies an old file's limits to the groups, but leaves the fact.
  const shared = readFactsCache(ws).facts['limits']?.value;
  const kept = declared.limits !== undefined && v.is(Limits, shared) ? shared : stored;
  const deleted = deletedHolders(ws, values);
  return {
    config: [...declared.config.filter((entry) => !outdated.includes(dottedKey(entry))), ...deleted.config],
    limits: limits ?? kept,
    sections: Object.fromEntries(SECTION_KEYS.map((key) => [key, unlessOutdated(declared, key, sections[key])])),
    facts: { 'cluster-file': digest, ...deleted.facts, ...(limits && { limits }) },
    outdated: refusal,
  };
}

/** The changes to the cluster, given those to this folder's config.yml, which may be outdated. */
export async function clusterChanges(
  { ws, config }: Pick<Declared, 'ws' | 'config'>,
  toFile: readonly ConfigChange[],
): Promise<ConfigChange[]> {
  const overrides = (await ws.settings()).facts?.overrides ?? {};
  return config.flatMap((entry) => {
    const key = dottedKey(entry);
    const change = toFile.find((one) => one.key === key);
    const shared = overrides[key];
    if (shared === undefined) return change ?? [];
    if (isSameValue(shared.value, entry.value)) return [];
    return { key, was: shared.value ?? undefined, becomes: change?.becomes ?? entry.value };
  });
}
