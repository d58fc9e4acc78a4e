/** List output: filtered rows, selected columns, names only, and selectors in place of ranges. */
import { afterAll, beforeAll, expect, test } from 'vitest';

import { isSelected, readSelector } from '../../src/operations/machines/select-names.ts';
import { stage } from './line.ts';

const cli = stage();
beforeAll(async () => {
  await cli.belt('create', '512mb', 'node[1:10]', '--region', 'sgp1,nyc3');
  await cli.belt('create', '2gb', 'mg0', '--region', 'sgp1');
});
afterAll(() => cli[Symbol.dispose]());

const outputOf = async (...args: string[]): Promise<string[]> => {
  const { exit, stdout, stderr } = await cli.belt(...args);
  expect([exit, stderr]).toEqual([0, '']);
  return stdout.trimEnd().split('\n');
};

test.each<[string[], string[]]>([
  [
    ['-q', '--filter', 'region=nyc3'],
    ['node2', 'node4', 'node6', 'node8', 'node10'],
  ],
  [
    ['-o', 'name', '--filter', 'region=nyc3,name!=node1*'],
    ['node2', 'node4', 'node6', 'node8'],
  ],
  [['-q', '--filter', 'memory=8192'], ['mg0']],
  [
    ['-q', 'node[9:10]', 'mg0', '--sort', 'name-'],
    ['node10', 'node9', 'mg0'],
  ],
  [
    ['node[1:2]', '--columns', 'region,sshPort,name'],
    ['REGION   SSHPORT   NAME', 'sgp1     2222      node1', 'nyc3     2222      node2'],
  ],
  [
    ['-q', '@region=nyc3'],
    ['node2', 'node4', 'node6', 'node8', 'node10'],
  ],
  [
    ['-q', 'mg0,@region=nyc3', '--sort', 'name'],
    ['mg0', 'node2', 'node4', 'node6', 'node8', 'node10'],
  ],
])('belt ls %j', async (args, lines) => {
  expect(await outputOf('ls', ...args)).toEqual(lines);
});

test('JSON and YAML output contain only the requested rows', async () => {
  const rows = JSON.parse((await outputOf('ls', '--json', '--filter', 'name=mg0')).join('\n')) as { name: string }[];
  expect(rows.map(({ name }) => name)).toEqual(['mg0']);
  expect((await outputOf('ls', '-o', 'yaml', 'mg0'))[0]).toBe('- name: mg0');
  expect((await outputOf('ls', '-o', 'json', 'mg0'))[0]).toBe('[');
});

test('name= matches whole names, and suggests a wildcard for a prefix', async () => {
  expect(await outputOf('ls', '-q', '--filter', 'name=node1')).toEqual(['node1']);
  expect(await cli.belt('ls', '-q', '--filter', 'name=node')).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining("'name=node*'"),
  });
});

test('quotes the status off, which YAML 1.1 parsers would read as false', async () => {
  await cli.belt('stop', 'mg0');
  expect(await outputOf('ls', '-o', 'yaml', 'mg0')).toContain('  status: "off"');
  await cli.belt('start', 'mg0');
});

test('wraps text around tables to the terminal width, but not on a pipe', async () => {
  const first = 'Network: private (nodes connect over private addresses), MTU 1500, overlay MTU 1450';
  expect((await outputOf('network'))[0]).toBe(first);
  cli.screen = { isTTY: true, columns: 60 };
  const lines = await outputOf('network');
  cli.screen = undefined;
  expect(lines[0]).toBe('Network: private (nodes connect over private addresses), MTU');
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(60);
});

test('planned machines have no address in JSON output', async () => {
  const plan = (await outputOf('create', '512mb', 'new9', '--dry-run', '--json')).join('\n');
  expect(plan).not.toMatch(/"0\.\d/);
  expect((JSON.parse(plan) as { network: { machines: object[] } }).network.machines).toContainEqual(
    expect.objectContaining({ name: 'new9', operator: null, node: null }),
  );
});

test('reports invalid columns, filters and selectors', async () => {
  const first = async (...args: string[]) => (await cli.belt(...args)).stderr.split('\n')[0];
  expect(await first('ls', '--sort', 'rgion')).toMatch(/^belt: Unknown column 'rgion'.*: name, driver/);
  expect(await first('ls', '--filter', 'region')).toMatch(/--filter 'region'.*KEY=VALUE/);
  expect(await first('ls', '@color=red')).toMatch(/^belt: Unknown selector @color.*: @region=/);
  expect(await first('stop', '@region=moon1')).toMatch(/^belt: No machine matches @region=moon1.*: @region=\w+/);
  expect(await first('ls', '@workers')).toBe(
    'belt: Invalid range at column 1: a selector must look like @role=worker, @region=sgp1 or @label:disk=ssd',
  );
});

test('accepts a selector in place of a range', async () => {
  expect(await outputOf('ip', '@region=sgp1@size=m8192')).toHaveLength(1);
  expect(await outputOf('stop', '--yes', 'mg0,@region=nyc3')).toHaveLength(6);
});

test('--watch exits with 0 on Ctrl-C', async () => {
  const watched = cli.belt('ls', '--watch', '-q', 'mg0');
  setImmediate(() => cli.stop.abort());
  expect(await watched).toMatchObject({ exit: 0 });
});

test('nodes are selected by role and label', () => {
  const machine = { name: 'a', region: 'r', driver: 'd', datacenter: 'd:r', size: 's' } as never;
  const node = { role: 'worker', labels: { disk: 'ssd' }, availability: 'active', status: 'ready' } as never;
  const selects = (text: string, row: never | undefined = node): boolean =>
    isSelected(readSelector(text) ?? [], machine, row);
  expect(
    ['@role=worker', '@role=manager', '@label:disk=ssd', '@label:disk', '@label:disk=hdd'].map((text) => selects(text)),
  ).toEqual([true, false, true, true, false]);
  expect([
    isSelected(readSelector('@role=machine') ?? [], machine, undefined),
    selects('@role=worker@region=q'),
  ]).toEqual([true, false]);
  expect(readSelector('node1@golden')).toBeNull();
});
