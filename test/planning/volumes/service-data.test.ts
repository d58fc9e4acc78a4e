import { expect, test } from 'vitest';

import { NO_DEVICE } from '../../../src/planning/disks/keys.ts';
import { serviceData } from '../../../src/planning/volumes/service-data.ts';

const specOf = (mount, Labels = {}, onContainer = {}) => ({
  Labels,
  TaskTemplate: { ContainerSpec: { Labels: onContainer, Mounts: [{ Target: '/data/', ...mount }] } },
});
const bind = (Source) => ({ Type: 'bind', Source });
const volume = (Options, Labels) => ({
  Type: 'volume',
  Source: 'db',
  VolumeOptions: { Labels, DriverConfig: { Options } },
});

test.each([
  [volume(), { kind: 'volume', source: 'db', target: '/data', isOnNetwork: false, isShareable: false }],
  [{ ...volume(), ReadOnly: true }, { isReadOnly: true }],
  [volume(NO_DEVICE), { kind: 'disk', source: 'db' }],
  [volume({ type: 'nfs' }), { isOnNetwork: true }],
  [{ Type: 'cluster', Source: 'db' }, { isOnNetwork: true }],
  [{ Type: 'volume' }, { kind: 'anonymous', source: null }],
  [{ ...volume({ o: 'bind', device: '/srv/db' }), Source: '' }, { source: '/srv/db' }],
  [bind('/srv//db/'), { kind: 'bind', source: '/srv/db' }],
  [bind('/var/lib/docker/volumes/db/_data'), { kind: 'bind' }],
])('%j is data', (mount, expected) => {
  expect(serviceData(specOf(mount))).toMatchObject([expected]);
});

test.each([
  bind('/srv/app.sock'),
  bind('/etc/localtime'),
  { ...bind('/srv/config'), ReadOnly: true },
  { Type: 'tmpfs' },
  volume({ type: 'tmpfs' }),
])('%j is no data', (mount) => {
  expect(serviceData(specOf(mount))).toEqual([]);
});

test("an image's volume counts unless a mount covers it", () => {
  const data = serviceData(specOf({ Type: 'tmpfs' }), { imageVolumes: ['/data', '/index/'] });
  expect(data).toMatchObject([{ kind: 'image', source: null, target: '/index' }]);
});

test.each([
  [{ 'belt.data': 'disposable' }, []],
  [{ 'belt.data': 'shared' }, [{ isShareable: true, skipsBackup: false }]],
  [{ 'belt.backup': 'false' }, [{ isShareable: false, skipsBackup: true }]],
])('%j works on the service, its containers and the volume', (labels, expected) => {
  for (const spec of [specOf(volume(), labels), specOf(volume(), {}, labels), specOf(volume({}, labels))])
    expect(serviceData(spec)).toMatchObject(expected);
});
