/** Keys, paths and schedules as people paste and type them. */
import { writeFileSync } from 'node:fs';
import { generateX25519Identity } from 'age-encryption';
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { readKeyFile } from '../../../src/operations/backup-store/backup-files.ts';
import { BackupEntry, describeScheduleChange } from '../../../src/planning/backups/specification.ts';
import { writerKeysOf } from '../../../src/swarm/backups/keys.ts';
import { readIdentities } from '../../../src/swarm/recovery/backup-keys.ts';
import { stage } from '../../cli/line.ts';

const key = await generateX25519Identity();
const entry = (more) => v.parse(BackupEntry, { to: 's3://backups', every: '1h', ...more });

test.each([
  ['in UTF-16', Buffer.from(`\ufeff# public key: age1a\r\n${key}\r\n`, 'utf16le')],
  ['on the line of its comment', `# public key: age1a ${key}`],
])('reads a backup key %s', (_how, content) => {
  using fixture = stage();
  writeFileSync(`${fixture.folder}/key`, content);
  expect(readIdentities(readKeyFile(`${fixture.folder}/key`), 'key').keys).toEqual([key]);
});

test('reports a wrong character in a backup key', async () => {
  const mistyped = key.slice(0, -1) + (key.endsWith('Q') ? 'P' : 'Q');
  await expect(writerKeysOf(mistyped)).rejects.toThrow('a character is wrong');
});

test.each([
  ['backup ls --from missing', /Directory \S+missing not found/],
  ['backup schedule --every 1M --to s3://backups', /1M is ambiguous/],
  ['backup schedule --every 1h --to s3://backups --instance-role --dry-run', /root on any node/],
])('belt %s reports %s', async (command, message) => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'mg0');
  expect((await fixture.belt(...command.split(' '))).stderr).toMatch(message);
});

test('keep accepts a number, and a mistake in its mapping is still named', async () => {
  expect(entry({ keep: 10 }).keep).toEqual({ last: 10, daily: 0, weekly: 0, monthly: 0 });

  using fixture = stage();
  writeFileSync(`${fixture.folder}/belt.cluster.yml`, 'backup: { to: s3://backups, every: 1h, keep: { daly: 3 } }\n');
  expect((await fixture.belt('plan')).stderr).toMatch(/daly.*daily/s);
});

test.each([
  [{ endpoint: 'https://store.test' }, 'endpoint https://store.test'],
  [{ region: 'auto' }, 'region auto'],
  [{ instance_role: true }, 'instance_role true'],
  [{ recipients: ['age1a'] }, 'recipients age1a'],
  [{}, 'managed by the cluster file'],
])('a plan shows the change %j', (change, text) => {
  const { was, becomes } = describeScheduleChange({ entry: entry(), declared: null }, entry(change));
  expect([was.includes(text), becomes.includes(text)]).toEqual([false, true]);
});
