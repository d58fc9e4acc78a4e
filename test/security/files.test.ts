/**
 * File safety: belt never writes to a predictable name, follows a symlink, or stores a secret in a folder that other
 * users can write to.
 */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import * as v from 'valibot';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import { keptAgent } from '../../src/bootstrap/runtime.ts';
import { clearTemporaries, replaceFile, replaceFileSync, temporaryName } from '../../src/files/atomic-file.ts';
import {
  type FolderFacts,
  writableByOthers,
  ownGroup,
  currentUser,
  type User,
  ownershipProblem,
} from '../../src/files/own-folder.ts';
import { takeLock } from '../../src/state/lock.ts';
import { writeText } from '../../src/swarm-agent/identity/files.ts';
import { stage } from '../cli/line.ts';

const ACT = fileURLToPath(new URL('../../templates/bootstrap/act.sh', import.meta.url));
/** A UID that is neither root nor the current user. */
const OTHER_UID = 424_242;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-files-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));
const at = (...names: string[]): string => path.join(folder, ...names);

describe('never writes to a file planted at a predictable name', () => {
  /** Plants a world-writable file or a symlink to `victim` at each temporary name that belt once used. */
  function plantTraps(file: string): void {
    writeFileSync(at('victim'), 'precious');
    const names = ['.tmp', '.new', `.${process.pid}.tmp`, `.${process.pid}.new`, `.${process.pid}`];
    names.forEach((end, index) => {
      if (index % 2 === 0) symlinkSync('victim', `${file}${end}`);
      else writeFileSync(`${file}${end}`, 'planted', { mode: 0o666 });
    });
  }
  const WRITERS: Readonly<Record<string, (file: string) => unknown>> = {
    replaceFile: (file) => replaceFile(file, 'secret'),
    replaceFileSync: (file) => replaceFileSync(file, 'secret'),
    'an agent’s file': (file) => writeText(file, 'secret'),
    lock: (file) => takeLock(file, 'test', 0),
  };

  test.each(Object.entries(WRITERS))('%s', async (_, write) => {
    plantTraps(at('f'));
    symlinkSync('victim', at('f'));
    if (_ === 'lock') rmSync(at('f'));
    await write(at('f'));
    expect(readFileSync(at('victim'), 'utf8')).toBe('precious');
    const { mode } = statSync(at('f'));
    expect([readFileSync(at('f'), 'utf8') === 'precious', mode & 0o777]).toEqual([false, 0o600]);
    for (const name of readdirSync(folder).filter((name) => name !== 'f'))
      expect(readFileSync(at(name), 'utf8')).toMatch(/^(precious|planted)$/);
  });

  test('temporary names are unique', () =>
    expect(new Set(Array.from({ length: 100 }, () => temporaryName('f'))).size).toBe(100));

  test('fails if the random name already exists', async () => {
    const randomSpy = vi.spyOn(process.getBuiltinModule('node:crypto'), 'randomBytes');
    randomSpy.mockImplementation(() => Buffer.alloc(12));
    try {
      writeFileSync(at('victim'), 'precious');
      symlinkSync('victim', at(`f.${'0'.repeat(24)}.tmp`));
      await expect(replaceFile(at('f'), 'secret')).rejects.toMatchObject({ code: 'EEXIST' });
      expect(() => replaceFileSync(at('f'), 'secret')).toThrow('EEXIST');
      expect(readFileSync(at('victim'), 'utf8')).toBe('precious');
    } finally {
      randomSpy.mockRestore();
    }
  });

  test('a file’s mode is 0600 whatever the umask', async () => {
    const before = process.umask(0o777);
    try {
      await replaceFile(at('a'), 'x');
      replaceFileSync(at('b'), 'x');
    } finally {
      process.umask(before);
    }
    expect(['a', 'b'].map((name) => statSync(at(name)).mode & 0o777)).toEqual([0o600, 0o600]);
  });

  test('removes only the leftovers of killed writes, after an hour', () => {
    const names = [`f.${'0'.repeat(24)}.tmp`, `g.${'a'.repeat(24)}.tmp`, 'mine.tmp'];
    for (const name of names) writeFileSync(at(name), '');
    utimesSync(at(names[0] as string), 1, 1);
    utimesSync(at('mine.tmp'), 1, 1);
    clearTemporaries(folder, Date.now());
    expect(readdirSync(folder).sort()).toEqual(names.slice(1).sort());
  });

  test('a bootstrap upload on the machine', () => {
    writeFileSync(at('victim'), 'precious');
    symlinkSync('victim', at('f.new'));
    const script = `R=${folder}\numask 022\nsay() { :; }\nalive() { false; }\n${readFileSync(ACT, 'utf8')}\ntake 6 ${at('f')}\nfresh ${at('g')} echo more\nput ${at('h')} text\n`;
    for (const name of ['g', 'h', 'h.new']) symlinkSync('victim', at(name));
    writeFileSync(at('act.sh'), script);
    execFileSync('/bin/sh', [at('act.sh')], { input: 'secret' });
    const texts = ['victim', 'f', 'g', 'h'].map((name) => readFileSync(at(name), 'utf8'));
    expect(texts).toEqual(['precious', 'secret', 'more\n', 'text']);
    expect(statSync(at('f')).mode & 0o777).toBe(0o600);
  });
});

test('verifies a cached file by its checksum', async () => {
  const before = process.env['XDG_CACHE_HOME'];
  process.env['XDG_CACHE_HOME'] = at('cache');
  try {
    writeFileSync(at('agent.mjs'), 'export {};');
    const { createHash } = await import('node:crypto');
    const sha256 = createHash('sha256').update('export {};').digest('hex');
    const cached = await keptAgent(at('agent.mjs'), sha256);
    writeFileSync(cached, 'import("untrusted")');
    expect(readFileSync(await keptAgent(at('agent.mjs'), sha256), 'utf8')).toBe('export {};');
    chmodSync(at('cache'), 0o777);
    await expect(keptAgent(at('agent.mjs'), sha256)).rejects.toMatchObject({ code: 'refused' });
  } finally {
    if (before === undefined) delete process.env['XDG_CACHE_HOME'];
    else process.env['XDG_CACHE_HOME'] = before;
  }
});

describe('drivers refuse a home folder that others can write to', () => {
  beforeEach(() => {
    mkdirSync(at('home', 'machines', 'x'), { recursive: true });
    chmodSync(at('home'), 0o777);
  });
  const cluster = { cluster: 'c', clusterId: 'c'.repeat(32) };
  const neverAborted = new AbortController().signal;

  test('generic: a claim controls where the cluster’s key logs in', async () => {
    const { createDriver } = await import('../../drivers/generic/driver.ts');
    const { GenericOptions } = await import('../../drivers/generic/options.ts');
    const driver = createDriver(v.parse(GenericOptions, { home: at('home') }));
    await expect(driver.list(cluster, neverAborted)).rejects.toMatchObject({ code: 'refused' });
  });

  test('local: another user’s process could impersonate the host', async () => {
    const { createDriver } = await import('../../drivers/local/driver.ts');
    const driver = createDriver({ home: at('home'), ssh_port: 2222 });
    await expect(driver.power(['x'], 'stop', neverAborted)).rejects.toMatchObject({ code: 'refused' });
    expect(existsSync(at('home', 'host.log'))).toBe(false);
  });
});

describe('folder ownership', () => {
  const me: User = { uid: 1000, sudoUid: null, isOwnGroup: (gid) => gid === 1000 };
  const root: User = { uid: 0, sudoUid: 1000, isOwnGroup: (gid) => gid === 0 };
  test.each<[string, FolderFacts, User, boolean, string | null]>([
    ['ours', { uid: 1000, gid: 1000, mode: 0o755 }, me, true, null],
    ['root’s', { uid: 0, gid: 0, mode: 0o755 }, me, false, null],
    ['another user’s', { uid: 1001, gid: 1001, mode: 0o700 }, me, true, 'is owned by another user (1001)'],
    ['world-writable', { uid: 1000, gid: 1000, mode: 0o757 }, me, true, 'world-writable'],
    ['world-writable and sticky, as a parent', { uid: 0, gid: 0, mode: 0o1777 }, me, false, null],
    ['world-writable and sticky, as the folder itself', { uid: 0, gid: 0, mode: 0o1777 }, me, true, 'world-writable'],
    ['another user’s and sticky, as a parent', { uid: 7, gid: 7, mode: 0o1777 }, me, false, 'is owned by another user'],
    ['writable by a private group', { uid: 1000, gid: 1000, mode: 0o775 }, me, true, null],
    ['writable by a shared group', { uid: 1000, gid: 100, mode: 0o775 }, me, true, 'a group with other users'],
    ['writable by a shared group, sticky, as a parent', { uid: 0, gid: 50, mode: 0o3775 }, me, false, null],
    ['root’s, for root', { uid: 0, gid: 0, mode: 0o700 }, root, true, null],
    ['owned by the sudo user', { uid: 1000, gid: 1000, mode: 0o700 }, root, true, null],
    ['another user’s, for root', { uid: 1001, gid: 1001, mode: 0o700 }, root, true, 'is owned by another user'],
  ])('%s', (_, facts, user, isLast, reason) => {
    const problem = writableByOthers('/f', facts, user, isLast);
    if (reason === null) expect(problem).toBeNull();
    else expect(problem).toContain(reason);
  });

  const PASSWD = ['root:x:0:0::/:/bin/sh', 'ann:x:1000:1000::/:/bin/sh', 'bob:x:1001:100::/:/bin/sh'];
  test.each<[string, string[], number, boolean]>([
    ['a private group', ['ann:x:1000:'], 1000, true],
    ['that lists the user', ['ann:x:1000:ann,root'], 1000, true],
    ['with another member', ['ann:x:1000:ann,bob'], 1000, false],
    ['another user’s primary group', ['users:x:100:'], 100, false],
    ['without members', ['staff:x:50:'], 50, true],
    ['that is not listed', [], 1000, false],
  ])('%s', (_, groups, gid, own) => {
    expect(ownGroup(gid, 1000, PASSWD, groups)).toBe(own);
  });

  test('checks every parent folder and the owner of every symlink', () => {
    const user = currentUser({}) as User;
    mkdirSync(at('open', 'inner'), { recursive: true });
    mkdirSync(at('ours'));
    symlinkSync('open/inner', at('link'));
    expect([ownershipProblem(at('ours'), user), ownershipProblem(at('link'), user)]).toEqual([null, null]);
    chmodSync(at('open'), 0o777);
    for (const name of ['link', 'open', 'open/inner', 'ours/../open/inner'])
      expect(ownershipProblem(at(name), user)).toContain('world-writable');
    symlinkSync('loop', at('loop'));
    expect(ownershipProblem(at('loop'), user)).toContain('too many levels of symlinks');
    if (user.uid !== 0) return;
    chownSync(at('ours'), OTHER_UID, OTHER_UID);
    expect(ownershipProblem(at('ours'), user)).toContain('is owned by another user');
  });
});

describe('belt', () => {
  test('does not write an operator key to a world-writable folder', async () => {
    using fixture = stage();
    expect(await fixture.belt('cluster', 'new', 'c')).toMatchObject({ exit: 0 });
    const out = path.join(fixture.folder, 'usb');
    mkdirSync(out);
    chmodSync(out, 0o777);
    const refused = await fixture.belt('certs', 'operator', 'alice', '--out', out, '--cluster', 'c');
    expect([refused.exit, readdirSync(out)]).toEqual([5, []]);
    expect(refused.stderr).toContain(`next: chmod go-w ${out}`);
    chmodSync(out, 0o755);
    for (const name of ['operator.key', 'operator.crt', 'ca.crt'])
      writeFileSync(path.join(out, `${name}.${process.pid}.tmp`), '', { mode: 0o666 });
    expect(await fixture.belt('certs', 'operator', 'alice', '--out', out, '--cluster', 'c')).toMatchObject({ exit: 0 });
    expect(statSync(path.join(out, 'operator.key')).mode & 0o777).toBe(0o600);
  });

  test('does not create a cluster in a world-writable folder', async () => {
    using fixture = stage();
    chmodSync(fixture.folder, 0o777);
    expect(await fixture.belt('cluster', 'new', randomUUID().slice(0, 8))).toMatchObject({ exit: 5 });
    expect(existsSync(path.join(fixture.folder, '.belt', 'current'))).toBe(false);
  });
});
