/** When two machines have the same name, belt keeps the one that it has recorded. */
import path from 'node:path';

import { expect, test } from 'vitest';

import { agentCacheIn } from '../../src/swarm/client/agent-cache.ts';

import { stage } from './line.ts';

test.each([['create 512mb node2'], ['stop node1'], ['resize node1 1gb']])(
  'after %s, doctor still removes the duplicate machine',
  async (line) => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    const [known] = [...on.cloud.machines.values()];
    // Simulates a concurrent create from another directory, before a swarm exists.
    const { id, ...fields } = known as NonNullable<typeof known>;
    on.cloud.add(fields);
    expect(await on.belt(...line.split(' '))).toMatchObject({ exit: 0 });
    expect((await on.belt('--yes', 'doctor', '--remove')).exit).toBe(0);
    expect([...on.cloud.machines.values()].flatMap((one) => (one.name === 'node1' ? one.id : []))).toEqual([id]);
  },
);

test('doctor removes neither duplicate while no manager can confirm which one is the node', async () => {
  using on = stage();
  await on.belt('create', '512mb', 'node1');
  const [known] = [...on.cloud.machines.values()];
  const { id, ...fields } = known as NonNullable<typeof known>;
  const other = on.cloud.add(fields);
  agentCacheIn(path.join(on.folder, '.belt/default')).learnManagers(
    [{ name: 'node1', id, address: '127.0.0.1:1' }],
    null,
  );
  const { stdout } = await on.belt('--yes', 'doctor', '--remove');
  expect(stdout).toContain(`belt doctor --adopt ${other.id}`);
  expect(on.cloud.machines.size).toBe(2);
  expect((await on.belt('doctor', '--adopt', other.id)).exit).toBe(0);
  expect(JSON.parse((await on.belt('--json', 'ls')).stdout)).toMatchObject([{ id: other.id }]);
});
