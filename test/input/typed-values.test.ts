/** Values that could be misread are refused with their cause, or keep their meaning with a warning. */
import { expect, test } from 'vitest';

import { readClusterFile } from '../../src/config/cluster-file.ts';
import { durationDoubt } from '../../src/input/duration.ts';
import { expandTarget } from '../../src/operations/hosts/new-hosts.ts';
import { planLogStore } from '../../src/operations/logs/manage-log-store.ts';
import { refuseForeignVolumes } from '../../src/operations/stacks/token-volumes.ts';

const sectionsOf = (text) =>
  readClusterFile(
    { name: 'belt.cluster.yml', content: `groups: { mg: { role: manager, topology: 1/1, size: 1gb } }\n${text}\n` },
    [],
  ).sections;

test.each(['3650', '86400.5', '90M', '1h 30 M'])('the long duration %s gets a warning', (text) =>
  expect(durationDoubt(text)).toContain(text),
);

test.each(['14d', '90m', '90MIN', '90 Minutes', '500MS', '2H', 'soon', ''])('the duration %j gets none', (text) =>
  expect(durationDoubt(text)).toBeNull(),
);

test('logs.keep: 3650 stays an hour, and the plan warns of that', async () => {
  const warnings = [];
  const ws = {
    home: { folder: '/nonexistent' },
    clusterName: 'shop',
    tell: (_code, message) => warnings.push(message),
  };
  const { logs } = sectionsOf('logs: { to: s3://acme/logs, keep: 3650 }');
  await planLogStore(ws, logs);
  expect([logs.keep, warnings]).toEqual(['3650', [expect.stringMatching(/logs\.keep.*3650 seconds/)]]);
});

test.each(['OFF', 'false', 'no'])('logs: %s is told to use off', (word) =>
  expect(() => sectionsOf(`logs: ${word}`)).toThrow('must be off'),
);

test.each(['2001:db8::1', 'root@2001:db8::a'])('the host %s is told to use brackets', (host) =>
  expect(() => expandTarget(host)).toThrow(/in brackets, as \[2001:db8::/),
);

test("a token is told that a volume is another stack's, before anything about its data or disk", () => {
  const hosts = [{ data: { items: [{ name: 'uploads', stack: 'staging' }] } }];
  const check = (allow, added, disks = []) =>
    refuseForeignVolumes(
      { stacks: ['staging'], allow },
      { hosts },
      { added, disks: new Map(disks.map((one) => [one, 1])) },
    );

  expect(() => check([], ['shop_data'])).toThrow(/does not belong.*--allow volume=shop_data/);
  expect(() => check(['volume=shop_data'], ['shop_data'], ['shop_data'])).toThrow(/cannot get a disk$/);
  expect(() => check(['volume=shop_data'], ['shop_data', 'staging_db', 'uploads', '/srv'], ['uploads'])).not.toThrow();
});
