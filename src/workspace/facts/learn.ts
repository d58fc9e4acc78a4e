/** Updates a folder's cache from the cluster's facts. */
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../../errors.ts';
import { authorOf, type Facts, KEY_FILE, newestFacts } from '../../planning/facts/fact.ts';
import { baseOf, mergeFacts, type MergeInput } from '../../planning/facts/merge.ts';
import { quoteCommand } from '../../quote.ts';
import { clusterFiles } from '../../state/cluster.ts';
import { ClusterRecord, type RecordClient } from '../../swarm/records/cluster-record.ts';
import { FACTS_RECORD, FactsRecord } from '../../swarm-agent/protocol/facts.ts';
import { ownCertificate } from '../cluster-credentials.ts';
import { readFileSettings } from '../read-settings.ts';
import type { WorkspaceView } from '../workspace.ts';
import { readFactsCache, updateFactsCache } from './cache.ts';
import { mergeInputOf, projectOf } from './folder-values.ts';

export const factsRecord = new ClusterRecord<FactsRecord>(FACTS_RECORD, FactsRecord, {
  empty: { version: 1, facts: {} },
  tooLarge: () =>
    new BeltError('config', 'The settings are too large to store in the cluster', { hint: cmd`belt cluster config` }),
});

/** Whether the files are an operator's. Those of a token's checkout or of the controller are never published. */
export const isOperator = ({ choice, ports }: WorkspaceView): boolean =>
  choice.grant === undefined && !ports.env['BELT_CONTROLLER'];

export function operatorName(ws: WorkspaceView): string {
  const files = clusterFiles(ws.home, ws.clusterName);
  return existsSync(files.operatorCertificate) ? ownCertificate(files).name : 'an operator';
}

/** The command that gives the cluster this value. */
export function updateCommand(key: string, value: unknown): string {
  const text = typeof value === 'object' && value !== null ? JSON.stringify(value) : String(value ?? '');
  return quoteCommand(['belt', 'cluster', 'update', `${key}=${text}`]);
}

export function warnOfIgnored(ws: WorkspaceView, { facts, files }: MergeInput, ignored: readonly string[]): void {
  for (const key of ignored) {
    const fact = facts[key];
    const isKeyFile = key.startsWith(KEY_FILE);
    if (fact === undefined || (isKeyFile && files[key] === undefined)) continue;

    const setting = isKeyFile ? 'trust' : key;
    ws.tell(
      'setting_outdated',
      `The cluster keeps ${key} as set by ${authorOf(fact)}. To use this folder's value, run: ${updateCommand(setting, files[setting]?.value)}`,
    );
  }
}

/** Adds facts from the cluster or a backup to the cache. The first time, it also records the files' values. */
export async function cacheFacts(ws: WorkspaceView, facts: Facts): Promise<void> {
  if (Object.keys(facts).length === 0) return;
  updateFactsCache(ws, (cache) => ({ facts: newestFacts(facts, cache.facts) }));
  if (!isOperator(ws) || projectOf(ws) in readFactsCache(ws).bases) return;

  const settings = await readFileSettings(ws);
  updateFactsCache(ws, (cache) => {
    const input = mergeInputOf(ws, cache, settings);
    const { edits, ignored } = mergeFacts(input);
    warnOfIgnored(ws, input, ignored);
    const base = baseOf(input.files, Object.keys(edits));
    return { operator: operatorName(ws), bases: { [projectOf(ws)]: base, ...cache.bases } };
  });
}

/** Makes `ws.settings()` current with one read. It takes no lock, and writes only news. Rejects if the call fails. */
export async function learnFacts(ws: WorkspaceView, client: RecordClient): Promise<void> {
  const stored = await factsRecord.read(client);
  await cacheFacts(ws, stored.value.facts);
}
