/** Reads the time of the cluster. Whatever signs a certificate or finds one expired asks here first. */
import { type ClockOffsets, commonOffset, requireSameTime } from './clock-skew.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { vitalsOf } from '../../planning/metrics/vitals.ts';
import type { Swarm } from './swarm.ts';
import { gather } from '../../concurrency/fan-out.ts';

const ASKED_MAX = 5;
const TIMEOUT_MS = 5_000;

const readings = new WeakMap<Swarm, Promise<ClockOffsets>>();

async function readOffset(swarm: Swarm, name: string, now: () => number): Promise<[string, number][]> {
  const from = now();
  const answer = await swarm.node(name, 'node.metrics', {}, { timeoutMs: TIMEOUT_MS }).catch(failureIn);
  if (isBeltError(answer)) return [];

  const to = now();
  const { parseMetrics } = await import('../../planning/metrics/exposition.ts');
  const [time = ''] = /^node_time_seconds .{1,32}$/m.exec(answer.text) ?? [];
  const { clockOffsetMs } = vitalsOf(parseMetrics(`# TYPE node_time_seconds gauge\n${time}\n`), from, to);
  return clockOffsetMs === null ? [] : [[name, clockOffsetMs]];
}

async function askClocks(swarm: Swarm, now: () => number): Promise<ClockOffsets> {
  const survey = await swarm.survey().catch(failureIn);
  const managers = isBeltError(survey) ? [] : survey.reachable;
  const names = swarm.cache.managers.length > 0 ? managers : swarm.cache.bootstrapped;

  const known = names.filter((name) => swarm.machine(name) !== undefined).slice(0, ASKED_MAX);
  return new Map(await gather(known, ASKED_MAX, (name) => readOffset(swarm, name, now)));
}

/** The clocks of the managers that answer, or of a few agents if there is no swarm yet. It asks once for each `swarm`. */
export function readClockOffsets(swarm: Swarm, now: () => number): Promise<ClockOffsets> {
  const reading = readings.get(swarm) ?? askClocks(swarm, now);
  readings.set(swarm, reading);
  return reading;
}

/** The time that most managers have, or this computer's if none answers. */
export async function clusterTime(swarm: Swarm, now: () => number): Promise<number> {
  const offsetMs = commonOffset(await readClockOffsets(swarm, now));
  return now() + offsetMs;
}

/** Throws `refused` if this computer's clock differs from the managers'. */
export async function requireCorrectClock(swarm: Swarm, now: () => number): Promise<void> {
  requireSameTime(await readClockOffsets(swarm, now));
}
