/** All managers were off and only one restarted. It has applied no entries, but its log has all required data. */
import { afterAll, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();

afterAll(() => site.end());

interface Node {
  readonly name: string;
  readonly role: string;
  readonly status: string;
}
/** Lists roles and names, with `!` after the ready nodes. */
async function nodes(): Promise<string> {
  const rows = JSON.parse(await site.done('swarm nodes --json')) as Node[];
  return rows.map(({ name, role, status }) => `${role} ${name}${status === 'ready' ? '!' : ''}`).join(', ');
}

test('rebuilds from a manager that restarted alone, and recreates the lost managers', {
  timeout: 300_000,
}, async () => {
  await site.done('create 512mb mg[0:2],node1');
  await site.done('swarm form 3/1 mg[0:2]');
  await site.done('swarm join mg0 node1');
  await site.done('kill --force mg[0:2]');
  await site.done('start mg1');
  await site.done('swarm rebuild --yes');
  expect(await nodes()).toBe('manager mg0, manager mg1!, manager mg2, worker node1!');

  await site.done('kill --force mg1');
  await site.done('rm --yes --force mg[0,2]');
  await site.done('start mg1');
  await site.done('swarm rebuild --create --yes');
  expect(await nodes()).toBe('manager mg0!, manager mg1!, manager mg2!, worker node1!');
});

test('joins managers that the operator recreated with the same names', { timeout: 300_000 }, async () => {
  await site.done('rm --yes --force mg[0,2]');
  await site.done('create 512mb mg[0,2]');
  await site.done('bootstrap mg[0,2]');
  const { stderr } = await site.belt(['swarm', 'status']);
  expect(stderr).toMatch(/mg\[0,2\] are no longer managers\)\n(.*\n)?next: belt recover\n/);
  await site.done('swarm rebuild --create --yes');
  expect(await nodes()).toBe('manager mg0!, manager mg1!, manager mg2!, worker node1!');
});

test('joins recreated managers without an agent, even after a rebuild without them', { timeout: 300_000 }, async () => {
  await site.done('rm --yes --force mg[0,2]');
  await site.done('create 512mb mg[0,2]');
  expect(await site.done('swarm rebuild --create --dry-run')).toMatch(/join \(manager\) +mg\[0,2\]/);
  await site.done('swarm rebuild --yes');
  expect(await nodes()).toMatch(/^manager mg1!, worker node1!?$/);
  await site.done('swarm rebuild --create --yes');
  expect(await nodes()).toBe('manager mg0!, manager mg1!, manager mg2!, worker node1!');
});
