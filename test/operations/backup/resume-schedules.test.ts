import { expect, test } from 'vitest';

import { scheduleCredentials } from '../../../src/operations/backup-schedules/resume-schedules.ts';

const KEY = { id: 'id', secret: 'secret' };

test.each([
  ['the destination that was read', 's3://own/all', KEY, 1],
  ['another destination', 's3://other/all', KEY, 0],
  ['a destination that was read with a role', 's3://own/all', 'role', 0],
])("a restore decides whether the controller's schedule to %s gets a new key", async (_case, to, key, count) => {
  const setup = { controller: {}, schedule: { entry: { to } }, volumeSchedule: null, swarmSchedule: null };
  const destination = { to: 's3://own/all', keys: {}, access: { key, endpoint: null } };
  const ws = { home: { folder: '/nowhere' }, clusterName: 'shop' };
  expect((await scheduleCredentials(ws, { setup, destination })).secrets).toHaveLength(count);
});
