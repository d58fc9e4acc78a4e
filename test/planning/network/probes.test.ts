/** Which paths are probed, and how a closed path is diagnosed. */
import { expect, test } from 'vitest';

import {
  type ClosedBy,
  asSent,
  type PacketCounts,
  diagnoseProbe,
  type ProbeOutcome,
  payloads,
  type Probe,
  planProbes,
  withoutSecondaryFailures,
} from '../../../src/planning/network/probes.ts';
import { placed } from './places.ts';

test('probes each planned path from its source, and never a worker’s agent', () => {
  const [mg0, mg1, node2] = [
    placed('ec2:eu-west-1', 0, 'manager'),
    placed('ec2:eu-west-1', 1, 'manager'),
    placed('ec2:eu-west-1', 2),
  ];
  const probes = planProbes([mg0, mg1, node2], [], 4789, 9001);
  const of = (from: string, to: string): string[] =>
    probes.filter((one) => one.from === from && one.to === to).map(({ kind, port }) => `${kind} ${port}`);
  expect(of('node2', 'mg0')).toEqual(['tls 2378', 'tcp 2377', 'tcp 7946', 'udp 7946', 'udp 4789']);
  expect(of('mg0', 'node2')).toEqual(['tcp 7946', 'udp 7946', 'udp 4789']);
  expect(probes.every(({ address, source }) => address.startsWith('10.0.0.') && source?.startsWith('10.0.0.'))).toBe(
    true,
  );
  // Across networks, agents connect by public address and engines do not connect.
  const far = planProbes([mg0, placed('ec2:us-east-1', 3)], [], 4789, 1500);
  expect(far.map(({ from, address, source }) => [from, address, source])).toEqual([
    ['node3', '198.51.100.0:2378', '198.51.100.3'],
  ]);
});

test('payload sizes end at the path MTU', () => {
  expect(payloads(1500)).toEqual([64, 1252, 1372, 1392, 1422, 1472]);
  expect(payloads(64)).toEqual([64]);
});

const ADMITTED: PacketCounts = { arrived: 1, admitted: 1 };
const DROPPED: PacketCounts = { arrived: 2, admitted: 0 };
const NONE: PacketCounts = { arrived: 0, admitted: 0 };
const FULL: PacketCounts = { arrived: 6, admitted: 6 };
test.each<[Probe['kind'], number, ProbeOutcome, PacketCounts | null, string | null]>([
  ['tls', 2378, 'open', null, null],
  ['tls', 2378, 'stuck', ADMITTED, 'packet size'],
  ['tcp', 2377, 'refused', ADMITTED, 'no listener'],
  ['tcp', 2377, 'silent', DROPPED, 'host firewall'],
  ['tcp', 2377, 'unreachable', DROPPED, 'host firewall'],
  ['tcp', 2377, 'silent', NONE, 'cloud rule'],
  ['tcp', 2377, 'silent', null, 'not known'],
  ['tcp', 2377, 'no_route', NONE, 'no route'],
  ['udp', 7946, 'refused', ADMITTED, 'no listener'],
  ['udp', 7946, 'silent', ADMITTED, null],
  ['udp', 7946, 'silent', DROPPED, 'host firewall'],
  ['udp', 7946, 'silent', NONE, 'cloud rule'],
  ['udp', 7946, 'silent', null, null],
])('%s %i: %s with %o is closed by %s', (kind, port, outcome, counted, closedBy) => {
  const trial = { from: 'a', to: 'b', kind, port, address: `b:${port}`, sizes: [64], source: null };
  expect(diagnoseProbe(trial, outcome, counted).closedBy).toBe(closedBy);
});

test('reports the largest packet that passes', () => {
  const trial = {
    from: 'a',
    to: 'b',
    kind: 'udp',
    port: 4789,
    address: 'b:4789',
    sizes: payloads(1500),
    source: null,
  } as const;
  expect(diagnoseProbe(trial, 'silent', { arrived: 3, admitted: 3 })).toEqual({
    open: true,
    closedBy: 'packet size',
    largest: 1400,
  });
  expect(diagnoseProbe(trial, 'silent', { arrived: 6, admitted: 6 })).toEqual({
    open: true,
    closedBy: null,
    largest: 1500,
  });
});

test('does not blame the path for a packet that exceeds the sender’s MTU', () => {
  const trial = planProbes([placed('ec2:eu-west-1', 0), placed('ec2:eu-west-1', 1)], [], 4789, 9001).find(
    ({ port }) => port === 4789,
  ) as Probe;
  const counted = { arrived: 6, admitted: 6 };
  expect(diagnoseProbe(asSent(trial, 1500), 'silent', counted)).toEqual({ open: true, closedBy: null, largest: 1500 });
  expect(diagnoseProbe(asSent(trial, null), 'silent', counted)).toMatchObject({
    closedBy: 'packet size',
    largest: 1500,
  });
});

test('probes the underlay and the mesh, and reports a closed underlay path once', () => {
  const places = [placed('ec2:eu-west-1', 0), placed('ec2:us-east-1', 1)];
  const meshAddresses = new Map([
    ['node0', '100.70.0.1'],
    ['node1', '100.70.0.2'],
  ]);
  const probes = planProbes(places, [], 4789, 1500, 'mesh', meshAddresses);
  expect(probes.map(({ address, sizes }) => [address, sizes.at(-1)])).toEqual([
    ['198.51.100.1:51820', 1472],
    ['100.70.0.2:7946', undefined],
    ['100.70.0.2:7946', 64],
    ['100.70.0.2:4789', 1392],
    ['198.51.100.0:51820', 1472],
    ['100.70.0.1:7946', undefined],
    ['100.70.0.1:7946', 64],
    ['100.70.0.1:4789', 1392],
  ]);
  const outcomeOf = ({ kind }, isClosed) => (kind === 'tcp' && !isClosed ? 'open' : 'silent');
  const diagnose = (...closed: number[]): string[] =>
    withoutSecondaryFailures(
      probes.map((probe, at) => ({
        probe,
        verdict: diagnoseProbe(probe, outcomeOf(probe, closed.includes(at)), closed.includes(at) ? NONE : FULL),
      })),
    ).flatMap(({ probe, verdict }) => (verdict.closedBy === null ? [] : [`${probe.port} ${verdict.closedBy}`]));
  expect([diagnose(), diagnose(0, 1, 2, 3, 5, 7), diagnose(3)]).toEqual([[], ['51820 cloud rule'], ['4789 mesh']]);
});

test('omits closed mesh paths to and from a machine whose firewall drops the mesh port', () => {
  const path = (
    from: string,
    to: string,
    port: number,
    closedBy: ClosedBy,
  ): Parameters<typeof withoutSecondaryFailures>[0][0] => ({
    probe: { from, to, kind: 'udp', port, source: null, address: '', sizes: [], isInner: port === 4789 },
    verdict: { open: false, closedBy, largest: null },
  });
  // node1 is behind NAT, so no machine in another network connects to it.
  const results = [path('mg0', 'node1', 51_820, 'host firewall'), path('mg1', 'node1', 4789, 'mesh')];
  expect(withoutSecondaryFailures(results)).toEqual(results.slice(0, 1));
  const elsewhere = path('mg1', 'mg2', 4789, 'mesh');
  expect(withoutSecondaryFailures([...results, elsewhere])).toEqual([results[0], elsewhere]);
  const byCloud = [path('mg0', 'node1', 51_820, 'cloud rule'), path('mg1', 'node1', 4789, 'mesh')];
  expect(withoutSecondaryFailures(byCloud)).toEqual(byCloud);
});
