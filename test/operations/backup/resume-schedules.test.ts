import { expect, test } from 'vitest';

import { scheduleCredentials } from '../../../src/operations/backup-schedules/resume-schedules.ts';

const KEY = { id: 'id', secret: 'secret' };
const place = (to, endpoint = null) => ({ to, endpoint });

test.each([
  ['the same bucket', KEY, [place('s3://own/swarm'), place('node:mg0')], 1],
  ['another bucket too', KEY, [place('s3://own/swarm'), place('s3://other/swarm')], 0],
  ['another endpoint', KEY, [place('s3://own/swarm', 'https://store.example')], 0],
  ['only the managers', KEY, [place('node:mg0')], 0],
  ['the same bucket, read with a temporary key', { ...KEY, token: 'token' }, [place('s3://own/swarm')], 0],
  ['the same bucket, read with a role', 'role', [place('s3://own/swarm')], 0],
])("a restore decides whether a schedule to %s gets the operator's key", (_case, key, places, count) => {
  const setup = { controller: null, schedule: null, volumeSchedule: null, swarmSchedule: { places } };
  const destination = { to: 's3://own/all', access: { key, endpoint: null } };
  expect(scheduleCredentials({ setup, destination }).labels).toHaveLength(count);
});

test.each([
  ['the destination that was read', 's3://own/all', KEY, 1],
  ['another destination', 's3://other/all', KEY, 0],
  ['a destination that was read with a role', 's3://own/all', 'role', 0],
])("a restore decides whether the controller's schedule to %s gets a new key", (_case, to, key, count) => {
  const setup = { controller: {}, schedule: { entry: { to } }, volumeSchedule: null, swarmSchedule: null };
  const destination = { to: 's3://own/all', keys: {}, access: { key, endpoint: null } };
  expect(scheduleCredentials({ setup, destination }).secrets).toHaveLength(count);
});
