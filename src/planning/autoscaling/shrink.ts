/** Chooses the nodes that a group can do without. Pure. */
import { regionOf } from '../groups/regions.ts';
import { isPinLabel } from '../volumes/pin-label.ts';
import type { Packing } from './packing.ts';
import type { Pool } from './pool.ts';
import { type Host, isMovable, MEASURES, sum } from './snapshot.ts';
import { lowMark } from './state.ts';

/** The share of a group that one decision may remove. */
const STEP = 0.25;
/** The search ends after this many nodes whose tasks fit nowhere else. */
const MISSES_MAX = 50;
/** A group gives up its last node only below this use, in percent of one core. */
const IDLE_CPU = 10;
/** A job's task that has waited this long is the placeholder of a failed run (planning/docker/jobs.ts). */
const JOB_START_MS = 3_600_000;

function mustStay({ node, tasks }: Host, now: number): boolean {
  if (node.role === 'manager' || Object.keys(node.labels).some(isPinLabel)) return true;
  return tasks.some(({ service, task }) =>
    service.mode === 'job'
      ? task.state === 'running' || now - task.at < JOB_START_MS
      : service.mode === 'replicated' && (!isMovable(service) || service.updating),
  );
}

/** Returns the nodes in the order of their removal: from the largest region, those with the fewest tasks. */
export function spareNodes(pool: Pool, nodes: Packing, kept: ReadonlySet<string>, now: number): string[] {
  const { hosts, policy, target, group, members } = pool;
  // Nodes that an operator has drained do not count towards the minimum.
  const max = Math.min(hosts.length - policy.min, Math.max(1, Math.floor(target * STEP)));
  if (max <= 0 || hosts.some(({ measured }) => measured === null)) return [];
  const bins = new Map(nodes.bins.map((bin) => [bin.node, bin]));
  const places = new Map(members.map((member) => [member.name, regionOf(group, member)]));
  const regions = [...Map.groupBy(hosts, ({ name }) => places.get(name)).values()].map((all) => ({
    size: all.length,
    queue: all
      .filter((host) => !kept.has(host.name) && !mustStay(host, now))
      .sort((a, b) => b.tasks.length - a.tasks.length),
  }));
  let loads = MEASURES.map((key) => ({
    key,
    used: sum(hosts, ({ measured }) => measured?.used[key] ?? 0),
    total: sum(hosts, ({ measured }) => measured?.total[key] ?? 0),
  }));
  // Each region has its own load balancer, which requires a member.
  const min = Number(policy.min >= group.regions.length);
  const spare: string[] = [];
  for (let misses = 0; spare.length < max && misses < MISSES_MAX;) {
    const [region] = regions
      .filter(({ queue, size }) => queue.length > 0 && size > min)
      .sort((a, b) => b.size - a.size);
    const host = region?.queue.pop();
    if (region === undefined || !host?.measured) break;
    const [bin, measured] = [bins.get(host.node), host.measured];
    // This decision already counts on the node for other tasks.
    if (bin?.services.length !== host.tasks.length) continue;
    const moving = host.tasks
      .filter(({ service }) => service.mode === 'replicated')
      .map(({ service, load }) => ({ service, bytes: load.memory }))
      .sort((a, b) => b.service.reserves.memory - a.service.reserves.memory || b.bytes - a.bytes);
    // The memory of the system and of global tasks goes with the node.
    const freed = { cpu: 0, memory: measured.used.memory - sum(moving, ({ bytes }) => bytes) };
    const after = loads.map(({ key, used, total }) => ({
      key,
      used: used - freed[key],
      total: total - measured.total[key],
    }));
    const isLow = after.every(({ key, used, total }) =>
      total > 0 ? 100 * used <= lowMark(policy[key]) * total : key === 'memory' || used < IDLE_CPU,
    );
    if (!isLow) continue;
    if (nodes.evacuate(bin, moving)) {
      spare.push(host.name);
      region.size -= 1;
      loads = after;
    } else misses += 1;
  }
  return spare;
}
