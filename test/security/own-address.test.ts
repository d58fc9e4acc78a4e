/** `allow_from=me` allows the address that the machines see. One malicious machine must not be able to choose it. */
import { expect, test } from 'vitest';

import { agreedAddress } from '../../src/workspace/network/own-address.ts';

const report = (name: string, address: string | null) => ({ name, address });

test('uses the address that all responding machines report', () => {
  const seen = [report('mg0', '203.0.113.7'), report('mg1', null), report('node1', '203.0.113.7')];
  expect(agreedAddress(seen)).toEqual({ address: '203.0.113.7', by: 'as seen by mg0, node1' });
  expect(agreedAddress([report('mg0', null)])).toBeNull();
});

test.each([0, 1, 2])('rejects a single dissenting machine in any position (%i)', (at) => {
  const seen = ['mg0', 'mg1', 'node1'].map((name, i) => report(name, i === at ? '198.51.100.66' : '203.0.113.7'));
  expect(() => agreedAddress(seen)).toThrow('see different addresses');
});
