/** Reads the data on nodes: from each node itself, or from its last report if it does not answer. */
import { chunk } from 'es-toolkit/array';

import { interruption } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { DATA_LIMITS } from '../../swarm-agent/protocol/data-calls.ts';
import type { NodeData } from '../../planning/volumes/model.ts';
import type { Workload } from '../../planning/tasks/workload.ts';
import type { Swarm } from '../client/swarm.ts';
import { isPinLabel, pinLabel } from '../../planning/volumes/pin-label.ts';
import { isSpotLabel } from '../../planning/nodes/spot.ts';

export type DataSwarm = Pick<Swarm, 'node' | 'former' | 'survey' | 'machine'>;

export interface DataTarget {
  readonly name: string;
  /** Whether the cluster lists it as a node. Otherwise its certificate may be revoked. */
  readonly isNode: boolean;
}

const CONCURRENCY = 50;
/** Time limits, ms. A scan measures every volume. */
const TIMEOUT_MS = { scan: 60_000, reports: 10_000 } as const;

/** The data on each target, by name. Needs no quorum, and rejects only with `interrupted`. */
export async function readData(
  swarm: DataSwarm,
  targets: readonly DataTarget[],
  workload: Workload | null,
  signal: AbortSignal,
  morePaths: readonly string[] = [],
): Promise<Map<string, NodeData>> {
  const binds = (workload?.services ?? []).flatMap(({ mounts }) => mounts.filter(({ kind }) => kind === 'bind'));
  const paths = [...new Set([...morePaths, ...binds.map(({ source }) => source)])].slice(0, DATA_LIMITS.paths);
  const options = { limit: CONCURRENCY, signal, nameOf: ({ name }: DataTarget) => name };
  const answers = await runAll(targets, (target) => askNode(swarm, target, paths), options);
  const reports = await readReportedData(
    swarm,
    answers.flatMap(({ ok, name }) => (ok ? [] : [name])),
    signal,
  );
  if (signal.aborted) throw interruption(signal);
  return new Map(
    answers.map((answer): [string, NodeData] => {
      if (answer.ok) return [answer.name, answer.value];
      return [answer.name, reports.get(answer.name) ?? { source: 'unknown', cause: answer.error.message }];
    }),
  );
}

/** `labels`, without the pins of data that the node lacks. A machine can be recreated under its old name. */
export async function withOwnPins(
  { swarm }: { readonly swarm: DataSwarm },
  name: string,
  labels: Readonly<Record<string, string>>,
): Promise<Record<string, string>> {
  const data = Object.keys(labels).some(isPinLabel) ? await askNode(swarm, { name, isNode: true }, []) : null;
  const own = new Set(data?.source === 'live' ? data.items.map((item) => pinLabel(item.name)) : []);
  return Object.fromEntries(
    Object.entries(labels).filter(([key]) => (isPinLabel(key) ? own.has(key) : !isSpotLabel(key))),
  );
}

async function askNode(swarm: DataSwarm, { name, isNode }: DataTarget, paths: string[]): Promise<NodeData> {
  const options = { timeoutMs: TIMEOUT_MS.scan };
  const { engine, ...scan } = await (isNode
    ? swarm.node(name, 'node.data', { paths }, options)
    : swarm.former(name, 'node.data', { paths }, options));
  return engine ? { source: 'live', ...scan } : { source: 'none' };
}

/** The newest report of each name that any reachable manager has. */
export async function readReportedData(
  swarm: DataSwarm,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, NodeData>> {
  return names.length === 0 ? new Map() : (await readReports(swarm, names, signal)).reports;
}

/** Those of `names` that are known to have no report. Empty if no manager could be asked. */
export async function neverReported(
  swarm: DataSwarm,
  names: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const { reports, answered } = await readReports(swarm, names, signal);
  return answered ? names.filter((name) => !reports.has(name)) : [];
}

async function readReports(
  swarm: DataSwarm,
  names: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly reports: Map<string, NodeData>; readonly answered: boolean }> {
  const newest = new Map<string, NodeData & { readonly at: number }>();
  const survey = await swarm.survey().catch(() => null);
  const readFrom = async (manager: string): Promise<void> => {
    for (const batch of chunk(names, DATA_LIMITS.page)) {
      const params = { names: batch };
      const { reports } = await swarm.node(manager, 'node.data-reports', params, { timeoutMs: TIMEOUT_MS.reports });
      for (const { name, ...report } of reports) {
        // An older report is about an earlier machine with the same name.
        const createdAt = Date.parse(swarm.machine(name)?.createdAt ?? '') || 0;
        if (report.at > Math.max(createdAt, newest.get(name)?.at ?? 0))
          newest.set(name, { source: 'report', ...report });
      }
    }
  };
  const options = { limit: CONCURRENCY, signal, nameOf: (name: string) => name };
  const outcomes = await runAll(survey?.reachable ?? [], readFrom, options);
  return { reports: newest, answered: outcomes.some(({ ok }) => ok) };
}
