/** Compares expected packet flows with the actual results in the lab. */
import type { Namespace } from './namespaces.ts';
import { probe, type ProbeResult, type Target } from './probe.ts';

export interface Expectation extends Target {
  /** Display names of the sender and the receiver. */
  readonly from: string;
  readonly to: string;
  readonly passes: boolean;
}

/** Probes every flow, concurrently for each sender. Returns one message per unexpected result. */
export async function deviations(
  expected: readonly Expectation[],
  namespaceOf: (sender: string) => Namespace,
): Promise<string[]> {
  const bySender = [...Map.groupBy(expected, ({ from }) => from)];
  const found = await Promise.all(
    bySender.map(async ([sender, flows]) => {
      const where = namespaceOf(sender);
      const reached = await probe(where, flows);
      // Retry, because a reply can be late on a busy host. A dropped flow gets no reply on a retry either.
      const late = flows.flatMap(({ passes }, at) => (passes && reached[at] === 'silent' ? [at] : []));
      if (late.length > 0) {
        const again = await probe(
          where,
          late.map((at) => flows[at] as Expectation),
        );
        for (const [nth, at] of late.entries()) reached[at] = again[nth] as ProbeResult;
      }
      return flows.flatMap(({ to, address, protocol, port, passes }, at) => {
        const isReachable = reached[at] === 'refused' || reached[at] === 'open';
        return isReachable === passes ? [] : [`${sender} → ${to} (${address}) ${port}/${protocol}: ${reached[at]}`];
      });
    }),
  );
  return found.flat();
}
