/** Selects the facts in a folder's files, as the input of the merge. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

import { classOfKey } from '../../config/classes.ts';
import { withoutSecrets } from '../../config/config-problem.ts';
import type { FileSettings } from '../../config/settings.ts';
import { isGuard, KEY_FILE } from '../../planning/facts/fact.ts';
import type { FileValue, MergeInput, Origin } from '../../planning/facts/merge.ts';
import { trustRulesIn } from '../../planning/facts/stricter.ts';
import { clusterFiles } from '../../state/cluster.ts';
import type { FactsCache } from './cache.ts';
import type { FactsPlace } from './place.ts';

/** All facts share one record, so a larger value stays local. */
const VALUE_BYTES_MAX = 32_768;
const PUBLIC_KEY = /-----BEGIN ((?:RSA )?PUBLIC KEY)-----[\w+/=\s]+-----END \1-----/;

/** Identifies the project among those that use the cluster's folder. It stays the same if both are moved. */
export const projectOf = ({ home, clusterName }: FactsPlace): string =>
  path.relative(clusterFiles(home, clusterName).folder, path.dirname(home.projectFile ?? home.folder));

/** Whether a key is a fact, and its value has no secret inside, such as a token in `engine_config`. */
export function isShareable(key: string, value: unknown): boolean {
  if (classOfKey(key) !== 'fact') return false;
  const json = JSON.stringify(value);
  return json.length <= VALUE_BYTES_MAX && JSON.stringify(withoutSecrets(key, value)) === json;
}

/** Returns only a public key, because a rule may name the private one by mistake. */
function publicKeyIn(file: string): string | null {
  try {
    const stats = statSync(file);
    if (!stats.isFile() || stats.size > VALUE_BYTES_MAX) return null;
    return PUBLIC_KEY.exec(readFileSync(file, 'utf8'))?.[0].replaceAll('\r', '') ?? null;
  } catch {
    // The cluster may have the key. Otherwise cosign reports the file when an image requires it.
    return null;
  }
}

export function mergeInputOf(ws: FactsPlace, cache: FactsCache, settings: FileSettings): MergeInput {
  const files: Record<string, FileValue> = {};
  for (const [key, own] of Object.entries(settings)) if (isShareable(key, own.value)) files[key] = own;
  for (const { key } of trustRulesIn(files['trust']?.value)) {
    const value = publicKeyIn(path.resolve(path.dirname(ws.home.folder), key));
    if (value !== null) files[KEY_FILE + key] = { value, origin: 'project' };
  }

  const present: Origin[] = [];
  if (existsSync(clusterFiles(ws.home, ws.clusterName).config)) present.push('config');
  if (ws.home.projectFile !== null) present.push('project');

  const isMerged = (key: string): boolean => isGuard(key) || isShareable(key, settings[key]?.value ?? null);
  const facts = Object.fromEntries(Object.entries(cache.facts).filter(([key]) => isMerged(key)));
  const { requested, operator } = cache;
  return { files, present, facts, base: cache.bases[projectOf(ws)], requested, operator };
}
