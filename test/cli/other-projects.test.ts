/** A project without a cluster uses one from another of the user's projects, but only on request. */
import { cpSync, existsSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { stage } from './line.ts';

async function projects() {
  const [home, shop, blog, other] = [stage(), stage(), stage(), stage()].map((site) => {
    onTestFinished(() => site[Symbol.dispose]());
    return site;
  });
  for (const site of [shop, blog, other]) site.env.HOME = home.folder;
  await shop.belt('cluster', 'new', 'shop');
  await shop.belt('create', '512mb', 'web1');
  return { shop, blog, other, folder: path.join(shop.folder, '.belt/shop') };
}

test('finds a cluster by --cluster or BELT_CLUSTER, and stores nothing in the second project', async () => {
  const { shop, blog } = await projects();
  expect(await blog.belt('ls', '-q', '--cluster', 'shop')).toMatchObject({
    stdout: 'web1\n',
    stderr: expect.stringContaining(shop.folder),
  });

  blog.env.BELT_CLUSTER = 'shop';
  expect(await blog.belt('active', 'web1')).toMatchObject({ exit: 0 });
  expect(existsSync(path.join(blog.folder, '.belt'))).toBe(false);
});

test('lists the clusters instead of picking one', async () => {
  const { blog, folder } = await projects();
  const { exit, stderr } = await blog.belt('swarm', 'status');
  expect(exit).not.toBe(0);
  expect(stderr).toContain(folder);
  expect(stderr).toContain('next: belt --cluster shop swarm status');
});

test('requires the folder if two clusters have the name, and prefers the own project', async () => {
  const { blog, other, folder } = await projects();
  await other.belt('cluster', 'new', 'shop');
  expect(await other.belt('ls', '-q', '--cluster', 'shop')).toMatchObject({ exit: 0, stdout: '' });
  expect(await blog.belt('ls', '--cluster', 'shop')).toMatchObject({
    exit: 2,
    stderr: expect.stringContaining(folder),
  });
  expect(await blog.belt('ls', '-q', '--cluster', folder)).toMatchObject({ stdout: 'web1\n' });

  rmSync(other.folder, { recursive: true });
  expect(await blog.belt('ls', '-q', '--cluster', 'shop')).toMatchObject({ stdout: 'web1\n' });
});

test('chooses the current one of two folders of a cluster, whichever comes first', async () => {
  const { shop, blog } = await projects();
  using other = stage(shop.cloud);
  other.env.HOME = shop.env.HOME;
  await shop.belt('create', '512mb', 'web0');
  const [first, last] = [shop, other].toSorted((a, b) => a.folder.localeCompare(b.folder));
  cpSync(path.join(shop.folder, '.belt'), path.join(other.folder, '.belt'), { recursive: true });
  await other.belt('ls');

  for (const [index, site] of [last, first].entries()) {
    expect(await site.belt('rm', '--yes', `web${index}`)).toMatchObject({ exit: 0 });
    expect((await blog.belt('active', '--cluster', 'shop')).stderr).toContain(`shop of ${site.folder}`);
  }
});

test("never removes another project's cluster", async () => {
  const { blog, folder } = await projects();
  await blog.belt('cluster', 'rm', 'shop', '--cluster', 'shop', '--yes');
  expect(existsSync(folder)).toBe(true);
});

test('reports that a deploy token cannot run a command', async () => {
  using ci = stage();
  ci.env.BELT_TOKEN = 'belt1_x';
  expect((await ci.belt('service', 'exec', 'web', '--', 'true')).stderr).toContain('deploy token cannot run');
});
