/** Finds out what fills a node's disk. */
import * as v from 'valibot';

import { within } from '../../concurrency/clock.ts';
import { cmd, failureIn, isBeltError } from '../../errors.ts';
import type { Vitals } from '../../planning/metrics/vitals.ts';
import type { Problem } from '../../planning/problems/problem.ts';
import type { CheckContext } from '../../workspace/problem-check.ts';
import { formatBytes } from '../../range/bytes.ts';

const TIMEOUT_MS = 5_000;

const Bytes = v.optional(v.number(), 0);
const Total = v.nullish(v.object({ TotalSize: Bytes }));
/** The totals are new in API 1.52, which may leave out the lists. */
const Usage = v.object({
  ImageUsage: Total,
  VolumeUsage: Total,
  ContainerUsage: Total,
  LayersSize: Bytes,
  Volumes: v.nullish(v.array(v.object({ UsageData: v.nullish(v.object({ Size: Bytes }), {}) })), []),
  Containers: v.nullish(v.array(v.object({ SizeRw: Bytes })), []),
});

/** Docker reports an unknown size as -1. */
const sum = (sizes: readonly number[]): number => sizes.reduce((total, size) => total + Math.max(0, size), 0);

async function readUsage({ ws, swarm }: CheckContext, name: string): Promise<unknown> {
  try {
    return await swarm.engineOn(
      swarm.endpoint(name),
      { method: 'GET', path: '/system/df' },
      within(TIMEOUT_MS, ws.signal),
    );
  } catch {
    ws.signal.throwIfAborted();
    return null;
  }
}

/** Undefined if the agent has not measured the logs, or does not answer. */
async function readLogBytes({ swarm }: CheckContext, name: string): Promise<number | undefined> {
  const health = await swarm.node(name, 'node.health', {}, { timeoutMs: TIMEOUT_MS }).catch(failureIn);
  return isBeltError(health) ? undefined : health.storage?.logs;
}

/** Adds the sizes to `problem`, with the command for the largest part. */
export async function explainFullDisk(
  context: CheckContext,
  problem: Problem,
  { name, free, size, used = size - free }: Vitals['disks'][number] & { readonly name: string },
): Promise<Problem> {
  const message = `${problem.message} (${formatBytes(free)} of ${formatBytes(size)} free)`;
  const usage = v.safeParse(Usage, await readUsage(context, name));
  if (!usage.success) return { ...problem, message: `${message}, and Docker did not report what fills it` };

  const { ImageUsage, VolumeUsage, ContainerUsage, LayersSize, Volumes, Containers } = usage.output;
  const images = ImageUsage?.TotalSize ?? LayersSize;
  const volumes = VolumeUsage?.TotalSize ?? sum(Volumes.map(({ UsageData }) => UsageData.Size));
  const containers = ContainerUsage?.TotalSize ?? sum(Containers.map(({ SizeRw }) => SizeRw));
  const logs = await readLogBytes(context, name);
  const others = Math.max(0, used - images - volumes - containers - (logs ?? 0));

  const parts = [
    { what: 'images', bytes: images, command: cmd`belt image prune --dry-run` },
    { what: 'volumes', bytes: volumes, command: cmd`belt volume ls --all ${name}` },
    { what: 'containers', bytes: containers, command: cmd`belt --host ${name} docker ps --all --size` },
    {
      what: logs === undefined ? 'logs and other files' : 'other files',
      bytes: others,
      command: cmd`belt ssh ${name}`,
    },
  ];
  if (logs !== undefined) parts.push({ what: 'container logs', bytes: logs, command: cmd`belt ssh ${name}` });
  parts.sort((a, b) => b.bytes - a.bytes);

  return {
    ...problem,
    message: `${message}: ${parts.map(({ what, bytes }) => `${what} ${formatBytes(bytes)}`).join(', ')}`,
    commands: parts.slice(0, 1).map(({ command }) => command),
  };
}
