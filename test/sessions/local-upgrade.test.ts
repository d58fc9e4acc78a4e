/**
 * Changes the size and image of a running swarm's machines on `local`, including after a killed command. The first
 * tests check each command's output on a narrow terminal, in a pipe and as JSON.
 */
import { cpSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { stripVTControlCharacters } from 'node:util';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

const site = new CrashSite();
const ALL = 'mg[0:2],node[1:2]';

afterAll(() => site.end());

interface Machine {
  readonly name: string;
  readonly id: string;
  readonly size: string;
  readonly image: string;
}

interface Node {
  readonly name: string;
  readonly role: string;
  readonly status: string;
  readonly labels: Readonly<Record<string, string>>;
}
const machines = async (): Promise<Machine[]> => JSON.parse(await site.done('ls --json')) as Machine[];
const nodes = async (): Promise<Node[]> => JSON.parse(await site.done('swarm nodes --json')) as Node[];
const ORIGINAL_NODES = [
  ['mg0', 'manager', 'ready', '0'],
  ['mg1', 'manager', 'ready', '1'],
  ['mg2', 'manager', 'ready', '2'],
  ['node1', 'worker', 'ready', '3'],
  ['node2', 'worker', 'ready', '4'],
];
const currentNodes = async (): Promise<unknown> =>
  (await nodes()).map(({ name, role, status, labels }) => [name, role, status, labels['at']]);

/** Commands that do not affect the other tests, with their exit codes. */
const COMMANDS: readonly (readonly [command: string, exit: number])[] = [
  ['swarm drain --dry-run node1', 0],
  ['swarm drain --surge node1', 0],
  ['swarm activate node[1:2]', 0],
  ['swarm remove --dry-run mg1 --promote auto', 0],
  ['swarm replace --dry-run mg1 node2', 0],
  ['swarm replace --dry-run mg1 mg1', 0],
  [`swarm upgrade --reboot --dry-run ${ALL}`, 0],
  [`swarm upgrade --agent --dry-run ${ALL}`, 0],
  [`swarm upgrade --image next --dry-run ${ALL}`, 0],
  ['swarm upgrade --engine 26.1 node1', 2],
  ['swarm lead mg1', 0],
  ['swarm rebalance', 1],
  ['swarm label node[1:2] disk=ssd', 0],
  ['swarm label node[1:2] disk-', 0],
  ['swarm unlock-key --keep', 5],
  ['swarm leave --drain --dry-run node1', 0],
  ['rm --drain --dry-run node1', 0],
  ['swarm status', 0],
  ['swarm journal', 0],
  ['doctor', 0],
];
/** Suggested commands and single words may exceed the terminal width. */
const isLong = (line: string): boolean => line.length > 40 && !line.startsWith('next: ') && / /.test(line.trim());

describe('upgrading a swarm’s machines', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    await site.done('create 512mb mg[0:2] --region a,b,c');
    await site.done('create 512mb node[1:2] --region a,b');
    await site.done('swarm form 3/3 mg[0:2]');
    await site.done('swarm join mg0 node[1:2]');
    for (const [name, , , at] of ORIGINAL_NODES) await site.done(`swarm label ${name} at=${at}`);
  }, 300_000);

  test.each(COMMANDS)('belt %s supports 40 columns, a pipe and --json', async (command, exit) => {
    const narrow = await site.quick(command, {}, 40);
    const shown = stripVTControlCharacters(`${narrow.stdout}${narrow.stderr}`).split('\n');
    expect([narrow.code, shown.filter(isLong)], narrow.stderr).toEqual([exit, []]);
    const piped = await site.quick(command);
    const output = `${piped.stdout}${piped.stderr}`;
    expect([piped.code, output], output).toEqual([exit, stripVTControlCharacters(output)]);
    const { code, stdout, stderr } = await site.quick(`${command} --json`);
    expect([code, typeof JSON.parse(exit === 0 ? stdout : stderr)], stderr).toEqual([exit, 'object']);
  });

  test('refuses to upgrade this computer’s packages', async () => {
    for (const flag of [['--os'], ['--engine', '26.1']]) {
      const { code, stderr } = await site.belt(['swarm', 'upgrade', ALL, ...flag]);
      expect([code, stderr]).toEqual([2, expect.stringMatching(/share this computer.*Nothing was changed/)]);
    }
  });

  test('a rerun starts a machine that a killed resize left stopped', async () => {
    const command = 'swarm upgrade --size 2gb --healthy-for 200ms node1';
    const isMarked = (): boolean =>
      readFileSync(path.join(site.folder, '.belt', 'default', 'state.json'), 'utf8').includes('"resizing":["node1"]');
    for (let time = 1; !isMarked(); time += 1)
      expect((await site.dieOn(command, 'state.json', time)).signal).not.toBe(null);
    // Simulate a cloud that stops machines to resize them. Use another folder, or the stop counts as the operator's.
    const cloud = new CrashSite(site);
    cpSync(path.join(site.folder, '.belt'), path.join(cloud.folder, '.belt'), { recursive: true });
    await cloud.done('stop node1');
    cloud.remove();
    await site.done(command);
    expect((await machines()).find(({ name }) => name === 'node1')?.size).toBe('2gb');
    expect(await currentNodes()).toEqual(ORIGINAL_NODES);
    expect(await site.done(command)).toBe('Nothing to do\n');
  });

  test('resizes all machines one by one, and a rerun does nothing', async () => {
    await site.done(`swarm upgrade --size 1gb --healthy-for 500ms ${ALL}`);
    expect(new Set((await machines()).map(({ size }) => size))).toEqual(new Set(['1gb']));
    expect(await currentNodes()).toEqual(ORIGINAL_NODES);
    expect(await site.done(`swarm upgrade --size 1gb ${ALL}`)).toBe('Nothing to do\n');
  });

  test('recreates all machines from an image with the same names, across killed runs', async () => {
    const before = new Map((await machines()).map(({ name, id }) => [name, id]));
    const command = ['swarm', 'upgrade', '--yes', '--image', 'next', '--healthy-for', '500ms', ALL];
    const plan = JSON.parse(await site.done(`swarm upgrade --dry-run --json --image next ${ALL}`)) as {
      steps: { do: string; on: string[] }[];
    };
    expect(plan.steps.slice(0, 3).map((step) => step.do)).toEqual(['create', 'bootstrap', 'destroy']);
    expect((await site.belt(command.filter((word) => word !== '--yes'))).code).toBe(5);
    for (const at of [40, 60, 90]) await site.die(command, { at, how: 'after' });
    const last = await site.belt(command);
    expect(last, last.stderr).toMatchObject({ code: 0 });
    const after = await machines();
    expect(after.map(({ name, image }) => [name, image])).toEqual(ORIGINAL_NODES.map(([name]) => [name, 'next']));
    expect(after.filter(({ name, id }) => before.get(name) === id)).toEqual([]);
    expect(await currentNodes()).toEqual(ORIGINAL_NODES);
    expect((await site.belt(command)).stdout).toBe('Nothing to do\n');
  });
});
