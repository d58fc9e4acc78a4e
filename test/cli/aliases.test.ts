/** Renamed commands and flags work under both names, but the help lists only the new one. */
import { beforeEach, expect, test, vi } from 'vitest';

import { bootstrapMachines } from '../../src/operations/machines/bootstrap-machines.ts';
import { unmanageGroups } from '../../src/operations/groups/manage-groups.ts';
import { formSwarm } from '../../src/operations/nodes/form-swarm.ts';
import { initializeSwarm } from '../../src/operations/nodes/init-swarm.ts';
import { stage } from './line.ts';

vi.mock('../../src/operations/machines/bootstrap-machines.ts');
vi.mock('../../src/operations/groups/manage-groups.ts');
vi.mock('../../src/operations/nodes/form-swarm.ts');
vi.mock('../../src/operations/nodes/init-swarm.ts');

beforeEach(() => {
  vi.mocked(bootstrapMachines).mockReset().mockResolvedValue([]);
  vi.mocked(formSwarm).mockReset().mockResolvedValue([]);
  vi.mocked(initializeSwarm).mockReset().mockResolvedValue({ already: false });
  vi.mocked(unmanageGroups).mockReset();
});

test.each([
  ['bootstrap', 'mg0', () => vi.mocked(bootstrapMachines).mock.lastCall?.[2].anew],
  ['swarm form', '1/1 mg0', () => vi.mocked(formSwarm).mock.lastCall?.[1].anew],
  ['swarm init', 'mg0', () => vi.mocked(initializeSwarm).mock.lastCall?.[2]],
])('belt %s accepts --reset and --anew', async (command, args, isReset) => {
  using fixture = stage();
  const belt = (text: string) => fixture.belt(...text.trim().split(' '));
  for (const flag of ['--reset', '', '--anew']) {
    expect(await belt(`${command} ${args} ${flag}`)).toMatchObject({ exit: 0 });
    expect([flag, isReset()]).toEqual([flag, flag !== '']);
  }
  const { stdout } = await belt(`${command} --help`);
  expect(stdout).toContain('--reset');
  expect(stdout).not.toContain('anew');
});

test.each(['unmanage', 'free'])('belt group %s stops managing a group', async (name) => {
  using fixture = stage();
  expect(await fixture.belt('group', name, 'web')).toMatchObject({ exit: 0 });
  expect(vi.mocked(unmanageGroups).mock.lastCall?.[1]).toEqual(['web']);
});

test('the help lists group unmanage, but not group free', async () => {
  using fixture = stage();
  const { stdout } = await fixture.belt('group', '--help');
  expect(stdout).toContain('unmanage');
  expect(stdout).not.toMatch(/\bfree\b/);
});
