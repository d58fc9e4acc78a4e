/** `belt network --check` on a large cluster. One machine really probes all others, and the rest are simulated. */
import { expect, test } from 'vitest';

import type { Place } from '../../../src/planning/network/place.ts';
import { planProbes } from '../../../src/planning/network/probes.ts';
import { checkNetwork } from '../../../src/swarm/network/network-check.ts';
import type { Swarm } from '../../../src/swarm/client/swarm.ts';
import type { CallResult } from '../../../src/swarm-agent/protocol/calls.ts';
import type { AttemptOutcome } from '../../../src/swarm-agent/protocol/network-calls.ts';
import { probeAll, type ProbeRequest } from '../../../src/swarm-agent/transport/probe.ts';

type PacketCounter = CallResult<'node.watched'>['seen'][number];

const MACHINES = 100;
const places = Array.from({ length: MACHINES }, (_, at): Place => {
  const address = `127.93.0.${at + 1}`;
  return {
    name: `m${at}`,
    driver: 'ec2',
    region: 'eu-west-1',
    role: at < 3 ? 'manager' : 'worker',
    network: 'ec2:vpc-1',
    privateIpv4: address,
    publicIpv4: null,
    hostName: null,
    hasEngine: true,
  };
});

test('one lost datagram does not mark a path as closed', async () => {
  const probes = planProbes(places.slice(0, 2), [], 4789, 1500).filter(
    ({ kind, port }) => kind === 'udp' && port === 7946,
  );
  let polls = 0;
  const node = (_name: string, call: string, { tries = [] }: { tries?: ProbeRequest[] }): Promise<unknown> => {
    const at = probes.map(({ source }) => ({ from: source, protocol: 'udp', port: 7946 }));
    const seen = at.map((one) => ({ ...one, arrived: polls >= 2 ? 1 : 0, admitted: polls >= 2 ? 1 : 0 }));
    if (call === 'node.watched') polls += 1;
    if (call === 'node.watch') return Promise.resolve({ why: null });
    return Promise.resolve(
      call === 'node.watched' ? { seen } : { outcomes: tries.map((): AttemptOutcome => 'silent') },
    );
  };
  const { results } = await checkNetwork(
    { node } as unknown as Swarm,
    probes,
    AbortSignal.timeout(180_000),
    () => undefined,
  );
  expect(results.map(({ verdict }) => verdict.closedBy)).toEqual(probes.map(() => null));
});

test('probes 30,000 paths among 100 machines, and reports what closes a path', async () => {
  const calls = new Map<string, number>();
  const requested = new Map<string, number>();
  const node = async (name: string, call: string, params: { tries?: ProbeRequest[] }): Promise<unknown> => {
    calls.set(call, (calls.get(call) ?? 0) + 1);
    if (call === 'node.watch') return { why: null };
    if (call === 'node.watched') return { seen: countersAt(name) };
    const tries = params.tries ?? [];
    requested.set(name, tries.length);
    // Nothing listens on these addresses, so real probes are refused.
    if (name === 'm0') return probeAll(tries, { tcp: 4_000, udp: 20 });
    return { outcomes: tries.map(({ kind }): AttemptOutcome => (kind === 'udp' ? 'silent' : 'open')) };
  };
  /** Returns a machine's packet counters. No packet reaches m7. */
  const countersAt = (to: string): PacketCounter[] =>
    places
      .filter((place) => place.name !== to)
      .flatMap(({ privateIpv4 }) => [
        {
          from: privateIpv4 ?? '',
          protocol: 'udp',
          port: 7946,
          arrived: to === 'm7' ? 0 : 1,
          admitted: to === 'm7' ? 0 : 1,
        },
        {
          from: privateIpv4 ?? '',
          protocol: 'udp',
          port: 4789,
          arrived: to === 'm7' ? 0 : 7,
          admitted: to === 'm7' ? 0 : 7,
        },
      ]);
  const probes = planProbes(places, [], 4789, 9001);
  const report = await checkNetwork(
    { node } as unknown as Swarm,
    probes,
    AbortSignal.timeout(180_000),
    () => undefined,
  );
  expect(report.results.length).toBeGreaterThan(29_000);
  expect([...calls]).toEqual([
    // All other machines retry the paths to m7 that appear closed.
    ['node.watch', MACHINES + 1],
    ['node.try', MACHINES + MACHINES - 1],
    ['node.watched', MACHINES + 1],
  ]);
  expect(Math.max(...requested.values())).toBeLessThan(400);
  const closed = report.results.filter(({ verdict }) => verdict.closedBy !== null);
  const summaries = new Set(
    closed.map(({ probe: { from, to, port, kind }, verdict: { closedBy } }) =>
      from === 'm0' ? `m0 ${closedBy}` : `${to} ${port}/${kind} ${closedBy}`,
    ),
  );
  expect([...summaries].sort()).toEqual([
    'm0 cloud rule',
    'm0 no listener',
    'm7 4789/udp cloud rule',
    'm7 7946/udp cloud rule',
  ]);
  expect(report.results.find(({ probe }) => probe.port === 4789 && probe.to === 'm9')?.verdict.largest).toBe(9001);
});
