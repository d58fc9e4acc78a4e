/** This computer's restic, with the nodes' script, against the relay. */
import { execFileSync, spawnSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { directoryFiles } from '../../../src/files/file-store.ts';
import { renderShell } from '../../../src/files/template.ts';
import { readSnapshot } from '../../../src/operations/backup/data/data-source.ts';
import { localRunner } from '../../../src/operations/backup/data/local-data.ts';
import { repositoryPassword, writerKeysOf } from '../../../src/swarm/backups/keys.ts';
import { runRestic } from '../../../src/swarm/backups/relay.ts';
import { Repository } from '../../../src/swarm/backups/repository.ts';
import { ResticSnapshot } from '../../../src/swarm/backups/snapshot.ts';
import { ownIdentities } from '../../../src/swarm/recovery/backup-keys.ts';

describe.skipIf(spawnSync('restic', ['version']).status !== 0)('restic through the relay', () => {
  const { signal } = new AbortController();
  const PLACE = 'restic/db';
  const large = randomBytes(10 * 1024 * 1024);
  let folder, data, node, destination, target;

  beforeAll(async () => {
    folder = mkdtempSync(`${tmpdir()}/belt-restic-`);
    data = `${folder}/volumes/db/_data`;
    mkdirSync(data, { recursive: true, mode: 0o750 });
    writeFileSync(`${data}/large`, large);
    // A node without free space uses a temporary cache.
    node = localRunner(
      { ports: { env: process.env, signal } },
      `${renderShell('volumes/common.sh', { root: folder })}free_kb() { echo 0; }\n`,
    );
    const keys = await writerKeysOf((await ownIdentities(`${folder}/backup.key`)).keys[0]);
    destination = { keys, store: directoryFiles(`${folder}/store`, signal) };
    const repository = await Repository.open(destination.store.within(PLACE));
    target = { source: 'db', repository, password: repositoryPassword(keys, PLACE), snapshot: null };
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  const take = (lock, own = target) =>
    new ResticSnapshot(
      node,
      { mark() {}, changes: async () => new Map(), ...lock },
      { tag: 'test', pauses: true, report() {} },
    ).take([own]);
  const extract = (name) =>
    readSnapshot(
      node,
      destination,
      { repository: PLACE, snapshot: target.snapshot },
      ['restic_extract', `${folder}/${name}`],
      () => {},
    );

  test('a snapshot has the data as it was during the pause, and stores unchanged data once', async () => {
    const write = (text, result) => async () => writeFileSync(`${data}/log`, text) ?? result;
    const changed = new Map([['db', 4]]);
    await take({ changes: write('live', changed), pause: write('paused', changed), resume: write('resumed', true) });
    expect(target.failure).toBeUndefined();
    expect(target.repository.addedBytes).toBeLessThan(large.length * 1.01);
    await extract('first');
    expect(readFileSync(`${folder}/first/_data/log`, 'utf8')).toBe('paused');
    expect(readFileSync(`${folder}/first/_data/large`).equals(large)).toBe(true);
    expect(statSync(`${folder}/first/_data`).mode).toBe(statSync(data).mode);
  });

  test('plain restic opens the repository with the password that the guide derives', () => {
    const guide = readFileSync(new URL('../../../docs/guides/backups.md', import.meta.url), 'utf8');
    const [lines] = /^hmac\(\).*\n.*\n.*\n/m.exec(guide);
    const script = `repository=${PLACE}\n${lines}restic --no-cache --no-lock -r store/$repository dump ${target.snapshot} /_data/log`;
    expect(execFileSync('sh', ['-c', script], { cwd: folder, encoding: 'utf8' })).toBe('paused');
  });

  test('a node can neither delete nor replace a file, nor leave its repository', async () => {
    const { repository } = target;
    const before = await destination.store.list('', true);
    const status = async (method, path, access = 'append') =>
      (await repository.answer({ method, path, body: [Buffer.from('x')] }, access)).status;
    for (const file of repository.files.keys())
      for (const method of ['DELETE', 'POST', 'PUT'])
        expect(await status(method, `/${file.replace(/\/..\//, '/')}`)).toBeGreaterThanOrEqual(400);
    for (const path of ['/../other/config', '/data/../../catalog/', '/inventory.json'])
      expect(await status('GET', path)).toBe(404);
    expect(await status('POST', `/keys/${hash('sha256', 'x')}`)).toBe(403);
    expect(await status('POST', `/data/${hash('sha256', 'x')}`, 'read')).toBe(403);
    expect(await destination.store.list('', true)).toEqual(before);
  });

  test('the number of reads does not grow with the number of directories', async () => {
    for (let at = 0; at < 200; at += 1) mkdirSync(`${data}/tree/${at}/${at}`, { recursive: true });
    await take({});

    const { store, files } = target.repository;
    const reads = [];
    const counting = { ...store, read: (...args) => reads.push(args) && store.read(...args) };
    target.repository = new Repository(counting, files);
    await take({});
    expect(target.failure).toBeUndefined();
    expect(reads.length).toBeLessThan(30);
    rmSync(`${data}/tree`, { recursive: true });
  });

  test('restic reads nothing before the mark, and everything before the changes are listed', async () => {
    const { repository } = target;
    const configRead = Promise.withResolvers();
    const requests = [];
    const observed = new Repository(repository.store, repository.files);
    observed.answer = (request, access) => {
      requests.push(request.path);
      if (request.path === '/config') configRead.resolve();
      return Repository.prototype.answer.call(observed, request, access);
    };
    target.repository = observed;

    const mark = async () => {
      await configRead.promise;
      // Long enough for restic to ask for its key.
      await sleep(300);
      expect(requests.at(-1)).toBe('/config');
      writeFileSync(`${data}/log`, 'before the mark');
    };
    const changes = async () => writeFileSync(`${data}/log`, 'after the pass') ?? new Map();
    await take({ mark, changes });
    expect(target.failure).toBeUndefined();
    await extract('marked');
    expect(readFileSync(`${folder}/marked/_data/log`, 'utf8')).toBe('before the mark');
  });

  test('a failed mark fails the pass, and leaves no snapshot', async () => {
    const lost = new BeltError('timeout', 'lost');
    const { store, files } = target.repository;
    const own = { ...target, repository: new Repository(store, files) };
    await expect(take({ mark: () => Promise.reject(lost) }, own)).rejects.toBe(lost);
    expect(own.repository.added).toEqual([]);
  });

  test('a full store fails the snapshot with its own error', async () => {
    const full = new BeltError('disk', 'full');
    const own = {
      ...target,
      repository: new Repository(
        { ...target.repository.store, put: () => Promise.reject(full) },
        target.repository.files,
      ),
    };
    await take({}, own);
    expect(own.failure).toBe(full);
  });

  test('prune frees the data of removed snapshots, and a damaged pack is named', async () => {
    const { repository } = target;
    writeFileSync(`${data}/large`, randomBytes(100_000));
    await take({});
    for (const file of repository.files.keys())
      if (file.startsWith('snapshots/') && !file.endsWith(target.snapshot)) await repository.remove(file);
    await runRestic(node, { ...target, action: 'prune', words: ['restic_prune'], access: 'prune' });
    const [[pack, bytes]] = [...repository.files].sort((a, b) => b[1] - a[1]);
    expect(bytes).toBeLessThan(110_000);
    await extract('second');
    writeFileSync(`${folder}/store/${PLACE}/${pack}`, randomBytes(bytes));
    await expect(extract('third')).rejects.toMatchObject({
      code: 'state_damaged',
      message: expect.stringContaining(pack),
    });
  });
});
