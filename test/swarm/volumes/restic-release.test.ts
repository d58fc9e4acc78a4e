import { execFileSync, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';
import { sourceOf } from '../../../src/operations/backup/data/data-source.ts';
import { isResticSince, readPinnedRestic, resticProblem } from '../../../src/swarm/volumes/restic-release.ts';

test.each([
  ['', false, false],
  ['0.9.6', false, false],
  ['0.12.1', false, false],
  ['0.14.0', true, true],
  ['0.17.3', false, true],
  ['0.17.3', true, false],
  ['0.18.0-dev', true, true],
  ['1.0.0', true, true],
])('restic %s with SELinux %s is usable: %s', (version, hasSelinux, isUsable) => {
  expect(resticProblem(`${version} compiled`, { hasSelinux }) === null).toBe(isUsable);
});

test("follows a mirror's redirect, rejects another file, and hides the password", async () => {
  const asked = [];
  const server = createServer(({ url }, response) => {
    asked.push(url);
    response.writeHead(url === '/moved' ? 200 : 302, { location: '/moved' }).end('another program');
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');

  const mirror = `http://me:secret@127.0.0.1:${server.address().port}/restic`;
  await expect(readPinnedRestic('aarch64', { mirror }, new AbortController().signal)).rejects.toThrow(
    /from http:\/\/127.*checksum mismatch.*restic_mirror/,
  );
  expect(asked).toEqual(['/restic/restic_0.18.1_linux_arm64.bz2', '/moved']);
});

test('refuses a device as the release file, without reading it', async () => {
  await expect(readPinnedRestic('aarch64', { file: '/dev/null' }, new AbortController().signal)).rejects.toThrow(
    'it is not a file of the expected size',
  );
});

test.each([
  ['with bzip2', '', ['restic']],
  ['with Python', 'command() { [ "$2" = python3 ] && echo python3; }', ['restic']],
  ['only if it arrives whole', 'cat() { head -c 20; }', []],
])('a node unpacks the release %s', (_case, setup, files) => {
  const root = mkdtempSync(`${tmpdir()}/belt-tools-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const input = execFileSync('bzip2', { input: '#!/bin/sh\necho restic $1' });
  const script = `${renderShell('volumes/common.sh', { root })}${renderShell('volumes/install-restic.sh')}
    tools=$root; lock() { :; }; ${setup}
    receive_restic ${hash('sha256', input)}`;

  const { stdout } = spawnSync('sh', ['-c', script], { input });
  expect([readdirSync(root), stdout.includes('restic version')]).toEqual([files, files.length > 0]);
});

test.each([
  ['0.14.0', 51_000],
  ['0.15.0', 1_000],
])('a restore of sparse files with restic %s requires %i kB', async (version, required) => {
  const node = {
    ensureRestic: () => null,
    hasResticSince: (first) => isResticSince(version, first),
    describe: () => ({}),
    prepare: (_volume, kb) => Promise.reject(new Error(`${kb} kB`)),
  };
  const saved = { source: 'db', kb: 1_000, holesKb: 50_000, content: { format: 'restic' } };
  await expect(sourceOf({ store: {} }, saved).stage(node)).rejects.toMatchObject({ message: `${required} kB` });
});
