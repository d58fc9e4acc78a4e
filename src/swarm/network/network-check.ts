/** Probes the planned routes from the machines themselves, and counts the packets that reach each destination. */
import type { Outcome as Settled } from '../../errors.ts';
import { asSent, type PacketCounts, diagnoseProbe, type Probe, type Verdict } from '../../planning/network/probes.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { TRIES_MAX, WATCHED_MAX } from '../../swarm-agent/protocol/network-calls.ts';
import type { Swarm } from '../client/swarm.ts';

export interface ProbeResult {
  readonly probe: Probe;
  readonly verdict: Verdict;
  /** False for a datagram that nobody has answered or counted. */
  readonly isVerified: boolean;
}

export interface CheckReport {
  readonly results: readonly ProbeResult[];
  /** Machines whose agent is unreachable, with the reason. */
  readonly silent: readonly { readonly name: string; readonly why: string }[];
  /** Machines that cannot count incoming packets, with the reason. */
  readonly uncounted: readonly { readonly name: string; readonly why: string }[];
}

/** How many agents are called concurrently, and each one's timeout in ms for hundreds of 4 s probes, 256 at a time. */
const CONCURRENCY = 100;
const PROBE_TIMEOUT_MS = 25_000;

/** Runs the probes. Retries failed UDP probes once, because a lost datagram looks the same as a blocked one. */
export async function checkNetwork(
  swarm: Pick<Swarm, 'node'>,
  probes: readonly Probe[],
  signal: AbortSignal,
  report: (done: number, failed: number) => void,
): Promise<CheckReport> {
  const first = await probeOnce(swarm, probes, signal, report);
  const inconclusive = first.results.filter(({ probe, verdict }) => probe.kind === 'udp' && mayBeLoss(verdict));
  if (inconclusive.length === 0) return first;
  const second = await probeOnce(
    swarm,
    inconclusive.map(({ probe }) => probe),
    signal,
    () => undefined,
  );
  const better = new Map(second.results.filter((one) => one.isVerified).map((one) => [one.probe, one.verdict]));
  const results = first.results.map((one) => ({ ...one, verdict: best(one.verdict, better.get(one.probe)) }));
  return { ...first, results };
}

const mayBeLoss = ({ closedBy }: Verdict): boolean =>
  closedBy !== null && closedBy !== 'no listener' && closedBy !== 'no route';

function best(first: Verdict, second: Verdict | undefined): Verdict {
  if (second === undefined) return first;
  return second.open && (!first.open || (second.largest ?? 0) > (first.largest ?? 0)) ? second : first;
}

async function probeOnce(
  swarm: Pick<Swarm, 'node'>,
  probes: readonly Probe[],
  signal: AbortSignal,
  report: (done: number, failed: number) => void,
): Promise<CheckReport> {
  const fanOutOptions = { limit: CONCURRENCY, signal, nameOf: ([name]: readonly [string, unknown]) => name };
  const byTarget = [...Map.groupBy(probes, ({ to }) => to)];
  const bySender = [...Map.groupBy(probes, ({ from }) => from)];
  const watched = await runAll(
    byTarget,
    async ([name, group]) => {
      const from = [...new Set(group.flatMap(sourcesOf))].slice(0, WATCHED_MAX);
      const ports = new Map(
        group.map((one) => [`${one.kind} ${one.port}`, { protocol: protocolOf(one), port: one.port }]),
      );
      return (await swarm.node(name, 'node.watch', { from, ports: [...ports.values()].slice(0, 8) })).why;
    },
    fanOutOptions,
  );
  const outcomes = await runAll(
    bySender,
    async ([name, group]) => {
      const tries = group.slice(0, TRIES_MAX).map(({ kind, address, sizes }) => ({ kind, address, sizes: [...sizes] }));
      return swarm.node(name, 'node.try', { tries }, { timeoutMs: PROBE_TIMEOUT_MS });
    },
    { ...fanOutOptions, onDone: (_outcome, done, failed) => report(done, failed) },
  );
  const counts = await countsOf(swarm, watched, fanOutOptions.signal);
  const results = outcomes.flatMap((sender, at) => {
    if (!sender.ok) return [];
    return (bySender[at]?.[1] ?? []).flatMap((probe, index): ProbeResult[] => {
      const { outcomes: all, sends = [] } = sender.value;
      const outcome = all[index];
      if (outcome === undefined) return [];

      const counted = counts(probe);
      const verdict = diagnoseProbe(asSent(probe, sends[index] ?? null), outcome, counted);
      return [{ probe, verdict, isVerified: probe.kind !== 'udp' || outcome !== 'silent' || counted !== null }];
    });
  });
  const why = (one: Settled<unknown>): { name: string; why: string }[] =>
    one.ok ? [] : [{ name: one.name, why: one.error.message }];
  return {
    results,
    silent: outcomes.flatMap(why),
    uncounted: watched.flatMap((one) => (one.ok && one.value !== null ? [{ name: one.name, why: one.value }] : [])),
  };
}

const sourcesOf = ({ source, otherSources = [] }: Probe): string[] =>
  source === null ? [] : [source, ...otherSources];

export const protocolOf = ({ kind }: Pick<Probe, 'kind'>): 'tcp' | 'udp' => (kind === 'udp' ? 'udp' : 'tcp');

/** Collects the packet counts. The returned lookup gives null for a probe that was not counted. */
async function countsOf(
  swarm: Pick<Swarm, 'node'>,
  watched: readonly Settled<string | null>[],
  signal: AbortSignal,
): Promise<(probe: Probe) => PacketCounts | null> {
  const counting = watched.filter((one) => one.ok && one.value === null).map(({ name }) => name);
  const seen = await runAll(
    counting,
    async (name) => (await swarm.node(name, 'node.watched', {}, { isLast: true })).seen,
    {
      limit: CONCURRENCY,
      signal,
      nameOf: (name) => name,
    },
  );
  const all = new Map<string, PacketCounts>();
  for (const one of seen)
    if (one.ok)
      for (const { from, protocol, port, ...counted } of one.value)
        all.set(`${one.name} ${from} ${protocol} ${port}`, counted);

  return (probe) => {
    const keys = sourcesOf(probe).map((source) => `${probe.to} ${source} ${protocolOf(probe)} ${probe.port}`);
    const [most] = keys.flatMap((key) => all.get(key) ?? []).sort((a, b) => b.arrived - a.arrived);
    return most ?? null;
  };
}
