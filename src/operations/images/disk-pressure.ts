/** The controller's duty that removes unused images from nodes that are short of disk, as `belt image prune` does. */
import { runAll } from '../../concurrency/run-all.ts';
import { compressNames } from '../../range/compress.ts';
import { counted } from '../../range/counted.ts';
import { isAlmostFull, isUnderPressure } from '../../planning/images/disk-space.ts';
import type { Health } from '../../planning/swarm/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';

/** The time between two rounds over all nodes. It grows with their number, ms. */
const INTERVAL_MS = { least: 60_000, perNode: 200 } as const;
const ASK = { concurrency: 50, ms: 3_000 } as const;

/** The health of every reachable node that has an engine. */
export async function engineHealths(
  swarm: Swarm,
  signal: AbortSignal,
): Promise<(Health & { readonly name: string })[]> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const outcomes = await runAll(
    nodes.filter((row) => row.engine === 'docker' && isAgentReady(row)),
    ({ name, role }) => swarm.node(name, 'node.health', {}, { timeoutMs: ASK.ms, isLast: role === 'worker' }),
    { limit: ASK.concurrency, signal, nameOf: ({ name }) => name },
  );
  return outcomes.flatMap((one) => (one.ok ? { ...one.value, name: one.name } : []));
}

/** The last round of each cluster folder. */
const rounds = new Map<string, { readonly nextAt: number; readonly problem: string | null }>();

/** Returns a problem if a disk is read-only, or is almost full and has no unused image left. */
export async function relieveDiskPressure(ws: Workspace): Promise<string | null> {
  const { folder } = ws.cluster().files;
  const last = rounds.get(folder);
  if (last !== undefined && ws.ports.now() < last.nextAt) return last.problem;
  const healths = await withSwarm(ws, ws.cluster(), (swarm) => engineHealths(swarm, ws.signal));
  const pressed = healths.filter(({ storage }) => isUnderPressure(storage));
  const relieved =
    pressed.length === 0
      ? []
      : await prune(
          ws,
          pressed.map(({ name }) => name),
        );
  const full = pressed.flatMap(({ name, storage }) => (isAlmostFull(storage) && !relieved.includes(name) ? name : []));
  const readOnly = healths.flatMap(({ name, storage }) => (storage?.isReadOnly ? name : []));
  const problems: string[] = [];
  if (full.length > 0) problems.push(`The disk of ${compressNames(full)} is almost full, and no image can be removed`);
  if (readOnly.length > 0) problems.push(`The disk of ${compressNames(readOnly)} is read-only`);
  const problem = problems.join('. ') || null;
  rounds.set(folder, {
    nextAt: ws.ports.now() + Math.max(INTERVAL_MS.least, healths.length * INTERVAL_MS.perNode),
    problem,
  });
  return problem;
}

/** The lease keeps a deployment from requiring an image meanwhile. Returns the nodes on which images were removed. */
function prune(whole: Workspace, names: readonly string[]): Promise<string[]> {
  return withLeasedSwarm(whole, async (ws, swarm) => {
    const { pruneNodes } = await import('./prune-images.ts');
    const pruned = (await pruneNodes(ws, swarm, names)).flatMap((one) => (one.ok && one.value > 0 ? one : []));
    const on = pruned.map(({ name }) => name);
    const why = `low disk space: removed ${counted(
      pruned.reduce((sum, { value }) => sum + value, 0),
      'unused image',
    )}`;
    if (on.length > 0) await journalDecision(swarm, { action: 'image prune', on, why });
    return on;
  });
}
