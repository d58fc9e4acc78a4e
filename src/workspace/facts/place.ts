/** Where a folder caches its cluster's facts, and whether they have changed. Every command loads this file. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { clusterFiles } from '../../state/cluster.ts';
import type { Home } from '../../state/find-home.ts';

/** The parts of a workspace that select the facts. */
export interface FactsPlace {
  readonly home: Home;
  readonly clusterName: string;
  readonly ports: { readonly cwd: string; readonly env: Readonly<Record<string, string | undefined>> };
  readonly choice: { readonly dryRun?: boolean | undefined; readonly revert?: boolean | undefined };
}

/** The fact that holds the cluster's generation (machines/generation.ts). */
export const GENERATION_FACT = 'generation';

export const factsFile = ({ home, clusterName }: FactsPlace): string =>
  path.join(clusterFiles(home, clusterName).folder, 'facts.json');

/** The caches that could not be written, by file. Each is valid while the file has the text that it `replaces`. */
export const unwrittenCaches = new Map<string, { readonly text: string; readonly replaces: string | null }>();

export const hasFactsCache = (ws: FactsPlace): boolean =>
  unwrittenCaches.has(factsFile(ws)) || existsSync(factsFile(ws));

const lastSeen = new Map<string, string>();
let generation = 0;

/** Grows when this process sees other facts. A command has several workspaces, and all must then reread settings. */
export const factsGeneration = (): number => generation;

export function noticeFacts(file: string, json: string): void {
  if ((lastSeen.get(file) ?? '{}') === json) return;
  lastSeen.set(file, json);
  generation += 1;
}
