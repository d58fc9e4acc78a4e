import { expect, test } from 'vitest';

import { coverData } from '../../../src/planning/backups/coverage.ts';
import { protectedItems } from '../../../src/planning/volumes/at-risk.ts';
import { live, node, observed, service, task, volume } from '../volumes/builders.ts';

const OFF = { skipsBackup: true };
const DUMP = { labels: { 'belt.backup.dump': 'dump' } };
const user = (name, more, mount) => service(name, { mounts: [{ kind: 'volume', source: 'pg', ...mount }], ...more });
const viewOf = (services, host) =>
  observed({
    hosts: [host],
    workload: { nodes: [node('a')], services, tasks: services.map(({ id }) => task(id, 'a')) },
  });

test.each([
  ['the service', [user('db', OFF)], {}],
  ['the mount', [user('db', {}, OFF)], {}],
  ['the volume', [user('db')], OFF],
  ['the only user that is not disposable', [user('db', OFF), user('web', { disposable: true })], {}],
])('belt.backup=false on %s keeps the guard, and the backup complete without the node', (_case, services, item) => {
  const host = live('a', volume('pg', [], item));
  for (const source of ['live', 'report']) {
    const view = viewOf(services, { ...host, data: { ...host.data, source, at: 0 } });
    expect(coverData(view)).toEqual({ sets: [], missing: [], skipped: [{ name: 'pg', node: 'a' }] });
    expect(protectedItems(view.hosts[0], view.workload)).toHaveLength(1);
  }
});

test('data is saved while one of its users has not opted out', () => {
  const view = viewOf([user('db'), user('web', OFF)], live('a', volume('pg')));
  expect(coverData(view)).toMatchObject({ sets: [{ volumes: ['pg'] }], skipped: [] });
});

test('a dump runs for a volume that is still empty', () => {
  const view = viewOf([user('db', DUMP)], live('a', volume('pg', ['db'], { ignored: 'empty' })));
  expect(coverData(view)).toMatchObject({ sets: [{ dumps: [{ service: 'db' }] }], missing: [] });
});

test('the dump of a service without local data is missing', () => {
  expect(coverData(viewOf([service('db', DUMP)], live('a'))).missing).toMatchObject([{ name: 'dump of db' }]);
});

test('a path that a task mounts is saved even if the agent does not find it', () => {
  const view = viewOf([user('db', {}, { kind: 'bind', source: '/srv/link' })], live('a'));
  expect(coverData(view).sets).toMatchObject([{ volumes: ['/srv/link'] }]);
});

test('paths that contain each other are saved at one moment', () => {
  const paths = ['/srv/a', '/srv/a/db', '/srv/ab'].map((path) => volume(path, [], { kind: 'bind' }));
  const { sets } = coverData(viewOf([], live('a', ...paths)));
  expect(sets.map(({ volumes }) => volumes)).toEqual([['/srv/a', '/srv/a/db'], ['/srv/ab']]);
});
