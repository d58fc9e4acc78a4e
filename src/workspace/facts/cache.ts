/** `facts.json`: the cluster's facts as this folder last saw them, and what its own files contained then. */
import { existsSync, readFileSync } from 'node:fs';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { isUnwritable, replaceFileSync } from '../../files/atomic-file.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { StoredGeneration } from '../../schemas/restores.ts';
import { clusterExists } from '../../state/cluster.ts';
import { StoredFacts } from '../../swarm-agent/protocol/facts.ts';
import { factsFile, type FactsPlace, GENERATION_FACT, noticeFacts, unwrittenCaches } from './place.ts';

const Base = v.record(
  v.string(),
  v.object({ digest: v.nullable(v.string()), origin: v.picklist(['config', 'project']) }),
);

const FactsCache = v.object({
  version: v.picklist([1, 2]),
  facts: StoredFacts,
  /** The name in this folder's certificate. */
  operator: v.string(),
  /** One base for each project that uses the folder, because each has its own `.belt.yml`. */
  bases: v.record(v.string(), Base),
  /** When a command set each key that is not published yet, ms since 1970. */
  requested: v.record(v.string(), v.number()),
  /** The digests of the facts without a configuration key, as this folder last set them. */
  applied: v.record(v.string(), v.string()),
});
export type FactsCache = Readonly<v.InferOutput<typeof FactsCache>>;

const EMPTY: FactsCache = { version: 1, facts: {}, operator: '', bases: {}, requested: {}, applied: {} };

const textIn = (file: string): string | null => (existsSync(file) ? readFileSync(file, 'utf8') : null);

/** A command reads the file many times, and it rarely changes. */
let lastParsed: { readonly text: string; readonly cache: FactsCache } | undefined;

function parse(text: string, file: string): FactsCache {
  if (lastParsed?.text === text) return lastParsed.cache;

  refuseNewerJson(text, 2, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), FactsCache), text);
  if (parsed.success) {
    lastParsed = { text, cache: parsed.output };
    return parsed.output;
  }
  throw new BeltError('state_damaged', `${file} is corrupt`, {
    hint: { commands: [cmd`rm ${file}`], text: 'The next command reads the settings from the cluster again.' },
  });
}

/** Throws `state_damaged` and `state_newer`. */
export function readFactsCache(ws: FactsPlace): FactsCache {
  const file = factsFile(ws);
  const stored = textIn(file);
  const unwritten = unwrittenCaches.get(file);
  const text = unwritten?.replaces === stored ? unwritten.text : stored;

  const cache = text === null ? EMPTY : parse(text, file);
  noticeFacts(file, JSON.stringify(cache.facts));
  return cache;
}

/** belt 0.7 would take machines with aliases for unknown ones, so it must not open the folder of such a cluster. */
function requiredVersion({ facts }: FactsCache): FactsCache['version'] {
  const generation = facts[GENERATION_FACT]?.value;
  return v.is(StoredGeneration, generation) && generation.hasAliases ? 2 : 1;
}

/** The file of a folder that knows these facts, and has compared no file of its own with them. */
export function encodeFacts(facts: FactsCache['facts']): string {
  const cache = { ...EMPTY, facts };
  return `${JSON.stringify({ ...cache, version: requiredVersion(cache) })}\n`;
}

/** Writes the cache if it has changed. In a dry run or a read-only folder, only this process sees the change. */
export function updateFactsCache(ws: FactsPlace, change: (cache: FactsCache) => Partial<FactsCache>): void {
  if (!clusterExists(ws.home, ws.clusterName)) return;
  const file = factsFile(ws);
  const before = readFactsCache(ws);
  const changed = { ...before, ...change(before) };
  const cache = v.parse(FactsCache, { ...changed, version: requiredVersion(changed) });
  const text = `${JSON.stringify(cache)}\n`;
  const replaces = textIn(file);

  noticeFacts(file, JSON.stringify(cache.facts));
  unwrittenCaches.set(file, { text, replaces });
  if (ws.choice.dryRun === true) return;
  try {
    if (text !== replaces) replaceFileSync(file, text);
    unwrittenCaches.delete(file);
  } catch (error) {
    if (!isUnwritable(error)) throw error;
  }
}
