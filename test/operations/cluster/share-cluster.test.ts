/** Sharing a cluster with a colleague: the export is encrypted, holds only what was requested and imports intact. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from '../../cli/line.ts';
import { CrashSite } from '../../crash/crash.ts';

test('only the recipient can import an export', async () => {
  using owner = stage();
  using colleague = stage(owner.cloud);
  for (const one of [owner, colleague]) one.env['HOME'] = path.join(one.folder, 'home');
  const at = (...parts: string[]): string => path.join(colleague.folder, ...parts);
  await owner.belt('cluster', 'new', 'prod', '--define', 'concurrency=7');
  writeFileSync(
    path.join(owner.folder, '.belt.yml'),
    'driver: local\nregion: a\ndigitalocean: { token: dop_v1_SECRET }\n',
  );
  await owner.belt('create', '512mb', 'node[1:3]');

  expect(await owner.belt('cluster', 'export', 'alice.age')).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining('next: belt cluster import\n'),
  });
  expect(existsSync(path.join(owner.folder, 'alice.age'))).toBe(false);
  const { stdout: recipient } = await colleague.belt('cluster', 'import');
  expect(recipient).toMatch(/^age1[0-9a-z]+\n$/);
  expect(await owner.belt('cluster', 'export', '.', '--to', recipient.trim())).toMatchObject({
    exit: 2,
    stderr: `belt: --name is required to name the operator of the certificate\nnext: belt cluster export . --to ${recipient.trim()} --name alice\n`,
  });
  const exported = await owner.belt('cluster', 'export', 'alice.age', '--to', recipient.trim());
  expect(exported).toMatchObject({
    exit: 0,
    stdout: expect.stringMatching(/Exported 3 machines to \S+alice.age for operator alice, valid until /),
    stderr: expect.stringContaining('Not included: digitalocean.token'),
  });
  const file = path.join(owner.folder, 'alice.age');
  expect(readFileSync(file, 'latin1')).not.toMatch(/PRIVATE|node1|SECRET/);
  // The exporter cannot decrypt the file.
  expect((await owner.belt('cluster', 'import', 'alice.age')).exit).not.toBe(0);

  expect(await colleague.belt('cluster', 'import', file)).toMatchObject({
    exit: 0,
    stdout: 'Imported cluster prod with 3 machines and switched to it\n',
  });
  const names = readdirSync(at('.belt/prod')).toSorted();
  expect(names).toEqual(['ca.crt', 'config.yml', 'operator.crt', 'operator.key', 'state.json']);
  expect(names.map((name) => statSync(at('.belt/prod', name)).mode & 0o777)).toEqual(names.map(() => 0o600));
  expect(readFileSync(at('.belt/prod/config.yml'), 'utf8')).toBe('driver: local\nregion: a\nconcurrency: 7\n');
  expect((await colleague.belt('ls', '-q')).stdout).toBe('node1\nnode2\nnode3\n');
  expect((await colleague.belt('create', '512mb', 'node4')).stderr).toMatch(/ssh_key\.pub is missing, .*--with-keys/);
  expect((await colleague.belt('cluster', 'import', file)).exit).toBe(0);
  await colleague.belt('cluster', 'new', 'other');
  rmSync(at('.belt/prod'), { recursive: true });
  await colleague.belt('cluster', 'new', 'prod');
  expect(await colleague.belt('cluster', 'import', file)).toMatchObject({
    exit: 2,
    stderr: expect.stringMatching(/'prod' already exists.*\nnext: mkdir -p another\/\.belt && cd another && belt /),
  });
  expect(readdirSync(at('.belt')).toSorted()).toEqual(['.gitignore', 'current', 'other', 'prod']);
});

test('--with-keys exports the irrevocable keys, and import reads an identity from stdin', async () => {
  using owner = stage();
  using job = stage(owner.cloud);
  for (const one of [owner, job]) one.env['HOME'] = path.join(one.folder, 'home');
  await owner.belt('create', '512mb', 'node1');
  const { stdout: recipient } = await job.belt('cluster', 'import');
  const file = path.join(job.folder, 'ci.age');
  await owner.belt('cluster', 'export', file, '--to', recipient.trim(), '--with-keys');
  job.stdin = readFileSync(path.join(job.folder, 'home/.config/belt/identity'), 'utf8');
  expect((await job.belt('cluster', 'import', file, '--identity', '-')).exit).toBe(0);
  for (const name of ['ca.key', 'ssh_key', 'ssh_key.pub'])
    expect(readFileSync(path.join(job.folder, '.belt/default', name), 'utf8')).toBe(
      readFileSync(path.join(owner.folder, '.belt/default', name), 'utf8'),
    );
  expect((await job.belt('create', '512mb', 'node2')).exit).toBe(0);
});

test('a later command removes the keys that a killed import left behind', async () => {
  const owner = new CrashSite();
  const colleague = new CrashSite(owner);
  const home = path.join(colleague.folder, '.belt');
  await owner.quick('cluster new prod -d local');
  const { stdout: recipient } = await owner.quick('cluster import');
  await owner.quick(`cluster export p.age --to ${recipient.trim()}`);
  const args = ['cluster', 'import', path.join(owner.folder, 'p.age')];
  const crashPoints = await colleague.countMoments(args);
  rmSync(home, { recursive: true });
  expect((await colleague.die(args, { at: crashPoints - 20, how: 'after' })).signal).toBe('SIGKILL');
  const [leftover = ''] = readdirSync(home).filter((name) => name !== '.gitignore');
  expect(readdirSync(path.join(home, leftover))).toContain('operator.key');
  utimesSync(path.join(home, leftover), 0, 0);
  expect((await colleague.quick(args.join(' '))).code).toBe(0);
  await colleague.quick('cluster update region=a');
  expect(readdirSync(home).toSorted()).toEqual(['.gitignore', 'current', 'prod']);
  for (const site of [owner, colleague]) site.remove();
});

test.each([['a text'], ['age-encryption.org/v1\nbroken']])('rejects %j as an export', async (content) => {
  using fixture = stage();
  fixture.env['HOME'] = path.join(fixture.folder, 'home');
  writeFileSync(path.join(fixture.folder, 'file'), content);
  const { exit, stderr } = await fixture.belt('cluster', 'import', 'file');
  expect([exit, stderr]).toEqual([2, expect.stringMatching(/file/)]);
  expect(existsSync(path.join(fixture.folder, '.belt'))).toBe(false);
});
