import { expect, test } from 'vitest';

import { judgeDockerLoss } from '../../../src/planning/engines/guard.ts';

const voters = ['mg0', 'mg1', 'mg2'];
const names = new Map(voters.map((name, at) => [`id${at}`, name]));

test.each([
  ['a worker', ['reachable', 'reachable', 'reachable', null], undefined],
  ['a leftover member', ['reachable', 'reachable', 'reachable', 'unreachable'], '2 of 4'],
  [
    'a former identity at whose address its successor answers',
    ['reachable', 'reachable', 'reachable', 'down'],
    '2 of 4',
  ],
  ['a stopped engine', ['reachable', 'reachable', 'unreachable'], '1 of 3'],
  ['a manager that Docker has not promoted', ['reachable', 'reachable', null], '1 of 2'],
])('stopping one of three managers beside %s', (_, states, count) => {
  const nodes = states.map((one, at) => ({
    id: `id${at}`,
    state: one === 'down' ? 'down' : 'ready',
    reachability: one === 'down' ? 'reachable' : one,
  }));
  expect(judgeDockerLoss({ act: 'stop', voters, reachable: voters, losing: ['mg0'] }, { nodes, names })).toEqual({
    allowed: count === undefined,
    reason: count && expect.stringContaining(count),
  });
});
