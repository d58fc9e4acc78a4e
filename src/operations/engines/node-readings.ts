/** What the checks read about the nodes. A healthy cluster requires no list of them. */
import * as v from 'valibot';

import { runAll } from '../../concurrency/run-all.ts';
import { BeltError } from '../../errors.ts';
import type { Metric } from '../../planning/metrics/exposition.ts';
import { type Vitals, vitalsOf } from '../../planning/metrics/vitals.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { MachineName, type NodeRow } from '../../schemas/shapes.ts';
import type { CheckContext } from '../../workspace/problem-check.ts';
import { compressNames } from '../../range/compress.ts';

/** In a larger cluster, asking every node would slow down each report. Only doctor does that. */
export const VITALS_NODES_MAX = 50;
const CALL = { timeoutMs: 6_000 } as const;

export const readNodeRows = async ({ swarm }: CheckContext): Promise<readonly NodeRow[]> =>
  (await swarm.cluster('cluster.nodes', {})).nodes;

/** Includes the managers that a rebuild has removed from the quorum, which only the leader's report names. */
export function unreachableManagers({ managers, reported = [] }: CheckContext['status']): string[] {
  const members = managers.flatMap(({ name, status }) => (status === 'unreachable' ? name : []));
  const others = reported.flatMap(({ kind, name }) => (kind === 'unreachable' && name !== null ? name : []));
  return [...new Set([...members, ...others.filter((name) => v.is(MachineName, name))])];
}

export interface VitalsReport {
  readonly vitals: ReadonlyMap<string, Vitals>;
  /** The nodes that are ready, but did not answer. */
  readonly failures: ReadonlyMap<string, BeltError>;
  /** All nodes, including those that were not asked. */
  readonly names: readonly string[];
}

/** Whether each node can be asked, by name. */
async function listNodes({ status, read }: CheckContext): Promise<Map<string, boolean>> {
  const { engines, workers } = status;
  const unreachable = unreachableManagers(status);
  const names = engines?.versions.flatMap((group) => group.names) ?? [];
  if (names.length > 0 && workers.ready === workers.total)
    return new Map(names.map((name) => [name, !unreachable.includes(name)]));

  const rows = (await read(readNodeRows)).filter(({ engine }) => engine === 'docker');
  return new Map(rows.map((row) => [row.name, isAgentReady(row) && !unreachable.includes(row.name)]));
}

const isLarge = ({ managers, workers }: CheckContext['status']): boolean =>
  managers.length + workers.total > VITALS_NODES_MAX;

/**
 * The leader asks a worker over its session, which requires no route or connection from this computer. The leader
 * limits the rate of those requests, so the workers of a large cluster are asked directly.
 */
async function scrape({ swarm, status }: CheckContext, name: string): Promise<Metric[]> {
  const isManager = status.managers.some((one) => one.name === name);
  const answer =
    isManager || status.leader === null || isLarge(status)
      ? await swarm.node(name, 'node.metrics', {}, { ...CALL, isLast: !isManager })
      : await swarm.node(status.leader, 'node.worker-metrics', { name }, CALL);

  const { parseNodeText, parsePacked } = await import('../../swarm/metrics/node-text.ts');
  try {
    return 'text' in answer ? parseNodeText(answer.text) : parsePacked(answer.packed);
  } catch (cause) {
    throw new BeltError('failed', `${name} sent invalid metrics`, { machine: name, cause });
  }
}

/** The disks and clocks of the nodes. Null if the cluster is too large for a quick check. */
export async function readVitals(context: CheckContext): Promise<VitalsReport | null> {
  if (context.status.engines === null) return { vitals: new Map(), failures: new Map(), names: [] };
  if (isLarge(context.status) && !context.isThorough) return null;

  const ask = async (name: string): Promise<Vitals> => {
    const from = Date.now();
    return vitalsOf(await scrape(context, name), from, Date.now());
  };
  const nodes = await listNodes(context);
  const names = [...nodes.keys()];
  const options = { limit: VITALS_NODES_MAX, signal: context.ws.signal, nameOf: String };
  const outcomes = await runAll(
    names.filter((name) => nodes.get(name)),
    ask,
    options,
  );

  return {
    vitals: new Map(outcomes.flatMap((one) => (one.ok ? [[one.name, one.value] as const] : []))),
    failures: new Map(outcomes.flatMap((one) => (one.ok ? [] : [[one.name, one.error] as const]))),
    names,
  };
}

/** The `unchecked` of a check that some nodes did not answer. */
export const uncheckedOn = (what: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [`Failed to check the ${what} of ${compressNames(names)}`];
