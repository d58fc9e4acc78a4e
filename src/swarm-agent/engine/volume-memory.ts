/**
 * Remembers which volumes the engine had, to notice that it runs with another data directory, as when a disk fails to
 * mount. That directory has no Swarm state, so the engine joins under a new ID. Its engine ID is no evidence, because
 * Docker 20.10 stores that in /etc.
 */
import { readdir } from 'node:fs/promises';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';

import { FACT_LIMITS, type InfoFacts } from '../../schemas/engine-facts.ts';
import { readText, writeText } from '../identity/files.ts';

const Memory = v.object({
  /** belt's node, and the Docker ID under which it had the volumes. */
  node: v.string(),
  dockerId: v.string(),
  volumes: v.array(v.string()),
  missing: v.array(v.string()),
});
type Memory = v.InferOutput<typeof Memory>;
const MemoryFile = v.pipe(v.string(), v.parseJson(), Memory);

const ANONYMOUS = /^[0-9a-f]{64}$/;

/** Null if the directory cannot be read. */
async function listVolumes(dataRoot: string): Promise<string[] | null> {
  try {
    const entries = await readdir(path.join(dataRoot, 'volumes'), { withFileTypes: true });
    const named = entries.filter((one) => (one.isDirectory() || one.isSymbolicLink()) && !ANONYMOUS.test(one.name));
    return named.map(({ name }) => name).sort();
  } catch {
    return null;
  }
}

/** A volume that disappears during one membership was deleted, so it is not missing. */
export function missingFrom(memory: Memory | null, dockerId: string | null, present: readonly string[]): string[] {
  if (memory === null) return [];

  const expected = memory.dockerId === dockerId ? memory.missing : [...memory.missing, ...memory.volumes];
  const found = new Set(present);
  return [...new Set(expected)].filter((name) => !found.has(name));
}

export interface VolumeLook {
  /** The file that keeps the memory. It must not be in Docker's data directory. */
  readonly file: string;
  readonly node: string;
  readonly dataRoot: string;
  readonly info: Pick<InfoFacts, 'state' | 'nodeId'>;
}

/** Returns the missing volumes, and updates the memory. Undefined if Docker's volumes cannot be listed. */
export async function noteVolumes({ file, node, dataRoot, info }: VolumeLook): Promise<string[] | undefined> {
  const volumes = await listVolumes(dataRoot);
  if (volumes === null) return undefined;

  const saved = v.safeParse(MemoryFile, readText(file));
  const memory = saved.success && saved.output.node === node ? saved.output : null;
  const missing = missingFrom(memory, info.nodeId, volumes);

  const next = { node, dockerId: info.nodeId, volumes, missing };
  try {
    if (info.state === 'active' && info.nodeId !== null && !isDeepStrictEqual(next, memory))
      writeText(file, JSON.stringify(next));
  } catch {
    // The disk is full. The former memory gives the same answer, and the next look tries again.
  }
  return missing.slice(0, FACT_LIMITS.volumes);
}
