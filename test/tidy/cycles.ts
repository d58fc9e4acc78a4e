/** The folders of these layers form no cycle. `src/operations/` has a fixed order instead, in features.ts. */
import type { Source } from './source.ts';

const LAYERS = ['src/planning/', 'src/swarm/', 'src/workspace/'];

/** Null for a file outside the layers' folders. The files directly in a layer are its shared core. */
function folderOf(path: string): string | null {
  const layer = LAYERS.find((one) => path.startsWith(one));
  const [folder, file] = layer === undefined ? [] : path.slice(layer.length).split('/');
  return file === undefined ? null : `${layer}${folder}/`;
}

/** Returns one import for each pair of folders on a cycle. Type-only and dynamic imports count too. */
export function folderCycles(sources: readonly Source[]): string[] {
  const edges = new Map<string, Map<string, string>>();
  for (const { path, imports } of sources)
    for (const { ours, target } of imports) {
      const from = folderOf(path);
      const to = ours ? folderOf(target) : null;
      if (from === null || to === null || from === to) continue;
      edges.set(from, (edges.get(from) ?? new Map()).set(to, `${path}: imports ${target}`));
    }

  const leadsTo = (start: string, goal: string): boolean => {
    const seen = new Set([start]);
    for (const folder of seen) for (const next of edges.get(folder)?.keys() ?? []) seen.add(next);
    return seen.has(goal);
  };
  return [...edges].flatMap(([from, targets]) =>
    [...targets].filter(([to]) => leadsTo(to, from)).map(([, example]) => `${example}, which leads back to ${from}`),
  );
}
