/** Keeps stateful tasks with their data while machines restart outside a rolling plan. */
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { placeHolds, releaseHolds } from '../../swarm/volumes/holds.ts';
import { type DataVerdict, describeHolds, judgeImpacts } from '../../planning/volumes/guard.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type Inspection, mayHoldData, readClusterWorkload } from './inspect.ts';

/** How long a machine may take to restart and run its held tasks again, ms. */
const RESTART_TIMEOUT_MS = 600_000;

const judgeRestart = ({ hosts, workload }: Inspection): DataVerdict =>
  judgeImpacts(new Map(hosts.map(({ name }) => [name, 'restarted'])), hosts, workload);

const heldNodes = ({ holds }: DataVerdict): string[] => [...new Set(holds.map(({ node }) => node))];

/** The downtime of each held service, and the services that cannot be held. */
export function restartWarnings(inspection: Inspection, act: 'reboot' | 'resize'): string[] {
  const verdict = judgeRestart(inspection);
  const notes = describeHolds(verdict.holds, [{ do: act, on: heldNodes(verdict) }]);
  return [...verdict.objections.map(({ text }) => text), ...notes];
}

/**
 * Runs `restart` with the stateful tasks on the inspected machines held, and waits until they run again. It never
 * refuses, because a restart may be the repair. `restart` resolves with one outcome per machine.
 */
export async function withHolds<T extends { readonly name: string; readonly ok: boolean }>(
  ws: WorkspaceView,
  inspection: Inspection,
  act: 'reboot' | 'resize',
  restart: () => Promise<T[]>,
): Promise<T[]> {
  const names = heldNodes(judgeRestart(inspection));
  for (const warning of restartWarnings(inspection, act)) ws.tell('work_moves', warning);
  const { hosts, workload } = inspection;
  if (workload === null || names.length === 0) return restart();
  const [stale, before] = await withSwarm(
    ws,
    ws.cluster(),
    async (swarm) => [await placeHolds(swarm, hosts, workload, false), await agentStarts(swarm, names)] as const,
  );
  const outcomes = await restart();
  // A new connection is needed: a machine can come back with another address.
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const done = names.filter((name) => outcomes.some((outcome) => outcome.name === name && outcome.ok));
    const after = await agentStarts(swarm, done);
    // Some drivers resize a running machine, and then its tasks never stop.
    const restarted = done.filter((name) => act === 'reboot' || after.get(name) !== before.get(name));
    const nodeIds = new Set(hosts.filter(({ name }) => restarted.includes(name)).map(({ dockerId }) => dockerId));
    const ended = workload.tasks.filter(({ id, node }) => stale.has(id) && nodeIds.has(node)).map(({ id }) => id);
    await awaitHeldTasks(ws, swarm, done, new Set(ended));
  });
  return outcomes;
}

/** Keeps the stateful tasks of machines that are drained, stopped or leave from starting elsewhere without their data. */
export async function holdServices(ws: WorkspaceView, { hosts, workload }: Inspection, leaves = false): Promise<void> {
  if (workload === null || ws.choice.allowDataLoss) return;
  // A pinned service already waits for its node.
  const unpinned = { ...workload, services: workload.services.filter(({ pinned }) => !pinned) };
  await withSwarm(ws, ws.cluster(), (swarm) => placeHolds(swarm, hosts, unpinned, leaves));
}

/** When the agent of each machine started; null if it does not answer. */
async function agentStarts(swarm: Swarm, names: readonly string[]): Promise<Map<string, string | null>> {
  const starts = new Map<string, string | null>();
  for (const name of names)
    starts.set(name, (await swarm.node(name, 'node.facts', {}).catch(() => null))?.startedAt ?? null);
  return starts;
}

/** Waits until the held tasks on `names` run again, and releases their holds. Rejects with `timeout`. */
function awaitHeldTasks(
  ws: WorkspaceView,
  swarm: Swarm,
  names: readonly string[],
  stale: ReadonlySet<string> = new Set(),
): Promise<void> {
  return ws.during('look', `Waiting for services on ${compressNames(names)}`, null, (report) =>
    releaseHolds(swarm, names, {
      timeoutMs: RESTART_TIMEOUT_MS,
      signal: ws.signal,
      stale,
      report: (note) => report({ note }),
    }),
  );
}

/** Releases the holds that waited for `names`, which were started or removed. Does nothing without quorum. */
export async function releaseHoldsOn(ws: WorkspaceView, names: readonly string[]): Promise<void> {
  if (!mayHoldData(ws.cluster(), names)) return;
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const { workload } = await readClusterWorkload(swarm);
    if (workload?.services.some(({ held }) => held) === true) await awaitHeldTasks(ws, swarm, names);
  });
}
