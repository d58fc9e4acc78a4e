/** Safeguards in a cluster's configuration: deletion protection, and confirmation of large or costly creates. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from '../cli/line.ts';

test('destroys nothing in a protected cluster until protection is disabled', async () => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'node[1:2]');
  await fixture.belt('cluster', 'update', 'protected=true');
  for (const args of [
    ['rm', 'node1', '--yes'],
    ['rm', 'node1', '--yes', '--force'],
    ['cluster', 'rm', 'default', '--yes', '--force'],
  ])
    expect(await fixture.belt(...args)).toMatchObject({
      exit: 5,
      stderr: expect.stringMatching(
        /Cluster default is protected \(.belt\/default\/config.yml:1\), so .* not destroyed\nnext: belt cluster update protected=false\n$/,
      ),
    });
  expect(fixture.cloud.machines.size).toBe(2);
  await fixture.belt('cluster', 'update', 'protected=false');
  expect((await fixture.belt('rm', 'node1', '--yes')).exit).toBe(0);
});

test('suggests the command that disables protection where it is set', async () => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'node1');
  fixture.env['BELT_PROTECTED'] = 'true';
  expect((await fixture.belt('rm', 'node1', '--yes')).stderr).toContain('next: unset BELT_PROTECTED\n');
  delete fixture.env['BELT_PROTECTED'];
  writeFileSync(path.join(fixture.folder, '.belt.yml'), 'protected: true\n');
  await fixture.belt('cluster', 'new', 'other');
  const { stderr } = await fixture.belt('--cluster', 'default', 'rm', 'node1', '--yes');
  expect(stderr).toContain('next: belt --cluster default cluster update protected=false\n');
  await fixture.belt('--cluster', 'default', 'cluster', 'update', 'protected=false');
  expect((await fixture.belt('--cluster', 'default', 'rm', 'node1', '--yes')).exit).toBe(0);
});

test.each([
  ['ask_above_machines=2', 'node[1:3]', 5, 'Create 3 machines node[1:3]'],
  ['ask_above_machines=2', 'node[1:2]', 0, ''],
  ['ask_above_price=0.01', 'node[1:2]', 5, 'for 0.010 per hour? (ask_above_price is 0.01)'],
  ['ask_above_price=0.02', 'node[1:2]', 0, ''],
])('%s: create %s', async (threshold, range, exit, prompts) => {
  using fixture = stage();
  await fixture.belt('cluster', 'update', threshold);
  expect(await fixture.belt('create', '512mb', range)).toMatchObject({
    exit,
    stderr: expect.stringContaining(prompts),
  });
  expect(await fixture.belt('create', '512mb', range, '--yes')).toMatchObject({ exit: 0 });
  // Existing machines need no new confirmation.
  expect(await fixture.belt('create', '512mb', range)).toMatchObject({ exit: 0 });
});
