/** The two older schedules of 0.8.0, and its commands that resume a restore, lead to current commands. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { formatCommand } from '../../src/hint.ts';
import { resumedRequest } from '../../src/operations/recovery/restore/request.ts';
import { oldScheduleIn, setupOfBackup } from '../../src/operations/backup-store/cluster-setup.ts';
import { readOldSchedule } from '../../src/operations/backup-store/old-schedule.ts';
import { intervalText, mergeOldSchedules, replacementCommand } from '../../src/planning/backups/old-schedule.ts';
import { ClusterRestore } from '../../src/schemas/restores.ts';
import { readArchive } from '../../src/swarm/recovery/backup-archive.ts';
import { readIdentities } from '../../src/swarm/recovery/backup-keys.ts';
import { backupStatus } from '../../src/swarm-agent/store/backup-schedule.ts';
import { decodeSnapshot } from '../../src/swarm-agent/store/snapshot.ts';
import { releasedData, releasedRecords } from './released.ts';

const BOTH = { everyMs: 6 * 3_600_000, keep: 5, to: ['node:mg0', expect.stringMatching(/\/saved$/)], recipients: [] };
const engineFolder = () => path.join(releasedData('2b548d29').folder, 'engine');

test('both schedules are found in the state of the managers', async () => {
  const folder = engineFolder();
  const backup = backupStatus(decodeSnapshot(readFileSync(`${folder}/snapshot.jsonl`)).tables);
  expect(backup.last.at).toMatch(/^2027-01-05T/);
  expect(await readOldSchedule(releasedRecords(folder).swarm, { backup })).toEqual(BOTH);
});

test('both schedules are found in a full backup', async () => {
  const folder = engineFolder();
  const state = `${folder}/store/cluster-a667ea70dde207764414cc4bac4dcad8/state/20270105-090004.age`;
  const identities = async () => readIdentities(readFileSync(`${folder}/cluster/backup.key`, 'utf8'), 'key');
  const backup = await readArchive(readFileSync(state), 'state', { identities, roots: 'own', revoked: new Set() });
  expect(oldScheduleIn(setupOfBackup(backup, 'state'))).toEqual(BOTH);
});

test('the replacement keeps the bucket, its endpoint and the additional keys', () => {
  const old = mergeOldSchedules({
    swarm: { everyMs: 7_200_000, keep: 10, places: ['node:mg0'], recipients: ['age1own'] },
    volumes: { everyMs: 5_400_000, keep: 3, to: 's3://backups/shop', recipients: ['age1own', 'age1safe'] },
  });
  expect(formatCommand(replacementCommand(old, { endpoint: 'https://s3.example.com', region: 'eu' }))).toBe(
    'belt backup schedule --every 90m --to s3://backups/shop --keep 10 --endpoint https://s3.example.com --region eu --recipient age1safe',
  );
});

test.each([
  [90_000, '90s'],
  [86_400_000, '24h'],
  [90 * 86_400_000, '744h'],
])('an interval of %i ms becomes %s', (ms, text) => {
  expect(intervalText(ms)).toBe(text);
});

const migrated = (command) =>
  v.parse(ClusterRestore, { version: 1, backup: 'a', startedAt: 1, resume: command.split(' ') }).resume;

test.each([
  ['swarm restore latest --create', 'latest --create'],
  ['swarm restore latest --create 4gb --workers none', 'latest --create --size 4gb --workers none'],
  ['swarm restore mine.age mg5 mg6 --without-services', 'latest --from mine.age --managers mg5,mg6 --without-services'],
  ['swarm restore s3://b/p --create --relocate a=b --force', 'latest --from s3://b/p --create --relocate a=b --force'],
  ['volume restore pg /safe/a.tar.gz.age --node n1', 'latest --from /safe/a.tar.gz.age --volume pg --node n1'],
  ['volume restore pg --node n1 --overwrite', 'latest --volume pg --node n1 --overwrite'],
  ['backup restore first --create', 'first --create'],
])('the stored command %s becomes backup restore %s', (stored, current) => {
  expect(migrated(stored).join(' ')).toBe(`backup restore ${current}`);
});

test('belt recover continues a restore that belt swarm restore began', () => {
  const request = resumedRequest(migrated('swarm restore mine.age mg5 mg7 other'));
  expect(request).toMatchObject({ id: 'latest', location: 'mine.age', managers: ['mg5', 'mg7', 'other'] });
});

test('a stored command that is no restore is still rejected', () => {
  expect(() => migrated('swarm leave mg0')).toThrow();
});
