/** From a node's mounts to the problem that status and doctor report, and to the error of a deployment. */
import { mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, onTestFinished, test } from 'vitest';

import { DISK_CHECKS } from '../../../src/operations/images/problems.ts';
import { formatMetrics } from '../../../src/planning/metrics/exposition.ts';
import { diskPercent, usageOf } from '../../../src/planning/metrics/usage.ts';
import { vitalsOf } from '../../../src/planning/metrics/vitals.ts';
import { hostMetrics } from '../../../src/swarm-agent/metrics/host.ts';
import { writtenFolders } from '../../../src/swarm-agent/metrics/service-folders.ts';
import { diagnose } from '../../../src/swarm/stacks/diagnose.ts';

const DOCKER = '/var/lib/docker';
const IMAGES = '/var/lib/containerd';
const HEALTHY = { bsize: 2 ** 30, blocks: 100, bfree: 50, bavail: 45, files: 2000, ffree: 1000 };

/** Each disk may have its own statistics, `mount` options and file system `options`. */
function metricsOf(disks, table = '/proc/1/mountinfo') {
  const rows = ['/', DOCKER, IMAGES].map((folder, at) => {
    const { mount = 'rw', options = 'rw' } = disks[folder] ?? {};
    return `${at} 0 8:${at} / ${folder} ${mount},relatime - ext4 /dev/sda${at} ${options}`;
  });
  const read = (file) => (file === table ? rows.join('\n') : '');
  const statfs = (folder) => ({ ...HEALTHY, ...disks[folder] });
  return hostMetrics({ read, statfs, dataFolder: DOCKER, otherFolders: [IMAGES], now: 0 });
}

async function problemsOf(metrics) {
  const report = { vitals: new Map([['node1', vitalsOf(metrics, 0, 0)]]), failures: new Map(), names: ['node1'] };
  const { problems } = await DISK_CHECKS[0].run({ read: async () => report });
  return problems.map(({ id, severity, message }) => `${id} ${severity}: ${message}`);
}

const NO_INODES = /^disk.node1 warning: .*0 of 2000 inodes/;
const READ_ONLY = /^disk.node1 critical: .*read-only/;

test.each([
  ['healthy disks', {}, []],
  ['no inodes', { [DOCKER]: { ffree: 0 } }, [NO_INODES]],
  ['no inodes for images', { [IMAGES]: { ffree: 0 } }, [NO_INODES]],
  ['btrfs, which counts no inodes', { [DOCKER]: { files: 0, ffree: 0 } }, []],
  ['only reserved blocks', { [DOCKER]: { bfree: 5, bavail: 0 } }, [/almost full$/]],
  ['a remount after an error', { [DOCKER]: { options: 'ro,errors=remount-ro' } }, [READ_ONLY]],
  ['the same on a newer kernel', { [DOCKER]: { options: 'rw,errors=remount-ro,emergency_ro' } }, [READ_ONLY]],
  ['a read-only bind mount', { [DOCKER]: { mount: 'ro' } }, [READ_ONLY]],
  ['a read-only root that nothing writes', { '/': { options: 'ro', bavail: 0, ffree: 0 } }, []],
])('a node with %s', async (_, disks, expected) => {
  expect(await problemsOf(metricsOf(disks))).toEqual(expected.map((one) => expect.stringMatching(one)));
});

test('the read-only mounts of the agent’s sandbox are no problem', async () => {
  expect(await problemsOf(metricsOf({ [DOCKER]: { mount: 'ro' } }, '/proc/self/mountinfo'))).toEqual([]);
});

test('the metrics of a 0.9.0 agent show missing inodes too', async () => {
  const metrics = metricsOf({ [DOCKER]: { ffree: 0 } }).filter(({ name }) => !/readonly|belt_used/.test(name));
  expect(await problemsOf(metrics)).toEqual([expect.stringMatching(NO_INODES)]);
});

test('the usage agrees with df, which counts reserved blocks as neither used nor available', () => {
  const { usage } = usageOf('node1', metricsOf({}));
  expect([usage.diskBytes / 2 ** 30, usage.diskFreeBytes / 2 ** 30, diskPercent(usage)]).toEqual([50, 45, 53]);
});

test('a failed pull names the disk', async () => {
  const swarm = {
    node: async () => ({ text: formatMetrics(metricsOf({ [DOCKER]: { ffree: 0 } })) }),
    endpoint: () => ({}),
    engineOn: async () => ({}),
  };
  const task = { Status: { State: 'rejected', Err: 'No such image: web' }, Spec: { ContainerSpec: { Image: 'web' } } };
  const context = { node: 'node1', constraints: [], signal: new AbortController().signal };

  const lines = await diagnose(swarm, { service: 'web', reason: 'failed', task }, context);
  expect(lines).toContainEqual(expect.stringMatching(/node1 .*0 of 2000 inodes/));
});

describe("a service's data on another file system", () => {
  const ROOT = '1 0 8:1 / / rw - ext4 /dev/sda1 rw';
  const DATA = '2 1 8:2 / /srv/db rw - ext4 /dev/sdb rw';
  const REMOUNTED = '2 1 8:1 /srv/db /srv/db ro - ext4 /dev/sda1 rw';
  const VOLUME = `${DOCKER}/volumes/db/_data`;

  const task = (Source, { Type = 'bind', RW = true, Created = 1 } = {}) => ({
    Created,
    State: 'exited',
    Labels: { 'com.docker.swarm.task.name': `db.1.task${Created}` },
    Mounts: [{ Type, Source, RW }],
  });

  /** Every file system but the root is full. */
  async function check(mount, tasks, { isStale = false } = {}) {
    const host = `${ROOT}\n${mount}`;
    const tables = { '/proc/1/mountinfo': host, '/proc/self/mountinfo': isStale ? ROOT : host };
    const measured = [];
    const statfs = (path) => {
      measured.push(path);
      return path === '/' ? HEALTHY : { ...HEALTHY, bavail: 0 };
    };

    const ports = { read: (file) => tables[file] ?? '', statfs, dataFolder: DOCKER, now: 0 };
    const problems = await problemsOf(hostMetrics({ ...ports, serviceFolders: writtenFolders(tasks) }));
    return { problems, measured };
  }

  test.each([
    ['a full disk', DATA, [task('/srv/db/pg')], [/warning: .*"\/srv\/db" of node1 is almost full/]],
    ["a read-only bind mount of Docker's disk", REMOUNTED, [task('/srv/db')], [READ_ONLY]],
    ['a full volume', `2 1 0:9 / ${VOLUME} rw - tmpfs tmpfs rw`, [task(VOLUME, { Type: 'volume' })], [/almost full/]],
    ['a disk that the service only reads', REMOUNTED, [task('/srv/db', { RW: false })], []],
    ['a disk that only an earlier version wrote', DATA, [task('/srv/new', { Created: 2 }), task('/srv/db')], []],
  ])('%s', async (_, mount, tasks, expected) => {
    expect((await check(mount, tasks)).problems).toEqual(expected.map((one) => expect.stringMatching(one)));
  });

  test('is found through a link', async () => {
    const folder = realpathSync(mkdtempSync(`${tmpdir()}/belt-disks-`));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    symlinkSync('/srv/db', `${folder}/link`);

    const { problems } = await check(DATA, [task(`${folder}/link`, { Type: 'volume' })]);
    expect(problems).toEqual([expect.stringContaining('/srv/db')]);
  });

  test("is read-only although the agent's sandbox has missed its mount", async () => {
    const result = await check(DATA.replace(/rw$/, 'ro'), [task('/srv/db')], { isStale: true });
    expect(result).toEqual({ problems: [expect.stringMatching(READ_ONLY)], measured: ['/'] });
  });

  test('is never touched on or below a network mount', async () => {
    const result = await check(`3 1 0:7 / /srv rw - nfs4 server:/ rw\n${DATA}`, [task('/srv/db')]);
    expect(result).toEqual({ problems: [], measured: ['/'] });
  });
});
