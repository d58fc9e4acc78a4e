/** Measures the resource usage of an idle cluster. */
import { setTimeout as sleep } from 'node:timers/promises';

import { beatMsOf } from '../../src/swarm-agent/session/liveness.ts';
import { type Fleet, NODE, type Used, usedBy } from './fleet.ts';
import { floorMb, residentMb } from './floor.ts';
import type { Watch } from './watch.ts';

interface IdleContext {
  readonly fleet: Fleet;
  readonly watch: Watch;
}

/** An upper bound on the time for a change to reach all workers, in ms. */
const PROPAGATION_MS = 8000;

/** Measures the leader's cost per 1,000 idle workers, and the cost of sending each worker one node's new key. */
async function idleCost(fleet: Fleet): Promise<string> {
  const { mesh, workers } = fleet.options;
  const leader = await fleet.leader();
  const spent = async (): Promise<Used> => {
    const before = usedBy([leader]);
    await sleep(PROPAGATION_MS);
    const { cpuMs, outBytes, inBytes } = usedBy([leader]);
    return { cpuMs: cpuMs - before.cpuMs, outBytes: outBytes - before.outBytes, inBytes: inBytes - before.inBytes };
  };
  const idle = await spent();
  const per1000 = (value: number): number => (value / PROPAGATION_MS) * (1000 / workers);
  const summary =
    `${(100 * per1000(idle.cpuMs)).toFixed(1)} % of a core, ${per1000(idle.outBytes).toFixed(0)} KB/s out and ` +
    `${per1000(idle.inBytes).toFixed(0)} in for each 1,000 workers; ` +
    `a snapshot has ${(Number(await leader.ask({ do: 'snapshot' })) / 1e6).toFixed(1)} MB`;
  if (!mesh) return summary;
  await fleet.operator.call(fleet.workers[0]!.machines[0]!.endpoint, 'node.rekey', {});
  const { outBytes } = await spent();
  return `${summary}; ${((outBytes - idle.outBytes) / workers).toFixed(0)} bytes to each worker per rotated node key`;
}

/** Measures heartbeat delay and the leader's resource usage. */
export async function measureIdle({ fleet, watch }: IdleContext): Promise<string> {
  const late: number[] = [];
  const beatMs = beatMsOf(fleet.options.workers);
  for (let sample = 0; sample < 8; sample++) {
    await sleep(4000);
    for (const { role, silentMs } of await watch.nodes())
      if (role === 'worker') late.push(Math.max(0, (silentMs ?? Number.POSITIVE_INFINITY) - beatMs));
  }
  late.sort((a, b) => a - b);
  // Measure this last, when the activity from the preceding burst has settled.
  const cost = await watch.rest(() => idleCost(fleet));
  const leader = residentMb((await fleet.leader()).pid!);
  const floor = await floorMb(fleet.harness, fleet.options.workers, NODE);
  return (
    `heartbeats late by ${Math.round(late[Math.floor(late.length * 0.99)] ?? 0)} ms, p99; ` +
    `${cost}; the leader has ${leader.toFixed(0)} MB, a bare TLS server with as many connections ${floor.toFixed(0)}`
  );
}
