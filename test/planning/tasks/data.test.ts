/** What is lost with a machine: service data, and standalone containers that are not rescheduled. */
import { expect, test } from 'vitest';

import { parseStandalone, standaloneWarnings } from '../../../src/swarm/tasks/standalone-containers.ts';
import { readSystem } from '../../../src/swarm/upgrade/system-packages.ts';
import { storageWarnings } from '../../../src/swarm-agent/engine/storage-watch.ts';

const TASK = { 'com.docker.swarm.task.id': 't1' };

test('reports standalone containers', () => {
  const strays = parseStandalone('node1', [
    { Names: ['/web.1.x'], Labels: TASK, Mounts: [] },
    { Names: ['/client'], Labels: {}, Mounts: [{ Type: 'volume', Name: 'data' }, { Type: 'bind' }] },
    { Names: null, Labels: null, Mounts: null },
  ]);
  expect(strays).toEqual([
    { node: 'node1', container: 'client' },
    { node: 'node1', container: '(unnamed)' },
  ]);
  expect(standaloneWarnings(strays.slice(0, 1))).toEqual([
    expect.stringContaining('node1 runs standalone container client'),
  ]);
  expect(parseStandalone('node1', { message: 'no' })).toEqual([]);
});

test.each([
  ['old 3\nrestart yes\n', { outdated: 3, needsReboot: true }],
  ['old 0\n', { outdated: 0, needsReboot: false }],
  ['packager other\n', null],
])('parses the machine output %j', (text, state) => expect(readSystem(text)).toEqual(state));

const GB = 1024 ** 3;
const HEALTHY = { free: 20 * GB, size: 40 * GB, swarm: GB / 100, grown: 0, snapshots: 1 };
test.each([
  ['healthy', {}, []],
  ['low free space', { free: GB }, [/1024 MB of 40 GB free.*docker system prune/]],
  ['a small disk that is half empty', { free: GB, size: 2 * GB }, []],
  ['Docker’s directory is large', { swarm: 2 * GB }, [/2048 MB.* belt swarm replace mg0 mg0/]],
  ['a new swarm on a full disk', { free: 0, grown: GB / 8 }, [/low disk space/]],
  ['fast growth', { grown: 4 * GB }, [/grows by 4096 MB a day and will fill the disk in 5 days/]],
  ['a crash-looping service', { snapshots: 30 }, [/30 snapshots in an hour/]],
])('a manager’s disk: %s', (_what, change, expected) => {
  const warnings = storageWarnings({ ...HEALTHY, ...change }, 'mg0').map(({ message }) => message);
  expect(warnings).toEqual(expected.map((one) => expect.stringMatching(one)));
});
