import { expect, test } from 'vitest';

import { BeltError, MANAGER_OF_OTHER_CA } from '../../../src/errors.ts';
import { judgeWitnesses } from '../../../src/planning/recovery/witnesses.ts';
import { answer, id, unreachable, view } from '../../swarm/client/manager-answers.ts';

const fleet = (change) => ({ machines: [], missing: [], down: [], ...change });
const judge = (witnesses, allowSplitBrain = false) =>
  judgeWitnesses(
    { answers: [unreachable('mg0'), unreachable('spare')], fleet: fleet(), backupAgeMs: null, ...witnesses },
    { managerIds: new Set([id('own')]), spares: ['spare'], allowSplitBrain },
  );
const workerOf = (leader) => answer('a', null, { session: { manager: id(leader), sinceMs: 1 } });
const missing = [{ name: 'mg0', driver: 'ec2', status: 'unknown' }];
const missingBeside = (...listed) => ({ fleet: fleet({ missing, machines: [...missing, ...listed] }) });
const wrong = new BeltError('certificate', 'Unknown CA', { reason: MANAGER_OF_OTHER_CA });

test.each([
  ['a worker with a session', workerOf('mg0')],
  ['a follower', answer('a', view({ leader: id('mg0') }))],
  ['a leader', answer('a', view({ state: 'leader' }))],
  ['a manager with another CA', { ...unreachable('a'), wrong }],
])('%s refuses the recovery, unless it is overridden', (_, witness) => {
  expect(() => judge({ answers: [witness] })).toThrow('may still be running: a ');
  expect(judge({ answers: [witness] }, true)).toMatchObject({ isVerified: false, isOverridden: true });
});

test.each([
  ['the manager is off', true, { fleet: fleet({ machines: [{ name: 'mg0', status: 'off' }] }) }],
  ['an own host looks off', false, { fleet: fleet({ machines: [{ name: 'mg0', status: 'off', driver: 'generic' }] }) }],
  ['the manager is gone', true, missingBeside({ name: 'node1', driver: 'ec2' })],
  ['the cloud lists nothing', false, missingBeside()],
  ['the cloud lists only a spare', false, missingBeside({ name: 'spare', driver: 'ec2' })],
  ['only another cloud lists machines', false, missingBeside({ name: 'node1', driver: 'azure' })],
  ['a worker follows this recovery', true, { answers: [workerOf('own')] }],
  ['a learner remembers a leader', true, { answers: [answer('a', view({ state: 'learner', leader: id('mg0') }))] }],
  ['the manager is listed as running', false, { fleet: fleet({ machines: [{ name: 'mg0', status: 'active' }] }) }],
  ['a host is not claimed here', false, { fleet: fleet({ missing: [{ name: 'mg0', driver: 'generic' }] }) }],
  ['the cloud is unreachable', false, { answers: [], fleet: null }],
  ['a region is unreachable', false, { answers: [], fleet: fleet({ down: [{ driver: 'ec2', region: 'a' }] }) }],
])('if %s, the recovery is verified: %s', (_, isVerified, witnesses) => {
  const warnings = isVerified ? [] : [expect.stringContaining('Cannot verify')];
  expect(judge(witnesses)).toEqual({ isVerified, isOverridden: false, warnings });
});

test('a recent backup only warns', () => {
  const unlisted = missingBeside({ name: 'node1', driver: 'ec2' }).fleet;
  expect(judge({ fleet: unlisted, backupAgeMs: 60_000 }).warnings).toEqual([expect.stringContaining('last backed up')]);
  expect(judge({ fleet: unlisted, backupAgeMs: 86_400_000 }).warnings).toEqual([]);
});
