import * as v from 'valibot';
import { describe, expect, test } from 'vitest';

import { planFailovers, whyNoPowerOff } from '../../../src/planning/recovery/disk-failover.ts';
import { disksFor, diskKey, isKeyOf, keyIn, NO_DEVICE } from '../../../src/planning/disks/keys.ts';
import { withDiskOptions } from '../../../src/planning/stacks/disk-label.ts';
import { withDiskItems } from '../../../src/planning/volumes/locate-disks.ts';
import { withDisk } from '../../../src/planning/disks/record.ts';
import { checkDisks } from '../../../src/planning/stacks/disks.ts';
import { diskDenials } from '../../../src/planning/tokens/disks.ts';
import { whyNotDestroy } from '../../../src/planning/volumes/rules.ts';
import { withDiskZones } from '../../../src/planning/machines/disk-zones.ts';

const key = diskKey('shop_data', [], 1e12, '0a1b');
const DISK = { key, volume: 'shop_data', stack: 'shop', state: 'current', sizeGb: 20, node: 'node1', datacenter: 'a' };
const ITEM = { kind: 'volume', name: 'shop_data', disk: key, bytes: null, ignored: null, users: [] };
const scan = (items, source = 'live') => ({ source, at: 0, items, omitted: 0 });

test("a key identifies its volume, and a user's own device has none", () => {
  expect([isKeyOf(key, 'shop_data'), isKeyOf(key, 'shop_date')]).toEqual([true, false]);
  expect(keyIn({ device: `/dev/disk/by-uuid/${key}` })).toBe(key);
  expect(v.is(v.pipe(v.string(), v.uuid()), key)).toBe(true);
  expect(keyIn({ device: '/dev/disk/by-uuid/0a1b2c3d-1111-4222-8333-444444444444' })).toBeUndefined();
});

test('a later disk comes first, although its clock was behind', () => {
  const later = { key: diskKey('shop_data', [DISK], 0, '0000') };
  expect(disksFor('shop_data', [DISK, later])).toEqual([later, DISK]);
});

test('a new current disk retires its predecessor, and an incomplete one does not', () => {
  const states = (state) => withDisk([DISK], { ...DISK, key: 'other', state }).map((disk) => disk.state);
  expect(states('current')).toEqual(['retired', 'current']);
  expect(states('formatted')).toEqual(['current', 'formatted']);
});

test('only the recorded node has the data, and destroying that node loses none', () => {
  const on = (node, data) => withDiskItems(node, data, { disks: [DISK] });
  expect(on('node2', scan([ITEM])).items).toMatchObject([{ ignored: 'empty' }]);
  expect(on('node1', scan([], 'report')).items).toMatchObject([{ ignored: null, disk: key }]);

  const risk = (item) => whyNotDestroy({ name: 'node1', data: on('node1', scan([item])) }, null);
  expect(risk(ITEM)).toBeNull();
  expect(risk({ ...ITEM, disk: undefined })).toContain('the only copy');
});

test('one new machine is created in the zone of a waiting disk', () => {
  const machines = ['us', 'eu', 'eu'].map((region) => ({ region, zone: null }));
  const waiting = [{ ...DISK, region: 'eu', datacenter: 'ec2:eu/eu-b' }];
  expect(withDiskZones(machines, waiting).map(({ zone }) => zone)).toEqual([null, 'eu-b', null]);
});

describe('a deployment', () => {
  function check(size, { deploy = {}, volume = {}, isRollback = false } = {}) {
    const refusals = [];
    const declared = { name: 'shop_data', labels: size === null ? {} : { 'belt.disk': size }, ...volume };
    const data = withDiskOptions('data', declared, declared, refusals);
    const db = { volumes: [{ type: 'volume', source: 'data' }], deploy };
    const found = checkDisks({ services: { db }, volumes: { data } }, { disks: [DISK] }, { isRollback });
    return { data, sizeGb: found.sizes.get('shop_data'), refusals: [...refusals, ...found.refusals].join() };
  }

  test.each([
    ['20', {}, 'requires a size'],
    ['1.5tb', {}, 'requires a size'],
    ['10gb', {}, 'cannot shrink'],
    ['20gb', { volume: { driver_opts: { type: 'nfs' } } }, 'driver options'],
    ['20gb', { deploy: { mode: 'global' } }, 'one replica'],
    [null, { deploy: { replicas: 2 } }, 'one replica'],
    ['20gb', { deploy: { labels: { 'belt.data': 'disposable' } } }, 'disposable'],
  ])('refuses %s with %j', (size, options, reason) => {
    expect(check(size, options).refusals).toContain(reason);
  });

  test('names a device that does not exist, so that Docker cannot create the volume empty', () => {
    expect(check('1TB')).toMatchObject({ sizeGb: 1024, refusals: '', data: { driver_opts: NO_DEVICE } });
  });

  test('keeps the disk without the label, and in a rollback to a smaller size', () => {
    expect(check(null)).toMatchObject({ sizeGb: 20, refusals: '' });
    expect(check('10gb', { isRollback: true })).toMatchObject({ sizeGb: 20, refusals: '' });
  });
});

test.each([
  [[], { sizeGb: 20 }, []],
  [[], { sizeGb: 21 }, [{ permission: 'disk=21gb' }]],
  [['disk=30gb'], { sizeGb: 30 }, []],
  [['disk=30gb'], { volume: 'shop_files', sizeGb: 11 }, [{ permission: 'disk=31gb' }]],
  [['disk=1tb'], { volume: 'blog_data', stack: 'blog' }, [{ what: expect.stringContaining('another stack') }]],
])('a token with %j that asks for %j', (allow, wanted, denials) => {
  expect(diskDenials({ stacks: ['shop'], allow }, [{ ...DISK, ...wanted }], { disks: [DISK] })).toMatchObject(denials);
});

describe('a failover', () => {
  const NOW = 10_000_000;
  const MOUNT = { kind: 'volume', source: 'shop_data' };
  const row = (name, silentMs = 0) => ({ name, id: name, labels: {}, silentMs, status: silentMs ? 'down' : 'ready' });

  function plan({ silentMs = 90_000, dockerSeesIt = false, zone = 'a', service = {}, disk = {} }) {
    const resources = { cpus: 0, memory: 0 };
    const host = (name, datacenter, labels) => ({
      name,
      nodeId: name,
      dockerId: name,
      datacenter,
      labels,
      data: scan([], 'report'),
    });
    const node = (id, ready) => ({ id, hostname: id, ready, availability: 'active', labels: {}, resources });
    const db = { mode: 'replicated', mounts: [MOUNT], constraints: [], platforms: [], hostPorts: [], maxPerNode: 0 };
    const entry = { copies: [{ nodeId: 'node1', state: 'current' }] };
    const view = {
      disks: [{ ...DISK, ...disk }],
      hosts: [host('node1', 'a', { 'belt.volume.shop_data': 'true' }), host('node2', zone, {})],
      record: new Map(['shop_data', '/srv'].map((name) => [name, entry])),
      workload: {
        nodes: [node('node1', dockerSeesIt), node('node2', true)],
        services: [{ ...db, reserves: resources, labels: {}, ...service }],
        tasks: [],
      },
    };
    return planFailovers({ view, rows: [row('node1', silentMs), row('node2')], delayMs: 90_000, now: NOW });
  }

  test.each([
    ['after the delay', {}],
    [
      'when a planned restart takes too long',
      { service: { held: true, constraints: ['node.id==node1'] }, silentMs: 900_000 },
    ],
  ])('is due %s', (_title, situation) => {
    expect(plan(situation)).toMatchObject([{ failed: { name: 'node1' }, targets: ['node2'], obstacle: null }]);
  });

  test.each([
    ['before the delay', { silentMs: 89_000 }],
    ['if only the agent has failed', { dockerSeesIt: true }],
    ['during a planned restart', { service: { held: true } }],
    ['after belt stop', { disk: { stoppedAt: NOW - 100_000 } }],
    ['for a disk that no service uses', { service: { mounts: [] } }],
  ])('is not due %s', (_title, situation) => {
    expect(plan(situation)).toEqual([]);
  });

  test.each([
    [{ zone: 'b' }, 'no running node in a'],
    [{ service: { constraints: ['node.hostname==node1'] } }, 'no running node in a'],
    [{ service: { mounts: [MOUNT, { kind: 'bind', source: '/srv' }] } }, '/srv'],
  ])('waits with %j', (situation, reason) => {
    expect(plan(situation)).toMatchObject([{ targets: [], obstacle: expect.stringContaining(reason) }]);
  });

  const earlier = (nodeId) => ({ heals: [NOW - 1], powerOffs: [{ nodeId, at: NOW - 1 }] });
  test.each([
    ['one failed node', {}, null],
    ['a partition', { othersSilentMs: 80_000 }, 'heal.breaker'],
    ['two failed nodes within the breaker', { othersSilentMs: 80_000, maxUnhealthy: 2 }, null],
    ['a paused group', { paused: { workers: {} } }, 'paused'],
    ['a replacement and an earlier failover', earlier('node2'), 'heal.budget'],
    ['a failover whose machine was replaced', earlier('gone'), null],
    ['its own interrupted attempt', earlier('node1'), null],
  ])('judges powering off after %s', (_title, situation, reason) => {
    const { othersSilentMs, maxUnhealthy = 1, paused = {}, heals = [], powerOffs = [] } = situation;
    const rows = [row('node1', 90_000), row('node2', othersSilentMs)];
    const heal = { maxReplacements: 2, windowMs: 3_600_000, maxUnhealthy };
    const groups = [{ name: 'workers', names: ['node1', 'node2'], heal }];
    const history = { paused, resumed: {}, heals: { workers: heals } };

    const why = whyNoPowerOff(rows[0], { rows, groups, history, powerOffs, now: NOW });
    expect(why).toEqual(reason && expect.stringContaining(reason));
  });
});
