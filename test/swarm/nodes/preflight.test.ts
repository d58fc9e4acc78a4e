/** Who tries whom before a join, and how it is told. */
import { describe, expect, test } from 'vitest';

import { findings, slicesOf, tryFromJoiner, type JoinPlace } from '../../../src/swarm/nodes/preflight.ts';

const places = (count: number, name: string, network: string): JoinPlace[] =>
  Array.from({ length: count }, (_, index) => ({ name: `${name}${index}`, host: `${network}${index}` }));
const managers = places(3, 'mg', '10.0.0.');

describe('preflight', () => {
  const answering = (node) =>
    ({ node: async (_name, _call, { addresses }) => ({ unreached: node(addresses) }) }) as never;

  test('a joiner tries every other manager', async () => {
    const swarm = answering((addresses) => addresses.map((address) => ({ address, why: 'no route' })));
    const { closed, sentences } = await tryFromJoiner(swarm, 'mg1', managers);
    expect(closed).toEqual(['mg0', 'mg2']);
    expect(sentences).toEqual([
      'mg1 cannot reach mg0 at 10.0.0.0:2377 (no route)',
      'mg1 cannot reach mg2 at 10.0.0.2:2377 (no route)',
    ]);
    expect(await tryFromJoiner(swarm, 'mg0', managers.slice(0, 1))).toEqual({ closed: [], sentences: [] });
  });
  test('managers try the joiners in parts of one call each', () => {
    const parts = slicesOf(places(130, 'node', '10.0.1.'));
    expect(parts.map((part) => part.length)).toEqual([64, 64, 2]);
    expect(new Set(parts.flat().map(({ name }) => name)).size).toBe(130);
  });
  test('IPv6 hosts stand in brackets, and both ends are named', () => {
    const [[target]] = slicesOf([{ name: 'node1', host: 'fd00::1' }]) as [[{ name: string; address: string }]];
    expect(findings('mg0', [target], { unreached: [{ address: '[fd00::1]:2377', why: 'no answer in 4 s' }] })).toEqual([
      'mg0 cannot reach node1 at [fd00::1]:2377 (no answer in 4 s)',
    ]);
  });
});
