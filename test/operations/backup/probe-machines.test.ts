import { expect, test } from 'vitest';

import { isStillValid } from '../../../src/operations/recovery/probe-machines.ts';

const mg0 = { name: 'mg0', id: '1', status: 'active', publicIpv4: '203.0.113.1' };
const probe = { machines: { mg0 }, answers: [{ health: null }], survey: { reachable: [] }, endedAt: 0 };

test.each([
  ['nothing has changed', true, {}],
  ['it is old', false, { endedAt: -60_000 }],
  ['a manager answered', false, { answers: [{ health: { raft: {} } }] }],
  ['a manager answered late', false, { survey: { reachable: ['mg0'] } }],
  ['a machine was still booting', false, { machines: { mg0: { ...mg0, status: 'new' } } }],
  ['a machine had another address', false, { machines: { mg0: { ...mg0, publicIpv4: '203.0.113.2' } } }],
  ['a machine was unknown', false, { machines: {} }],
])('a probe from before the lease counts if %s: %s', (_, expected, change) => {
  expect(isStillValid({ ...probe, ...change }, { mg0 }, 1_000)).toBe(expected);
});
