/** Measures the resource usage of an idle cluster. */
import { setTimeout as sleep } from 'node:timers/promises';

import { beatMsOf } from '../../src/swarm-agent/session/liveness.ts';
import { type Fleet, NODE, type ResourceUsage, usageOf } from './fleet.ts';
import { baselineMb, residentMb } from './baseline.ts';
import type { InvariantMonitor } from './invariant-monitor.ts';

interface IdleContext {
  readonly fleet: Fleet;
  readonly watch: InvariantMonitor;
}

/** An upper bound on the time for a change to reach all workers, in ms. */
const PROPAGATION_MS = 8000;

/** Measures the leader's cost per 1,000 idle workers, and the cost of sending each worker one node's new key. */
async function idleCost(fleet: Fleet): Promise<string> {
  const { mesh, workers } = fleet.options;
  const leader = await fleet.leader();
  const sampleUsage = async (): Promise<ResourceUsage> => {
    const before = usageOf([leader]);
    await sleep(PROPAGATION_MS);
    const { cpuMs, outBytes, inBytes } = usageOf([leader]);
    return { cpuMs: cpuMs - before.cpuMs, outBytes: outBytes - before.outBytes, inBytes: inBytes - before.inBytes };
  };
  const idle = await sampleUsage();
  const per1000 = (value: number): number => (value / PROPAGATION_MS) * (1000 / workers);
  const summary =
    `${(100 * per1000(idle.cpuMs)).toFixed(1)} % of a core, ${per1000(idle.outBytes).toFixed(0)} KB/s out and ` +
    `${per1000(idle.inBytes).toFixed(0)} in for each 1,000 workers; ` +
    `a snapshot has ${(Number(await leader.send({ do: 'snapshot' })) / 1e6).toFixed(1)} MB`;
  if (!mesh) return summary;
  await fleet.operator.call(fleet.workers[0]!.machines[0]!.endpoint, 'node.rekey', {});
  const { outBytes } = await sampleUsage();
  return `${summary}; ${((outBytes - idle.outBytes) / workers).toFixed(0)} bytes to each worker per rotated node key`;
}

/** Measures heartbeat delay and the leader's resource usage. */
export async function measureIdle({ fleet, watch }: IdleContext): Promise<string> {
  const delays: number[] = [];
  const beatMs = beatMsOf(fleet.options.workers);
  for (let sample = 0; sample < 8; sample++) {
    await sleep(4000);
    for (const { role, silentMs } of await watch.nodes())
      if (role === 'worker') delays.push(Math.max(0, (silentMs ?? Number.POSITIVE_INFINITY) - beatMs));
  }
  delays.sort((a, b) => a - b);
  // Measure this last, when the activity from the preceding burst has settled.
  const cost = await watch.whilePaused(() => idleCost(fleet));
  const leader = residentMb((await fleet.leader()).pid!);
  const baseline = await baselineMb(fleet.harness, fleet.options.workers, NODE);
  return (
    `heartbeats late by ${Math.round(delays[Math.floor(delays.length * 0.99)] ?? 0)} ms, p99; ` +
    `${cost}; the leader has ${leader.toFixed(0)} MB, a bare TLS server with as many connections ${baseline.toFixed(0)}`
  );
}
