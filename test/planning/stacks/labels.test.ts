import { expect, test } from 'vitest';

import { reservedLabels } from '../../../src/planning/tokens/labels.ts';
import { convert } from './project.ts';

test.each([
  [{ labels: { 'Belt.data': 'disposable' } }, {}, 'Did you mean belt.data?'],
  [{ labels: { 'belt.data': 'cache' } }, {}, 'Expected disposable'],
  [{ deploy: { labels: { 'belt.backup.pause': 'no' } } }, {}, 'Expected true or false'],
  [{ labels: { 'belt.backup.timeout': '2d' } }, {}, 'Expected a duration up to 24h'],
  [{ labels: { 'belt.backup.timeout': 'soon' } }, {}, 'Expected a duration up to 24h'],
  [{ labels: { 'belt.surge': 'allow' } }, {}, "Move it to a service's deploy.labels"],
  [{ labels: { 'belt.volume.db': 'true' } }, {}, "Move it to a node's labels"],
  [{ labels: { 'belt.hold': '1' } }, {}, 'reserved'],
  [{ labels: { 'belt.backup.dump': 'a' }, deploy: { labels: { 'belt.backup.dump': 'b' } } }, {}, 'different values'],
  [{ labels: { 'belt.backup.dump': 'a' }, deploy: { mode: 'replicated-job' } }, {}, 'labels of a job'],
  [{}, { networks: { back: { labels: { 'belt.data': 'disposable' } } } }, 'The network back: Cannot apply'],
  [{ deploy: { labels: { 'belt.shedule': '@daily' } } }, {}, 'Did you mean belt.schedule?'],
  [{ labels: { belt_backup_dump: 'a', 'belt-size': 'L' } }, {}, 'Did you mean belt.backup.dump?'],
  [{ deploy: { labels: { 'belt.schedule': '@daily', 'swarm.cronjob.enable': 'true' } } }, {}, 'Remove one schedule'],
  [{ volumes: [{ type: 'volume', target: '/d', volume: { labels: { 'belt.disk': '20gb' } } }] }, {}, 'mount at /d'],
  [{ labels: { 'belt.backup.dumb': 'a' } }, {}, 'Did you mean belt.backup.dump?'],
  [{}, { volumes: { db: { labels: { 'belt.backup.dump': 'a' } } } }, 'The volume db: Cannot apply'],
  [{ annotations: { 'belt.schedule': '@daily' } }, {}, 'in annotations'],
  [{ deploy: { labels: { 'blet.schedule': '@daily' } } }, {}, 'Did you mean belt.schedule?'],
  [{ labels: { 'belts.backup-dump': 'a' } }, {}, 'Did you mean belt.backup.dump?'],
  [{}, { volumes: { db: { driver_opts: { 'belt.disk': '20gb' } } } }, 'in driver_opts'],
  [{}, { volumes: { db: { labels: { 'belt-disk': '20gb' } } } }, 'Did you mean belt.disk?'],
  [{ labels: { 'belt.disk': '20gb' } }, {}, 'Move it to a volume'],
  [{}, { volumes: { db: { labels: { 'belt.disc': '20gb' } } } }, 'Did you mean belt.disk?'],
])('refuses %j %j, which belt would not apply', (service, top, refusal) => {
  expect(convert(service, top).refusals).toEqual([expect.stringContaining(refusal)]);
});

test("accepts other programs' labels", () => {
  const labels = { 'com.example.belt.speed': '1', 'beltway.x': '1', 'beltway.schedule': '1', 'bolt.volume.size': '1' };
  expect(convert({ labels, annotations: labels, deploy: { labels } }).refusals).toEqual([]);
});

test("backup labels reach the service, and the containers' labels stay the same", () => {
  const backup = { 'belt.backup.dump': 'dump', 'belt.backup.pause': 'false' };
  const labels = { ...backup, 'belt.data': 'Disposable', team: 'shop' };
  const { web, warnings } = convert({ labels });
  expect([web.labels, web.deploy.labels, warnings]).toEqual([
    labels,
    backup,
    [expect.stringContaining('turns off its backups')],
  ]);
});

test.each([
  [{ mode: 'global' }, 'Remove deploy.mode'],
  [{ replicas: 2 }, 'Remove deploy.replicas'],
])('the refusal of a schedule with %j names the key', (deploy, advice) => {
  expect(convert({ deploy, labels: { 'belt.schedule': '@daily' } }).refusals).toEqual([
    expect.stringContaining(advice),
  ]);
});

test("a token may set a user's labels and those of a deployment, each in its place", () => {
  const labels = { 'belt.surge': '', 'belt.stack': '', 'belt.hold': '', 'belt.volume.db': '' };
  expect(reservedLabels('service', labels)).toEqual(['belt.stack', 'belt.hold', 'belt.volume.db']);
  expect(reservedLabels('secret', labels)).toEqual(['belt.surge', 'belt.hold', 'belt.volume.db']);
});
