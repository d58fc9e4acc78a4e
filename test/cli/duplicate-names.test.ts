/** When two machines have the same name, belt keeps the one that it has recorded. */
import path from 'node:path';

import { expect, test } from 'vitest';

import { agentCacheIn } from '../../src/swarm/client/agent-cache.ts';

import { stage } from './line.ts';

test.each([['create 512mb node2'], ['stop node1'], ['resize node1 1gb']])(
  'after %s, doctor still removes the duplicate machine',
  async (command) => {
    using cli = stage();
    await cli.belt('create', '512mb', 'node1');
    const [known] = [...cli.cloud.machines.values()];
    // Simulates a concurrent create from another directory, before a swarm exists.
    const { id, ...fields } = known as NonNullable<typeof known>;
    cli.cloud.add(fields);
    expect(await cli.belt(...command.split(' '))).toMatchObject({ exit: 0 });
    expect((await cli.belt('--yes', 'doctor', '--remove')).exit).toBe(0);
    expect([...cli.cloud.machines.values()].flatMap((one) => (one.name === 'node1' ? one.id : []))).toEqual([id]);
  },
);

test('doctor removes neither duplicate while no manager can confirm which one is the node', async () => {
  using cli = stage();
  await cli.belt('create', '512mb', 'node1');
  const [known] = [...cli.cloud.machines.values()];
  const { id, ...fields } = known as NonNullable<typeof known>;
  const other = cli.cloud.add(fields);
  agentCacheIn(path.join(cli.folder, '.belt/default')).learnManagers(
    [{ name: 'node1', id, address: '127.0.0.1:1' }],
    null,
  );
  const { stdout } = await cli.belt('--yes', 'doctor', '--remove');
  expect(stdout).toContain(`belt doctor --adopt ${other.id}`);
  expect(cli.cloud.machines.size).toBe(2);
  expect((await cli.belt('doctor', '--adopt', other.id)).exit).toBe(0);
  expect(JSON.parse((await cli.belt('--json', 'ls')).stdout)).toMatchObject([{ id: other.id }]);
});
