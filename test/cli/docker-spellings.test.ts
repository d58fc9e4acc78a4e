/** What a Docker user types, and values that must survive every output format. */
import { expect, test } from 'vitest';
import { parse } from 'yaml';

import { DOCKER_SPELLINGS } from '../../src/cli/args/docker-spellings.ts';
import { parseLine } from '../../src/cli/args/parse.ts';
import { splitLine } from '../../src/cli/args/split.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { arrange } from '../../src/cli/output/list.ts';
import { toJson, toYaml } from '../../src/cli/output/serialize.ts';
import { parseLabels } from '../../src/swarm/nodes/roles.ts';
import { stage } from './line.ts';

test.each([...DOCKER_SPELLINGS])('%s runs %s with the same arguments', (typed, path) => {
  const { entry, own } = splitLine(['--cluster', 'shop', ...typed.split(' '), 'web1', '--json'], ALL_COMMANDS);
  expect([entry.path, own]).toEqual([path, ['--cluster', 'shop', 'web1', '--json']]);
});

test.each([
  ['logs --tail 20 node1', { lines: 20, ranges: ['node1'] }],
  ['service logs web --tail=5', { lines: 5, target: 'web' }],
  ['service ps web db', { names: ['web', 'db'] }],
  ['ls -w', { watch: true }],
])('belt %s', async (typed, args) => {
  const { entry, own, rest } = splitLine(typed.split(' '), ALL_COMMANDS);
  expect((await parseLine(entry, (await entry.load()).command, own, rest)).args).toMatchObject(args);
});

test.each([
  [['label=tier=web'], 'ab'],
  [['labels=tier=web'], 'ab'],
  [['node.label=disk'], 'b'],
  [['label=tier=web', 'label=disk=s*'], 'b'],
  [['labels=tier=web', 'labels=tier=db'], 'abc'],
  [['label!=tier'], 'd'],
  [['labels='], 'd'],
])('--filter %j', (filter, names) => {
  const nodes = { a: { tier: 'web' }, b: { tier: 'web', disk: 'ssd' }, c: { tier: 'db' }, d: {} };
  const entries = Object.entries(nodes).map(([row, labels]) => ({ row, document: { labels } }));
  expect(arrange(entries, {}, { filter }).entries.map(({ row }) => row)).toEqual([...names]);
});

test('JSON and YAML escape control characters, and keep the value', async () => {
  const value = [...'\u001b\u007f\u0085\u009b\u2028\uffff'].map((one) => ({ [`k${one}`]: `a${one}\nb`, state: 'off' }));
  const [json, yaml] = [toJson(value), await toYaml(value)];
  expect(json + yaml).toMatch(/^[ -~\n]+$/);
  expect([JSON.parse(json), parse(yaml, { version: '1.1' })]).toEqual([value, value]);
});

test('labels beyond a limit are a usage error', () => {
  expect(() => parseLabels([`a=${'x'.repeat(300)}`])).toThrow('too long');
  expect(() => parseLabels(Array.from({ length: 257 }, (_, at) => `k${at}=v`))).toThrow('at most 256 labels');
});

test.each([
  ['node ls -f role=manager', { filter: ['role=manager'] }],
  ['logs --tail all all', { lines: 100_000, ranges: ['all'] }],
  ['service logs --tail=all -f web', { lines: 100_000, follow: true }],
  ['stack deploy --with-registry-auth --prune --detach=false shop', { name: 'shop' }],
])('translates the flags of %s', async (command, expected) => {
  const { entry, own, rest } = splitLine(command.split(' '), ALL_COMMANDS);
  expect((await parseLine(entry, (await entry.load()).command, own, rest)).args).toMatchObject(expected);
});

test('belt node --help lists its commands', async () => {
  using fixture = stage();
  expect((await fixture.belt('node', '--help')).stdout).toMatch(/ ls .* rm .* drain /s);
});
