/** Sharing a cluster with a colleague: the export is encrypted, holds only what was requested and imports intact. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from '../../cli/line.ts';
import { CrashSite } from '../../crash/crash.ts';

test('only the recipient can import an export', async () => {
  using mine = stage();
  using colleague = stage(mine.cloud);
  for (const one of [mine, colleague]) one.env['HOME'] = path.join(one.folder, 'home');
  const at = (...parts: string[]): string => path.join(colleague.folder, ...parts);
  await mine.belt('cluster', 'new', 'prod', '--define', 'concurrency=7');
  writeFileSync(
    path.join(mine.folder, '.belt.yml'),
    'driver: local\nregion: a\ndigitalocean: { token: dop_v1_SECRET }\n',
  );
  await mine.belt('create', '512mb', 'node[1:3]');

  expect(await mine.belt('cluster', 'export', 'alice.age')).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining('next: belt cluster import\n'),
  });
  expect(existsSync(path.join(mine.folder, 'alice.age'))).toBe(false);
  const { stdout: recipient } = await colleague.belt('cluster', 'import');
  expect(recipient).toMatch(/^age1[0-9a-z]+\n$/);
  expect(await mine.belt('cluster', 'export', '.', '--to', recipient.trim())).toMatchObject({
    exit: 2,
    stderr: `belt: --name is required to name the operator of the certificate\nnext: belt cluster export . --to ${recipient.trim()} --name alice\n`,
  });
  const exported = await mine.belt('cluster', 'export', 'alice.age', '--to', recipient.trim());
  expect(exported).toMatchObject({
    exit: 0,
    stdout: expect.stringMatching(/Exported 3 machines to \S+alice.age for operator alice, valid until /),
    stderr: expect.stringContaining('Not included: digitalocean.token'),
  });
  const file = path.join(mine.folder, 'alice.age');
  expect(readFileSync(file, 'latin1')).not.toMatch(/PRIVATE|node1|SECRET/);
  // The exporter cannot decrypt the file.
  expect((await mine.belt('cluster', 'import', 'alice.age')).exit).not.toBe(0);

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
  using mine = stage();
  using job = stage(mine.cloud);
  for (const one of [mine, job]) one.env['HOME'] = path.join(one.folder, 'home');
  await mine.belt('create', '512mb', 'node1');
  const { stdout: recipient } = await job.belt('cluster', 'import');
  const file = path.join(job.folder, 'ci.age');
  await mine.belt('cluster', 'export', file, '--to', recipient.trim(), '--with-keys');
  job.stdin = readFileSync(path.join(job.folder, 'home/.config/belt/identity'), 'utf8');
  expect((await job.belt('cluster', 'import', file, '--identity', '-')).exit).toBe(0);
  for (const name of ['ca.key', 'ssh_key', 'ssh_key.pub'])
    expect(readFileSync(path.join(job.folder, '.belt/default', name), 'utf8')).toBe(
      readFileSync(path.join(mine.folder, '.belt/default', name), 'utf8'),
    );
  expect((await job.belt('create', '512mb', 'node2')).exit).toBe(0);
});

test('a later command removes the keys that a killed import left behind', async () => {
  const mine = new CrashSite();
  const colleague = new CrashSite(mine);
  const home = path.join(colleague.folder, '.belt');
  await mine.quick('cluster new prod -d local');
  const { stdout: recipient } = await mine.quick('cluster import');
  await mine.quick(`cluster export p.age --to ${recipient.trim()}`);
  const line = ['cluster', 'import', path.join(mine.folder, 'p.age')];
  const moments = await colleague.countMoments(line);
  rmSync(home, { recursive: true });
  expect((await colleague.die(line, { at: moments - 20, how: 'after' })).signal).toBe('SIGKILL');
  const [left = ''] = readdirSync(home).filter((name) => name !== '.gitignore');
  expect(readdirSync(path.join(home, left))).toContain('operator.key');
  utimesSync(path.join(home, left), 0, 0);
  expect((await colleague.quick(line.join(' '))).code).toBe(0);
  await colleague.quick('cluster update region=a');
  expect(readdirSync(home).toSorted()).toEqual(['.gitignore', 'current', 'prod']);
  for (const site of [mine, colleague]) site.remove();
});

test.each([['a text'], ['age-encryption.org/v1\nbroken']])('rejects %j as an export', async (content) => {
  using on = stage();
  on.env['HOME'] = path.join(on.folder, 'home');
  writeFileSync(path.join(on.folder, 'file'), content);
  const { exit, stderr } = await on.belt('cluster', 'import', 'file');
  expect([exit, stderr]).toEqual([2, expect.stringMatching(/file/)]);
  expect(existsSync(path.join(on.folder, '.belt'))).toBe(false);
});
