/** The generation of the cluster that a folder operates. The managers share it as a fact (machines/generation.ts). */
import * as v from 'valibot';

import { FIRST_GENERATION, type Generation, newestGeneration, oldestGeneration } from '../../machines/generation.ts';
import type { Facts } from '../../planning/facts/fact.ts';
import { StoredGeneration } from '../../schemas/restores.ts';
import { readRestoreFile } from '../../state/restore-file.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { readFactsCache } from '../facts/cache.ts';
import { GENERATION_FACT } from '../facts/place.ts';
import type { GenerationContext } from './context.ts';

export function generationIn(facts: Facts): Generation {
  const parsed = v.safeParse(StoredGeneration, facts[GENERATION_FACT]?.value);
  return parsed.success ? parsed.output : FIRST_GENERATION;
}

/** A backup may be that of a successor. Merely opening it must not give its generation to this folder's cluster. */
export function withoutGeneration({ [GENERATION_FACT]: _generation, ...facts }: Facts): Facts {
  return facts;
}

/** A folder that has found the successor's machines while its managers are down cannot learn the fact. */
function generationOfManagers(ws: GenerationContext): Generation {
  const { files, state } = ws.cluster();
  const managers = agentCacheIn(files.folder).managers.flatMap(({ name }) => state.machines[name] ?? []);
  return oldestGeneration(managers.length > 0 ? managers : Object.values(state.machines));
}

/** The generation without that of an unfinished restore. */
export const establishedGeneration = (ws: GenerationContext): Generation =>
  newestGeneration([generationIn(readFactsCache(ws).facts), generationOfManagers(ws)]);

/** The generation in which this folder acts, and with which it tags new machines. */
export function ownGeneration(ws: GenerationContext): Generation {
  const restoring = readRestoreFile(ws.cluster().files)?.generation;
  return newestGeneration([establishedGeneration(ws), restoring ?? FIRST_GENERATION]);
}
