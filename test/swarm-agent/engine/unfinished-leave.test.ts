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
  ['an engine that is still joining stays', { swarm: 'pending' }, {}, 'none'],
  ['a locked engine stays', { swarm: 'locked' }, {}, 'none'],
  ['a member of another swarm stays', { dockerId: 'other' }, {}, 'none'],
  ['a known node stays', {}, { dockerId: 'known' }, 'none'],
  ['no engine leaves while Docker has no reachable manager', {}, { managers: [] }, 'none'],
])('%s', (_title, report, situation, act) => {
  expect(assign('n', { ...REPORT, ...report }, { ...NEW_NODE, ...situation }).act).toBe(act);
});
