import { expect, test } from 'vitest';

import { coverDeployment, pathsToSave } from '../../../src/planning/backups/deploy-coverage.ts';
import { keptVolume } from '../../../src/planning/stacks/anonymous.ts';
import { live, node, observed, volume } from '../volumes/builders.ts';

const OFF = { 'belt.backup': 'false' };

const fileOf = (mounts, { labels = {}, volumes = {} } = {}) => ({
  services: { db: { labels, deploy: {}, volumes: mounts } },
  volumes: { data: { name: 'shop_data' }, ...volumes },
});
const named = (source) => ({ type: 'volume', source, target: '/data' });
const saved = (name, on = 'a') => ({ name, node: on, content: { format: 'archive', file: `archives/${name}` } });
const missing = (name) => ({ part: 'data', name, node: null, why: `no ${name}` });

function cover(file, hosts, manifest = {}, damage = new Map()) {
  const view = observed({ hosts, workload: { nodes: hosts.map(({ name }) => node(name)), services: [], tasks: [] } });
  return coverDeployment('shop', file, { manifest: { data: [], missing: [], ...manifest }, damage }, view);
}

test('fails for a copy that the backup neither has nor reports', () => {
  const hosts = [live('a', volume('shop_data')), live('b', volume('shop_data'))];
  expect(cover(fileOf([named('data')]), hosts, { data: [saved('shop_data')] })).toMatchObject({
    saved: [],
    failures: [expect.stringContaining('shop_data on b')],
  });
});

test('fails for damage to its own data only', () => {
  const hosts = [live('a', volume('shop_data'), volume('blog_data'))];
  const manifest = { data: [saved('shop_data'), saved('blog_data')] };
  const failuresWith = (name) =>
    cover(fileOf([named('data')]), hosts, manifest, new Map([[`archives/${name}`, 'damaged']])).failures;

  expect(failuresWith('shop_data')).toEqual(['damaged']);
  expect(failuresWith('blog_data')).toEqual([]);
});

test.each([
  ['an external volume', fileOf([named('old')], { volumes: { old: { name: 'blog_data' } } }), 'blog_data'],
  ['a template', fileOf([named('data')], { volumes: { data: { name: 'pg-{{.Task.Slot}}' } } }), 'pg-2'],
  ['a host path', fileOf([{ type: 'bind', source: '/srv/db/', target: '/data' }]), '/srv/db'],
  ['a former anonymous volume', fileOf([]), keptVolume('shop_db', '/var/lib/postgresql/data')],
])('fails for missing data that the file mounts as %s, and for no other', (_form, file, name) => {
  const { failures } = cover(file, [live('a')], { missing: [missing(name), missing('shop_unused')] });
  expect(failures).toEqual([`no ${name}`]);
});

test.each([
  ['belt.backup=false', { labels: OFF }],
  ['belt.backup=false', { volumes: { data: { name: 'shop_data', labels: OFF } } }],
  ['belt.data=disposable', { labels: { 'belt.data': 'disposable' } }],
  ['network storage', { volumes: { data: { name: 'shop_data', driver_opts: { type: 'nfs' } } } }],
])('names data that the file exempts (%s), even if it is missing', (why, settings) => {
  expect(cover(fileOf([named('data')], settings), [live('a')], { missing: [missing('shop_data')] })).toEqual({
    saved: [],
    exempt: [{ name: 'shop_data', why }],
    failures: [],
  });
});

test('a node with more volumes than it can list may have the volume', () => {
  const part = { part: 'node', name: null, node: 'a', why: 'a has more volumes' };
  expect(cover(fileOf([named('data')]), [live('a')], { missing: [part] }).failures).toEqual([part.why]);
});

test('only writable host paths with application data are saved ahead of a deployment', () => {
  const mounts = [
    { type: 'bind', source: '/srv/db', target: '/a' },
    { type: 'bind', source: '/srv/config', target: '/b', read_only: true },
    { type: 'bind', source: '/var/run/docker.sock', target: '/c' },
  ];
  expect(pathsToSave(fileOf(mounts))).toEqual(['/srv/db']);
  expect(pathsToSave(fileOf(mounts, { labels: OFF }))).toEqual([]);
});

test.each([
  ['disposable', 'belt.data=disposable'],
  ['network', 'network storage'],
])('names a volume that only its node knows to be %s', (ignored, why) => {
  expect(cover(fileOf([named('data')]), [live('a', volume('shop_data', [], { ignored }))])).toEqual({
    saved: [],
    exempt: [{ name: 'shop_data', why }],
    failures: [],
  });
});
