/** A command executes what `--dry-run` prints: the same steps, order and manager counts. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';

import type { Step } from '../../src/planning/steps/step.ts';
import { CrashSite } from '../crash/crash.ts';
import { nightlyTest } from '../nightly.ts';

const site = new CrashSite();
const declared = new CrashSite();

afterAll(() => Promise.all([site.end(), declared.end()]));

/** Runs the command as a dry run and for real, checks that the steps match, and returns them. */
async function stepsOf(command: string, target = site, preview = `${command} --dry-run`): Promise<string[]> {
  const dry = await target.quick(`${preview} --json`);
  expect(dry.code, `${command}: ${dry.stderr}`).toBe(0);
  const { steps } = JSON.parse(dry.stdout) as { steps: Step[] };
  const { code, stderr } = await target.quick(`${command} --yes --progress json`);
  const lines = stderr.split('\n').filter((one) => one.startsWith('{'));
  const done = lines
    .map((one) => JSON.parse(one) as { event: string } & Step)
    .flatMap(({ event, ...step }) => (event === 'step' ? [step] : []));
  expect(done, `${command}: ${stderr}`).toEqual(steps);
  expect(code, `${command}: ${stderr}`).toBe(0);
  return steps.map(({ do: action, on }) => `${action} ${on.toSorted().join(' ')}`);
}

test('apply executes the steps that plan prints', { timeout: 240_000 }, async () => {
  const apply = (managers: number, workers: number): Promise<string[]> => {
    const groups = [
      `mg: { role: manager, topology: ${managers}/1, regions: [a], size: 1gb, names: 'mg[1:5]' }`,
      `web: { count: ${workers}, regions: [a], size: 512mb, names: 'web[1:5]', labels: { tier: web } }`,
    ];
    writeFileSync(path.join(declared.folder, 'belt.cluster.yml'), `groups:\n  ${groups.join('\n  ')}\n`);
    return stepsOf('apply', declared, 'plan');
  };
  expect(await apply(3, 2)).toEqual(expect.arrayContaining(['init mg1', 'join mg2 mg3', 'join web1 web2']));
  expect(await apply(3, 1)).toContain('destroy web2');
});

nightlyTest('commands execute the steps that --dry-run prints', { timeout: 240_000 }, async () => {
  await site.done('create 512mb mg[1:3],node[1:4]');
  expect(await stepsOf('swarm form 3/1 mg[1:3]')).toContain('init mg1');
  expect(await stepsOf('swarm join mg1 node[1:4]')).toContain('join node1 node2 node3 node4');
  expect(await stepsOf('certs rotate')).toHaveLength(3);
  expect(await stepsOf('swarm promote node1')).toEqual(['promote node1']);
  expect(await stepsOf('swarm demote node1')).toEqual(['demote node1']);
  expect(await stepsOf('swarm drain node4')).toEqual(['drain node4']);
  expect(await stepsOf('swarm leave node4')).toEqual(['leave node4']);
  expect(await stepsOf('swarm leave --drain node3')).toEqual(['drain node3', 'leave node3']);
  expect(await stepsOf('rm node[3:4]')).toEqual(['destroy node3 node4']);
  expect(await stepsOf('rm --drain node2')).toEqual(['drain node2', 'destroy node2', 'forget node2']);
  await site.done('backup create');
  await site.done('rm --yes --force mg[2:3]');
  expect(await stepsOf('swarm rebuild --create')).toEqual([
    'rebuild mg1',
    'open mg1',
    'forget mg2 mg3',
    'rejoin node1',
    'create mg2 mg3',
    'open mg2 mg3',
    'join mg2 mg3',
  ]);
  await site.done('rm --yes --force mg[1:3]');
  expect(await stepsOf('backup restore --create')).toContain('restore mg1');
});
