import { expect, test } from 'vitest';

import { assign } from '../../../src/swarm-agent/engine/assign.ts';

const REPORT = { version: '26.1.5', swarm: 'active', dockerId: null, isManager: false, tokens: null, proof: null };
const NEW_NODE = {
  swarm: { workerToken: 't' },
  founder: null,
  staleManager: false,
  dockerId: null,
  managers: ['10.0.0.1'],
  pools: [],
};

test.each([
  ['a new node completes a leave that timed out', {}, {}, 'leave'],
  ['a new node leaves after its join has failed in the background', { swarm: 'error' }, {}, 'leave'],
  ['a failed engine of a swarm that belt did not join stays', { swarm: 'error', byHand: true }, {}, 'none'],
  ['a failed engine with an expired certificate stays', { swarm: 'error', expired: 1 }, {}, 'none'],
  ['a failed engine of a known node stays', { swarm: 'error' }, { dockerId: 'known' }, 'none'],
  ['a failed engine stays while Docker has no reachable manager', { swarm: 'error' }, { managers: [] }, 'none'],
  ['an engine that is still joining stays', { swarm: 'pending' }, {}, 'none'],
  ['a locked engine stays', { swarm: 'locked' }, {}, 'none'],
  ['a member of another swarm stays', { dockerId: 'other' }, {}, 'none'],
  ['a known node stays', {}, { dockerId: 'known' }, 'none'],
  ['no engine leaves while Docker has no reachable manager', {}, { managers: [] }, 'none'],
])('%s', (_title, report, situation, act) => {
  expect(assign('n', { ...REPORT, ...report }, { ...NEW_NODE, ...situation }).act).toBe(act);
});
