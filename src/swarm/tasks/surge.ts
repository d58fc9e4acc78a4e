/** Scales services up temporarily and back down, without overwriting changes that users make in between. */
import { randomBytes } from 'node:crypto';

import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { expandRanges } from '../../range/expand.ts';
import type { Surge } from '../../planning/tasks/surge.ts';
import { journalOf } from '../records/journal.ts';
import { updateService } from '../services/service-update.ts';
import type { Swarm } from '../client/swarm.ts';

/**
 * Scales a service to `to` if its replica count is still `from`. Returns false, and changes nothing, if another client
 * has scaled or removed the service.
 */
export async function scaleService(
  swarm: Pick<Swarm, 'engine'>,
  id: string,
  from: number,
  to: number,
): Promise<boolean> {
  let replicas: number | undefined;
  const exists = await updateService(swarm, id, (spec) => {
    replicas = spec.Mode.Replicated?.Replicas;
    return replicas === from ? { ...spec, Mode: { Replicated: { ...spec.Mode.Replicated, Replicas: to } } } : null;
  });
  return exists && (replicas === from || replicas === to);
}

const ResumeData = v.object({ id: v.string(), name: v.string(), from: v.number(), to: v.number(), nodes: v.string() });
const ACTION = 'surge';

/** A journaled surge. `nodes` is the range being drained. */
export interface ActiveSurge extends Surge {
  readonly entry: string;
  readonly nodes: string;
}

/** The longest node range that fits in a journal entry, in characters. */
const RANGE_MAX = 3_000;

/** Returns the range of `nodes`, or of the first ones if that is too long. A rerun names those again. */
function rangeOf(nodes: readonly string[]): string {
  const range = compressNames(nodes);
  return range.length <= RANGE_MAX ? range : rangeOf(nodes.slice(0, nodes.length >> 1));
}

type SurgeSwarm = Pick<Swarm, 'cluster' | 'engine'>;

/** Journals a surge and then scales the service up, so the next run can revert it if this one is interrupted. */
export async function beginSurge(
  swarm: SurgeSwarm,
  surge: Surge,
  nodes: readonly string[],
  purpose: 'drained' | 'rebalanced' = 'drained',
): Promise<ActiveSurge> {
  const { id, name, from, to } = surge;
  const active = { ...surge, entry: randomBytes(16).toString('hex'), nodes: rangeOf(nodes) };
  const why = `scaled from ${from} to ${to} replicas while ${active.nodes} is ${purpose}`;
  const keeps = JSON.stringify({ id, name, from, to, nodes: active.nodes });
  // Each surge has its own entry, even if another run surges the same service.
  const entry = { id: active.entry, action: ACTION, subject: name, why, keeps, again: false };
  await swarm.cluster('journal.begin', entry);
  if (!(await scaleService(swarm, id, from, to)))
    throw new BeltError('engine', `Service ${name} was changed by another client during the drain`, {
      hint: cmd`belt docker service ps ${name}`,
    });
  return active;
}

/** Reverts a surge, unless a user has scaled the service since. */
export async function endSurge(swarm: SurgeSwarm, { entry, id, from, to }: ActiveSurge): Promise<void> {
  const isReverted = await scaleService(swarm, id, to, from);
  const says = isReverted ? '' : 'not reverted, because the replica count was changed by another client';
  await swarm.cluster('journal.end', { id: entry, state: 'done', says });
}

/** Longer than any run waits for new tasks. */
const ABANDONED_MS = 3_600_000;

/**
 * Reverts surges left by interrupted runs: those for any of these nodes, and old ones. A concurrent run drains other
 * nodes, so its surges are kept.
 */
export async function revertAbandonedSurges(swarm: SurgeSwarm, names: readonly string[], now: number): Promise<void> {
  for (const { id: entry, action, state, keeps, intendedAt } of await journalOf(swarm)) {
    if (action !== ACTION || state !== 'intended') continue;
    const read = v.safeParse(v.pipe(v.string(), v.parseJson(), ResumeData), keeps);
    if (!read.success) continue;
    const isOurs = expandRanges([read.output.nodes]).some((name) => names.includes(name));
    if (isOurs || now - Date.parse(intendedAt) > ABANDONED_MS) await endSurge(swarm, { ...read.output, entry });
  }
}
