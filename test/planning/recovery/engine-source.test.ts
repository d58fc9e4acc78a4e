import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { chooseEngineSource } from '../../../src/planning/recovery/engine-source.ts';

const log = (machine, term, index, state = 'running') => ({ machine, term, index, state });
const choose = (logs, more) => chooseEngineSource({ logs, failures: [], leader: 'mg1', from: null, ...more });

test.each([
  ['the longer log', [log('mg0', 2, 90), log('mg1', 2, 14)], 'mg0'],
  ['the later term', [log('mg0', 3, 80), log('mg1', 2, 90)], 'mg0'],
  ["the agents' leader among equals", [log('mg0', 2, 90), log('mg1', 2, 90)], 'mg1'],
  ['a running engine among equals', [log('mg0', 2, 90), log('mg1', 2, 90, 'stopped')], 'mg0'],
])('chooses %s', (_, logs, expected) => {
  expect(choose(logs)).toBe(expected);
});

test.each([
  ['a stopped engine is ahead', [log('mg0', 2, 91, 'stopped'), log('mg1', 2, 90)], {}, 'belt bootstrap mg0'],
  ['the chosen manager is behind', [log('mg0', 2, 91), log('mg1', 2, 90)], { from: 'mg1' }, '--from mg0'],
  ['a log is unreadable', [log('mg1', 2, 90)], { failures: [new BeltError('unreachable', 'mg0 is down')] }, 'SSH'],
  ['no manager has a log', [log('mg1', 0, 0)], {}, 'belt backup ls'],
])('refuses if %s', (_, logs, more, advice) => {
  expect(() => choose(logs, more)).toThrow(
    expect.objectContaining({ code: 'refused', next: expect.stringContaining(advice) }),
  );
});
