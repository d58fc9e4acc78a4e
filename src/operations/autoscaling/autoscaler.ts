/** The autoscaling step of the controller's check: measures, decides, and changes replica counts and group sizes. */
import { realPace } from '../../concurrency/clock.ts';
import { failureIn } from '../../errors.ts';
import { replicaPolicy } from '../../planning/autoscaling/labels.ts';
import type { Move } from '../../planning/autoscaling/spread.ts';
import type { ScalingState } from '../../planning/autoscaling/state.ts';
import type { NodeUsage, UsageCounters } from '../../planning/metrics/usage.ts';
import { EVICTED_LABEL } from '../../planning/nodes/spot.ts';
import type { Service } from '../../planning/tasks/workload.ts';
import { compressNames } from '../../range/compress.ts';
import { scalingRecord } from '../../swarm/autoscaling/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { CONNECTIONS_MAX } from '../../swarm/metrics/source.ts';
import { UsageReader } from '../../swarm/metrics/usage.ts';
import { setAvailability } from '../../swarm/tasks/drain.ts';
import { readServices } from '../../swarm/tasks/read-workload.ts';
import { revertAbandonedSurges, scaleService } from '../../swarm/tasks/surge.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type ClusterWorkload, readClusterWorkload } from '../volumes/inspect.ts';
import { announce, announceResizes } from '../groups/group-sizes.ts';
import { type ObservedGroups, scalingInput } from './input.ts';
import { moveTasks } from './move-tasks.ts';
import { decideSparingData } from './spare-data.ts';
import { canonical } from '../../planning/stacks/live.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';

/** Rates cover the time since the last check. Without one in `staleMs`, two samples are taken `apartMs` apart. */
const SAMPLES = { staleMs: 300_000, apartMs: 3_000 } as const;

/** What a decision leaves to the rest of its check. */
export interface Scaled {
  /** The nodes that the rounds remove. */
  readonly leaving: readonly string[];
  readonly moves: readonly Move[];
  readonly problems: readonly string[];
}
export const UNSCALED: Scaled = { leaving: [], moves: [], problems: [] };

const asksToScale = ({ labels }: Service): boolean => replicaPolicy(labels) !== null;

export class Autoscaler {
  readonly #everyMs: number;
  readonly #counters = new Map<string, UsageCounters>();
  #measuredAt = Number.NEGATIVE_INFINITY;
  /** Whether the last check found nothing that scales, and has cleared the record. */
  #isIdle = false;

  constructor(everyMs: number) {
    this.#everyMs = everyMs;
  }

  /** The check without access to the cloud. It takes the lease only if a service scales. */
  async scaleServices(ws: Workspace): Promise<void> {
    // The cluster may have no engines. Status reports an engine that does not answer.
    const services = await withSwarm(ws, ws.cluster(), readServices).catch(failureIn);
    if (!Array.isArray(services) || (this.#isIdle && !services.some(asksToScale))) return;
    await withLease(ws, async (leased) =>
      this.scale(leased, await withSwarm(leased, leased.cluster(), readClusterWorkload), null),
    );
  }

  /** Requires the lease. `cluster` and `groups` must have just been observed. */
  async scale(ws: Workspace, cluster: ClusterWorkload, groups: ObservedGroups | null): Promise<Scaled> {
    if (cluster.workload === null) return UNSCALED;
    const hasGroups = groups?.ctx.desired.groups.some(({ autoscale }) => autoscale) === true;
    const services = new Set(cluster.workload.services.filter(asksToScale).map(({ id }) => id));
    const isIdle = !hasGroups && services.size === 0;
    if (isIdle && this.#isIdle) return UNSCALED;
    this.#isIdle = false;
    const used = new Set(cluster.workload.tasks.flatMap(({ service, node }) => (services.has(service) ? node : [])));
    const nodes = cluster.rows.filter((row) => isAgentReady(row) && (hasGroups || used.has(row.dockerId)));
    return withSwarm(ws, ws.cluster(), async (swarm) => {
      const usage = await this.#measure(ws, swarm, new Set(nodes.map(({ name }) => name)));
      const stored = await scalingRecord.read(swarm);
      const input = scalingInput(groups, cluster, usage, stored.value, stored.now ?? ws.ports.now());
      if (groups !== null && (await undoInterrupted(ws, swarm, cluster, input.state))) return UNSCALED;
      const decision = await decideSparingData(ws, swarm, cluster, { ...input, everyMs: this.#everyMs });
      const { state, replicas, resizes, moves } = decision;
      for (const { service, to, why } of replicas) {
        const { id, name, replicas: from } = service;
        if (await scaleService(swarm, id, from, to))
          await announce(ws, swarm, [], `scale service ${name} from ${from} to ${to}: ${why}`);
      }
      await announceResizes(ws, swarm, resizes);
      if (canonical(state) !== canonical(stored.value)) await scalingRecord.write(swarm, state, stored);
      this.#isIdle = isIdle;
      return { leaving: resizes.flatMap(({ leaving }) => leaving), moves, problems: Object.values(state.problems) };
    });
  }

  /** Requires the lease. A move that fails is not repeated, and neither are the remaining ones in this check. */
  async move(ws: Workspace, moves: readonly Move[]): Promise<void> {
    for (const move of moves)
      await withSwarm(ws, ws.cluster(), async (swarm) => {
        const { service, from, why } = move;
        await scalingRecord.update(swarm, (state, now) => ({
          ...state,
          moved: { ...state.moved, [service.id]: now },
          movingFrom: from,
        }));
        await announce(ws, swarm, [from], `rebalance service ${service.name}: ${why}`);
        await moveTasks(swarm, move, ws.signal);
        await scalingRecord.update(swarm, (state) => ({ ...state, movingFrom: undefined }));
      });
  }

  async #measure(ws: Workspace, swarm: Swarm, names: ReadonlySet<string>): Promise<NodeUsage[]> {
    for (const name of this.#counters.keys()) if (!names.has(name)) this.#counters.delete(name);
    if (names.size === 0) return [];
    const isLast = names.size > CONNECTIONS_MAX;
    const reader = new UsageReader(
      { node: (name, call, params, options) => swarm.node(name, call, params, { ...options, isLast }) },
      this.#counters,
    );
    if (performance.now() - this.#measuredAt > SAMPLES.staleMs) {
      await reader.read([...names]);
      await realPace.sleep(SAMPLES.apartMs, ws.signal);
    }
    const { nodes } = await reader.read([...names]);
    this.#measuredAt = performance.now();
    return nodes;
  }
}

/** Takes back a removal or move that an earlier check did not finish. Returns whether there was one. */
async function undoInterrupted(
  ws: Workspace,
  swarm: Swarm,
  { rows }: ClusterWorkload,
  state: ScalingState,
): Promise<boolean> {
  const leaving = Object.values(state.groups).flatMap((group) => group.leaving);
  const affected = [...leaving, ...(state.movingFrom === undefined ? [] : [state.movingFrom])];
  if (affected.length === 0) return false;
  const staying = rows.flatMap(({ name, labels }) =>
    leaving.includes(name) && !(EVICTED_LABEL in labels) ? name : [],
  );
  await setAvailability(swarm, staying, 'active', ws.signal);
  await revertAbandonedSurges(swarm, affected, ws.ports.now());
  if (staying.length > 0)
    await announce(ws, swarm, staying, `keep ${compressNames(staying)}: the removal did not finish`);
  const groups = Object.entries(state.groups).map(([name, group]) => [
    name,
    group.leaving.length === 0 ? group : { ...group, leaving: [], failures: (group.failures ?? 0) + 1 },
  ]);
  await scalingRecord.update(swarm, () => ({ ...state, groups: Object.fromEntries(groups), movingFrom: undefined }));
  return true;
}
