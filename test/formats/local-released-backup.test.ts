/** A backup that `belt backup create` of a released version wrote can be restored, with restic. */
import { expect, test } from 'vitest';

import { releasedData } from './released.ts';

test.each(['d74d8bfe'])('a drill restores the nodes and the volume of %s', { timeout: 300_000 }, async (commit) => {
  const site = releasedData(commit);
  const from = '--cluster lost --from engine/store --identity engine/cluster/backup.key --json';
  const [backup] = JSON.parse(await site.done(`backup ls ${from}`));
  expect(backup).toMatchObject({ nodes: 2, services: 1, data: [{ name: 'shop_data', format: 'restic' }] });

  const drill = JSON.parse((await site.belt(`backup drill --force ${from}`.split(' '))).stdout);
  expect(drill.data).toEqual([{ name: 'shop_data', node: 'node1' }]);
  // The fixture leaves out the layer with BusyBox.
  expect(drill.problems).toEqual([expect.stringContaining('images/329dacd8')]);
});

test('a drill restores a named backup of 73b2d3bc, and a later one with a disk', { timeout: 300_000 }, async () => {
  const site = releasedData('73b2d3bc');
  const from = '--cluster lost --from engine/store --identity engine/cluster/backup.key --json';
  const backups = JSON.parse(await site.done(`backup ls ${from}`));
  expect(backups.map(({ name }) => name)).toEqual([null, 'before-upgrade']);

  const drill = async (id) => JSON.parse((await site.belt(`backup drill ${id} --force ${from}`.split(' '))).stdout);
  expect((await drill('before-upgrade')).data).toEqual([{ name: 'shop_data', node: 'node1' }]);

  const { data, problems } = await drill('latest');
  expect(data.map(({ name }) => name).sort()).toEqual(['files_data', 'shop_data', 'shop_data.replaced']);
  // The fixture leaves out the layers with BusyBox and Traefik.
  expect(problems.filter((problem) => !problem.includes('images/'))).toEqual([]);
});

test('a drill restores the stamped data of b617b9f8, with a project from Compose', { timeout: 300_000 }, async () => {
  const site = releasedData('b617b9f8');
  const command = 'backup drill --force --cluster lost --from engine/store --identity engine/cluster/backup.key --json';
  const { data, problems } = JSON.parse((await site.belt(command.split(' '))).stdout);

  expect(data.map(({ name }) => name).sort()).toEqual([
    '/srv/blog/uploads',
    'blog_web_posts-1swjuu1',
    'shop_data',
    'shop_data.replaced',
  ]);
  // The fixture leaves out the layer with BusyBox.
  expect(problems).toEqual([expect.stringContaining('images/9d83586f')]);
});
