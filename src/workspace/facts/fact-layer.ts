/** Puts the cached facts between the configuration files and the environment. It never contacts the cluster. */
import type { FactLayer, FileSettings, Sourced } from '../../config/settings.ts';
import { authorOf, isSameValue, valueDigest } from '../../planning/facts/fact.ts';
import { isOutdated, mergeFacts } from '../../planning/facts/merge.ts';
import { guardsIn } from '../../swarm-agent/protocol/facts.ts';
import { readFactsCache } from './cache.ts';
import { mergeInputOf } from './folder-values.ts';
import type { FactsPlace } from './place.ts';

export { readFactsCache };

export function factLayer(ws: FactsPlace, settings: FileSettings): FactLayer {
  const own = mergeInputOf(ws, readFactsCache(ws), settings);
  // The controller's file is itself a cluster record, which earlier releases also update (controller-config.ts).
  const input = ws.ports.env['BELT_CONTROLLER'] ? { ...own, facts: guardsIn(own.facts), base: undefined } : own;
  const merged = mergeFacts(input);

  const overrides: Record<string, Sourced> = {};
  for (const [key, value] of Object.entries(merged.overrides)) {
    const fact = input.facts[key];
    if (fact) overrides[key] = { value, source: `set by ${authorOf(fact)}`, fromFile: true, fromCluster: true };
  }

  // `apply` copies a cluster file's keys into config.yml, so that file is their base.
  const isDeclaredOutdated = (key: string, value: unknown): boolean => {
    const fact = input.facts[key];
    if (ws.choice.revert === true) return false;
    const before = input.files[key]?.value;
    if (fact === undefined || (isSameValue(value, before) && !(key in overrides))) return false;
    return isOutdated({ value, origin: 'project' }, valueDigest(before), fact, input.operator);
  };
  return { overrides, isOutdated: isDeclaredOutdated };
}
