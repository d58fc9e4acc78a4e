/** The scanner against real directories, with an engine's answers on a socket. */
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { DataScanner } from '../../../src/swarm-agent/volumes/scanner.ts';
import { fileSystemKind, fileSystemOf } from '../../../src/planning/volumes/storage-kinds.ts';
import { HostView } from '../../../src/swarm-agent/volumes/host-view.ts';

let root;
let server;
let engine;

beforeEach(async () => {
  // Not in a memory file system, whose content never counts, and not below a system path.
  root = realpathSync(mkdtempSync(path.join(import.meta.dirname, '../../../node_modules/.scanner-')));
  engine = { volumes: [], containers: [], sizes: {}, status: 200 };
  server = createServer((request, response) => {
    const usage = Object.entries(engine.sizes).map(([Name, Size]) => ({ Name, UsageData: { Size } }));
    const body = request.url.startsWith('/containers/json?all=1')
      ? engine.containers
      : { Volumes: request.url === '/volumes' ? engine.volumes : usage };
    response.writeHead(engine.status).end(JSON.stringify(body));
  });
  await new Promise((resolve) => server.listen(path.join(tmpdir(), `${path.basename(root)}.sock`), resolve));
});

afterEach(() => {
  server.close();
  rmSync(root, { recursive: true, force: true });
});

function directory(name, ...files) {
  const folder = path.join(root, name);
  mkdirSync(folder, { recursive: true });
  for (const file of files) writeFileSync(path.join(folder, file), 'rows');
  return folder;
}

const addVolume = (Name, files, more = {}) =>
  engine.volumes.push({
    Name,
    Driver: 'local',
    Scope: 'local',
    Mountpoint: directory(`${Name}/_data`, ...files),
    ...more,
  });
const addTask = (name, State, Mounts) =>
  engine.containers.push({ Names: [`/${name}.1.x`], State, Labels: { 'com.docker.swarm.service.name': name }, Mounts });

async function scanItems(paths = []) {
  const scanner = new DataScanner({
    socketPath: server.address(),
    bindsFile: path.join(root, 'binds.json'),
    privateTrees: [path.join(root, 'tmp')],
    hostMountsFile: path.join(root, 'mountinfo'),
  });
  return (await scanner.scan({ paths, measure: true })).items;
}

async function scan(paths = []) {
  const items = await scanItems(paths);
  return Object.fromEntries(items.map((item) => [path.basename(item.name).slice(0, 12), item.ignored ?? 'data']));
}

test('named volumes count whether or not a container uses them', async () => {
  addVolume('unused', ['a']);
  addVolume('fresh', []);
  addVolume('cache', ['a'], { Labels: { 'belt.data': 'disposable' } });
  addVolume('share', [], { Options: { type: 'nfs4', device: ':/export' } });
  addVolume('samba', [], { Options: { type: 'cifs', device: '//host/share' } });
  addVolume('csi', [], { Driver: 'hetzner', Scope: 'global' });
  addVolume('disk', [], { Options: { type: 'ext4', device: '/dev/sdb' } });
  addVolume('bound', [], { Options: { type: 'none', o: 'bind', device: directory('elsewhere', 'a') } });
  addVolume('plugin', [], { Driver: 'local-persist' });
  expect(await scan()).toEqual({
    unused: 'data',
    fresh: 'empty',
    cache: 'disposable',
    share: 'network',
    samba: 'network',
    csi: 'network',
    disk: 'data',
    bound: 'data',
    plugin: 'data',
  });
});

test('data that a restore has set aside counts until it is deleted, also behind a link', async () => {
  const suffix = '.replaced-2030-01-02T03-04-05-000Z';
  const link = path.join(root, 'link');
  symlinkSync(directory('disk/files'), link);
  const replaced = directory(`disk/files${suffix}`, 'a');
  directory(`disk/other${suffix}`, 'a');
  addTask('web', 'running', [{ Type: 'bind', Source: link, RW: true }]);
  const protectedPaths = async () => (await scanItems()).flatMap(({ name, ignored }) => (ignored ? [] : name));

  expect(await protectedPaths()).toEqual([realpathSync(replaced)]);
  expect(await protectedPaths()).toHaveLength(1);
  rmSync(link);
  expect(await protectedPaths()).toHaveLength(1);
  rmSync(replaced, { recursive: true });
  expect(await protectedPaths()).toEqual([]);
});

test('an anonymous volume counts only while its container can still use it', async () => {
  const [running, ended, orphan, stopped] = ['a', 'b', 'c', 'd'].map((digit) => digit.repeat(64));
  for (const name of [running, ended, orphan, stopped]) addVolume(name, ['a']);
  addTask('db', 'running', [{ Type: 'volume', Name: running }]);
  addTask('db', 'exited', [{ Type: 'volume', Name: ended }]);
  engine.containers.push({ Names: ['/pg'], State: 'exited', Mounts: [{ Type: 'volume', Name: stopped }] });
  expect(await scan()).toEqual({ aaaaaaaaaaaa: 'data', dddddddddddd: 'data' });
});

test('writable bind mounts count, also after their container is removed, until the path is gone', async () => {
  const bind = (Source, RW = true) => ({ Type: 'bind', Source, RW });
  const system = ['/var/run/docker.sock', '/', '/etc/localtime', '/var/log/', '/proc'].map((source) => bind(source));
  addTask('web', 'running', [
    bind(directory('uploads', 'a')),
    bind(directory('site', 'a'), false),
    bind(directory('spool')),
    ...system,
  ]);
  expect(await scan()).toEqual({ uploads: 'data', spool: 'empty' });
  engine.containers = [];
  expect(await scan()).toEqual({ uploads: 'data', spool: 'empty' });
  rmSync(path.join(root, 'uploads'), { recursive: true });
  expect(await scan()).toEqual({ spool: 'empty' });
});

test('the paths of services are checked even if no container is left', async () => {
  expect(await scan([directory('pg', 'a'), path.join(root, 'absent')])).toEqual({ pg: 'data' });
});

test('a volume that the agent cannot see is empty only if Docker measures 0 bytes', async () => {
  for (const Name of ['zero', 'full', 'unmeasured'])
    addVolume(Name, [], { Mountpoint: path.join(root, 'hidden/_data') });
  engine.sizes = { zero: 0, full: 9, unmeasured: -1 };
  expect(await scan()).toEqual({ zero: 'empty', full: 'data', unmeasured: 'data' });
});

test('an engine that fails or answers nonsense is an error, never an empty list', async () => {
  engine.containers = { message: 'no' };
  await expect(scan()).rejects.toMatchObject({ code: 'engine' });
  engine.status = 500;
  await expect(scan()).rejects.toMatchObject({ code: 'engine' });
});

test('a path is on the file system of its closest mount', () => {
  const mounts = [
    '22 1 8:1 / / rw - ext4 /dev/sda1 rw',
    '40 22 0:50 / /mnt/my\\040share rw shared:1 - nfs4 host:/export rw',
    '41 40 8:17 / /mnt/my\\040share/disk rw - xfs /dev/sdb1 rw',
  ].join('\n');
  const kinds = ['/srv', '/mnt/my share/a', '/mnt/my share/disk/a', '/mnt/my shared'].map((one) =>
    fileSystemKind(fileSystemOf(one, mounts)),
  );
  expect(kinds).toEqual(['local', 'network', 'local', 'local']);
});

test.runIf(process.platform === 'linux')(
  'a disk that only the host has mounted counts as data of unknown size',
  async () => {
    const disk = realpathSync(directory('disk'));
    const share = realpathSync(directory('share'));
    const later = `900 1 8:99 / ${disk} rw - ext4 /dev/sdz rw\n901 1 0:999 / ${share} rw - nfs4 host:/export rw\n`;
    writeFileSync(path.join(root, 'mountinfo'), readFileSync('/proc/self/mountinfo', 'utf8') + later);
    symlinkSync('disk/pg', path.join(root, 'link'));
    addVolume('bound', [], { Options: { type: 'none', o: 'bind', device: disk } });

    expect(await scan([disk, `${disk}/below`, `${root}/link`, share, directory('disk2')])).toEqual({
      disk: 'data',
      below: 'data',
      link: 'data',
      bound: 'data',
      share: 'network',
      disk2: 'empty',
    });
    expect((await scanItems([disk])).map(({ bytes }) => bytes)).toEqual([null, null]);
  },
);

test('a link into a private directory counts as data, and a dangling link does not', async () => {
  symlinkSync(`${root}/tmp/pg`, `${root}/private`);
  symlinkSync('missing', `${root}/dangling`);
  symlinkSync('loop', `${root}/loop`);
  expect(await scan([`${root}/private`, `${root}/dangling`, `${root}/loop`])).toEqual({
    private: 'data',
    loop: 'data',
  });
});

test('a read-only view of the same directory hides nothing, but a disk that the host has unmounted does', async () => {
  const host = '22 1 8:1 / / rw - ext4 /dev/sda1 rw\n';
  const own = `${host}23 22 8:1 /same /same ro - ext4 /dev/sda1 rw\n24 22 8:17 / /gone ro - xfs /dev/sdb1 rw\n`;
  const view = new HostView({ own, host }, []);
  expect(await view.isHidden('/same/pg')).toBe(false);
  expect(await view.isHidden('/gone/pg')).toBe(true);
});

test.runIf(process.platform === 'linux')(
  'a linked volume has the size of its files, not that of the link',
  async () => {
    writeFileSync(path.join(directory('disk'), 'rows'), Buffer.alloc(50_000));
    symlinkSync('../disk', path.join(directory('pg'), '_data'));
    addVolume('pg', []);
    engine.sizes = { pg: 7 };
    expect((await scanItems())[0].bytes).toBeGreaterThanOrEqual(50_000);
  },
);
