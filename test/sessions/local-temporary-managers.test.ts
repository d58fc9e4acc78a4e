/** An upgrade is interrupted with temporary managers in place, and an operator makes changes before the next run. */
import { afterAll, expect, test } from 'vitest';

import { run } from '../../src/cli/run.ts';
import type { Step } from '../../src/planning/steps/step.ts';
import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
afterAll(() => site.end());

/** Runs the command and interrupts it when it reports the start of the step. */
async function interrupt(command: string, at: RegExp, now = Date.now): Promise<void> {
  const stop = new AbortController();
  const output = { write: (text: string | Uint8Array) => void (at.test(String(text)) && stop.abort()) };
  const ports = { cwd: site.folder, env: site.env, now, signal: stop.signal };
  await run(`${command} --progress json`.split(' '), { stdout: output, stderr: output, stdin: null }, ports, '0');
  expect(stop.signal.aborted).toBe(true);
}

async function managers(): Promise<string[]> {
  const nodes = JSON.parse(await site.done('swarm nodes --json')) as { name: string; role: string }[];
  return nodes.filter(({ role }) => role === 'manager').map(({ name }) => name);
}

test('the next upgrade demotes temporary managers, but not a manually promoted one', { timeout: 300_000 }, async () => {
  await site.done('create 512mb mg0 node[1:4]');
  await site.done('swarm init mg0');
  await site.done('swarm join mg0 node[1:4]');
  const command = 'swarm upgrade --reboot --healthy-for 200ms';
  await interrupt(`${command} mg0`, /"do":"reboot"/);
  expect(await managers()).toEqual(['mg0', 'node1', 'node2']);
  await site.done('swarm promote node3');
  for (const names of ['mg0', 'node4']) {
    const { steps } = JSON.parse(await site.done(`${command} ${names} --dry-run --json`)) as {
      steps: { do: string; on: string[] }[];
    };
    expect([names, steps.flatMap((step) => (step.do === 'demote' ? step.on : []))]).toEqual([
      names,
      ['node2', 'node1'],
    ]);
  }
  await site.done(`${command} node4`);
  expect(await managers()).toEqual(['mg0', 'node3']);
});

test('resumes reboots regardless of the operator’s clock', { timeout: 300_000 }, async () => {
  const command = 'swarm upgrade --reboot --healthy-for 1ms node[1:2]';
  const pendingReboots = async (): Promise<string[]> =>
    (JSON.parse(await site.done(`${command} --dry-run --json`)) as { steps: Step[] }).steps.flatMap((step) =>
      step.do === 'reboot' ? step.on : [],
    );
  await interrupt(command, /"do":"reboot".*node2/, () => Date.now() + 600_000);
  expect(await pendingReboots()).toEqual(['node2']);
  await site.done(command);
  expect(await pendingReboots()).toEqual(['node1', 'node2']);
});

test('a replacement interrupted after its drain keeps the original availability', { timeout: 300_000 }, async () => {
  await site.done('create 512mb node5');
  await site.done('swarm label node4 tier=db belt.volume.shop_data=true');
  await interrupt('swarm replace --yes node4 node5', /"do":"leave"/);
  const availability = async (name: string): Promise<string | undefined> =>
    (JSON.parse(await site.done('swarm nodes --json')) as { name: string; availability: string }[]).find(
      (one) => one.name === name,
    )?.availability;
  expect(await availability('node4')).toBe('drain');
  const other = await site.belt(['swarm', 'remove', '--dry-run', 'node1']);
  expect.soft(other.stderr).toContain('belt swarm activate node4');
  await site.done('swarm replace --yes node4 node5');
  expect([await availability('node4'), await availability('node5')]).toEqual([undefined, 'active']);
  // The volume stays on the old disk, so its pin must not follow the other labels.
  const nodes = JSON.parse(await site.done('swarm nodes --json')) as { name: string; labels: object }[];
  expect(nodes.find(({ name }) => name === 'node5')?.labels).toEqual({ tier: 'db' });
});

test('a removal interrupted after its promotion promotes no second worker', { timeout: 300_000 }, async () => {
  await interrupt('swarm remove --yes node3 --promote auto', /"do":"(demote|leave)"/);
  expect(await managers()).toEqual(['mg0', 'node1', 'node3']);
  const result = 'already promoted a replacement for node3. To finish, run belt swarm remove node3';
  for (const command of ['remove node3 --promote node2', 'replace node3 node2', 'remove mg0 --promote auto'])
    expect.soft((await site.belt(`swarm ${command} --dry-run`.split(' '))).stderr, command).toContain(result);
  expect((await site.belt('swarm remove node3 --dry-run'.split(' '))).stderr).not.toContain('to keep 3');
  await site.done('swarm remove --yes node3 node5 --promote auto');
  expect(await managers()).toEqual(['mg0', 'node1']);
});

test('a removal warns if its promotions change the number of managers', { timeout: 300_000 }, async () => {
  await site.done('swarm join mg0 node3');
  const result = async (command: string): Promise<string> =>
    (await site.belt(`swarm remove ${command} --dry-run`.split(' '))).stderr;
  expect
    .soft(await result('mg0 node1 --promote node2'))
    .toContain('1 manager will remain. Use --promote auto to keep 2');
  expect.soft(await result('node3 --promote node2')).toContain('3 managers will remain. Use --promote auto to keep 2');
  expect(await result('node1 --promote node2')).toBe('');
});
