/** Stores the edits of a folder's files in the cluster. */
import { whileFailing } from '../../concurrency/poll.ts';
import {
  authorOf,
  type Facts,
  type FactValues,
  isAccessKey,
  isGuard,
  isSameValue,
  KEY_FILE,
  newestFacts,
  valueDigest,
  withValues,
} from '../../planning/facts/fact.ts';
import { baseOf, mergeFacts, type MergeInput } from '../../planning/facts/merge.ts';
import { changeOfEdits, factsOfChange } from '../../planning/facts/withdrawals.ts';
import { CONFLICTS, type RecordClient } from '../../swarm/records/cluster-record.ts';
import { readFileSettings } from '../read-settings.ts';
import type { WorkspaceView } from '../workspace.ts';
import { readFactsCache, updateFactsCache } from './cache.ts';
import { updateControllerConfig } from './controller-config.ts';
import { isShareable, mergeInputOf, projectOf } from './folder-values.ts';
import { cacheFacts, factsRecord, isOperator, learnFacts, operatorName, warnOfIgnored } from './learn.ts';
import { GENERATION_FACT } from './place.ts';
import { failureIn, isBeltError } from '../../errors.ts';

/** Chooses facts that have no configuration key. It runs again if another operator changes the record first. */
export type FactChoice = (facts: Facts) => FactValues;

function warnOfReplaced(ws: WorkspaceView, { facts, base, operator, requested }: MergeInput, edits: FactValues): void {
  for (const key of Object.keys(edits)) {
    const fact = facts[key];
    if (fact === undefined || fact.value === null) continue;

    // `cluster update trust=…` does not name the key files that it stores.
    const isUnnamedGuard = key.startsWith(KEY_FILE) || (isGuard(key) && !(key in requested));
    if (isUnnamedGuard || fact.by !== operator || base?.[key]?.digest !== valueDigest(fact.value))
      ws.tell('setting_replaced', `Changed the cluster's ${key}, which was set by ${authorOf(fact)}`);
  }
}

function withEdits(facts: Facts, edits: FactValues, { base, requested, operator }: MergeInput, at: number): Facts {
  return Object.entries(edits).reduce((all, [key, value]) => {
    const isInherited = !(key in requested) && (base === undefined || base[key]?.digest === null);
    return withValues(all, { [key]: value }, { by: operator, at, isInherited: isInherited || undefined });
  }, facts);
}

type Stored = NonNullable<Awaited<ReturnType<typeof factsRecord.read>>>;

/** Writes the record if it differs, and returns the changed keys. */
async function storeFacts(ws: WorkspaceView, client: RecordClient, facts: Facts, stored: Stored): Promise<string[]> {
  const changed = Object.entries(facts).filter(([key, fact]) => !isSameValue(fact, stored.value.facts[key]));
  if (changed.length === 0) return [];

  // The controller comes first, because a rerun only finds the changes that the record lacks.
  await updateControllerConfig(client, Object.fromEntries(changed));
  await factsRecord.write(client, { version: 1, facts }, stored);

  // A restored cluster starts without the record, and filling it in again changes no setting.
  const isRestored = Object.keys(stored.value.facts).length === 0 && GENERATION_FACT in facts;
  const before = isRestored ? readFactsCache(ws).facts : stored.value.facts;
  await (await import('./journal-facts.ts')).journalFacts(ws, client, before, facts);
  return changed.map(([key]) => key);
}

/**
 * Learns the facts, and stores those again that a restore or a rebuild has taken back. Otherwise they would apply only
 * in the folders that have cached them. Edits of this folder's files stay unpublished.
 */
export async function reconcileFacts(ws: WorkspaceView, client: RecordClient): Promise<void> {
  const stored = await factsRecord.read(client);
  await cacheFacts(ws, stored.value.facts);
  if (ws.choice.dryRun === true || !isOperator(ws)) return;

  // After a failure, the next publication stores them.
  const facts = newestFacts(stored.value.facts, readFactsCache(ws).facts);
  const keys = await storeFacts(ws, client, facts, stored).catch(failureIn);
  if (!isBeltError(keys) && keys.length > 0)
    ws.tell('setting_replaced', `The cluster lacked the latest changes of ${keys.join(', ')}, so belt stored them`);
}

async function publishOnce(ws: WorkspaceView, client: RecordClient, choose: FactChoice): Promise<void> {
  const stored = await factsRecord.read(client);
  const settings = await readFileSettings(ws);
  const cache = readFactsCache(ws);
  const known = newestFacts(stored.value.facts, cache.facts);

  const operator = operatorName(ws);
  const at = stored.now ?? ws.ports.now();
  const input = mergeInputOf(ws, { ...cache, facts: known, operator }, settings);
  const { edits, ignored } = mergeFacts(input);
  const edited = withEdits(known, edits, input, at);
  const withdrawals = factsOfChange(edited, changeOfEdits(known, edited, Object.keys(edits)), at);
  const facts = withValues(edited, { ...choose(known), ...withdrawals }, { by: operator, at });

  const changed = await storeFacts(ws, client, facts, stored);
  if (changed.some(isAccessKey)) ws.unsaved.hasAccessChange = true;

  updateFactsCache(ws, (latest) => ({
    operator,
    facts: newestFacts(facts, latest.facts),
    bases: { ...latest.bases, [projectOf(ws)]: baseOf(input.files) },
    requested: Object.fromEntries(Object.entries(latest.requested).filter(([key, at]) => cache.requested[key] !== at)),
  }));
  warnOfIgnored(ws, input, ignored);
  warnOfReplaced(ws, input, edits);
}

/**
 * Publishes this folder's edits, and learns the other facts. It requires no lease. A dry run, a token and the
 * controller only learn. Rejects if a call fails.
 */
export function publishFacts(ws: WorkspaceView, client: RecordClient, choose: FactChoice = () => ({})): Promise<void> {
  if (ws.choice.dryRun === true || !isOperator(ws)) return learnFacts(ws, client);
  return whileFailing('refused', () => publishOnce(ws, client, choose), CONFLICTS, ws.signal);
}

/** Marks keys that a command has just written to config.yml as edits, even if the file already had these values. */
export async function requestKeys(
  ws: WorkspaceView,
  keys: readonly string[],
  { withKeyFiles = false } = {},
): Promise<void> {
  const shared = keys.filter((key) => isShareable(key, null));
  if (shared.length === 0) return;
  if (withKeyFiles && shared.includes('trust')) {
    const { files } = mergeInputOf(ws, readFactsCache(ws), await readFileSettings(ws));
    shared.push(...Object.keys(files).filter((key) => key.startsWith(KEY_FILE)));
  }

  updateFactsCache(ws, ({ requested, facts }) => {
    // This computer's clock may be behind the leader's.
    const times = shared.map((key) => [key, Math.max(ws.ports.now(), facts[key]?.at ?? 0)] as const);
    return { requested: { ...requested, ...Object.fromEntries(times) } };
  });
}

/** Sets facts that have no configuration key in the cache. The next publication stores them in the cluster. */
export function noteFacts(ws: WorkspaceView, values: FactValues): void {
  const digests = Object.entries(values).map(([key, value]) => [key, valueDigest(value)] as const);
  updateFactsCache(ws, ({ facts, applied }) => ({
    facts: withValues(facts, values, { by: operatorName(ws), at: ws.ports.now() }),
    applied: { ...applied, ...Object.fromEntries(digests) },
  }));
}
