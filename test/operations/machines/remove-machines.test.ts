/** The names that `belt rm` does not take for machines that are gone. */
import { expect, test } from 'vitest';

import { stage } from '../../cli/line.ts';

test('refuses the ID of a machine, and warns of a typo in a dry run', async () => {
  using cli = stage();
  await cli.belt('create', '512mb', 'worker[1:2]');
  const [id] = cli.cloud.machines.keys();

  expect(await cli.belt('rm', id, '--yes')).toMatchObject({ exit: 2, stderr: expect.stringContaining('worker1') });
  expect((await cli.belt('rm', 'worker1', 'wroker2', '--dry-run')).stderr).toContain('Did you mean worker2?');
  expect(cli.cloud.machines.size).toBe(2);
});
