import { expect, test } from 'vitest';
import { listReleases, listStackTasks, removeStack } from '../../../src/operations/stacks/manage-stacks.ts';
import { stage } from '../../cli/line.ts';

test('another stack is refused, not reported as absent', () => {
  for (const operation of [removeStack, listReleases, listStackTasks])
    expect(() => operation({ choice: { grant: { stacks: ['blog'] } } }, 'shop')).toThrow('does not allow stack shop');
});

test.each(['rm', 'detach'])("cluster %s does not report a token's cluster as gone", async (verb) => {
  using fixture = stage();
  fixture.env.BELT_TOKEN = 'belt1_x';
  expect(await fixture.belt('cluster', verb, 'shop', '--yes')).toMatchObject({
    exit: 1,
    stderr: expect.stringContaining('deploy token'),
  });
});
