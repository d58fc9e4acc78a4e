/** A provisioner's first commands: init, generated cluster files, drift, refused topologies and destroy. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { initialClusterFile } from '../../src/operations/groups/initial-choices.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { memoryDriver } from '../provision/memory-driver.ts';
import { type Stage, stage } from './line.ts';

const belt = (cli: Stage, command: string) => cli.belt(...command.split(' '));
const fileOf = (cli: Stage): string => path.join(cli.folder, 'belt.cluster.yml');

/** Runs the `belt create` that an error suggests. */
function runSuggestedCreate(cli: Stage, stderr: string) {
  const [, command = ''] = /(?:next|or): belt (create [^&\n]*)/.exec(stderr) ?? [];
  return belt(cli, command.trim().replaceAll("'", ''));
}

test.each([
  ['--topology 1/1', 4],
  ['--topology 6(4)', 9],
  ['--topology 11/3 --workers 100', 111],
  ['--region a,b,c,d', 8],
])('the file of belt init %s passes belt plan', async (args, after) => {
  using cli = stage();
  expect(await belt(cli, `init ${args}`)).toMatchObject({ exit: 0 });
  const { stdout, stderr } = await belt(cli, 'plan --json');
  expect(JSON.parse(stdout).machines, stderr).toEqual({ before: 0, after });
});

test('belt init marks the values that it cannot know, and belt plan lists them', async () => {
  using cli = stage();
  writeFileSync(path.join(cli.folder, '.belt.yml'), 'region: x\n');
  expect((await belt(cli, 'init --topology 3/2')).stderr).toContain('groups.managers.regions: replace FILL_IN');
  expect((await belt(cli, 'plan')).stderr).toMatch(
    /belt.cluster.yml:\d+:\d+: groups.managers.regions: replace FILL_IN/,
  );

  writeFileSync(fileOf(cli), readFileSync(fileOf(cli), 'utf8').replace('FILL_IN]', 'y]'));
  expect(await belt(cli, 'plan')).toMatchObject({ exit: 0 });
});

test('the form repeats a question after an invalid answer, and fits its own regions to the topology', async () => {
  using cli = stage();
  const drivers = { local: memoryDriver(cli.cloud) };
  const ports = { cwd: cli.folder, env: {}, now: Date.now, signal: cli.stop.signal, drivers };
  const answers = ['', '', '3/9', '1/1', '', 'many', '7', ''];
  const questions: string[] = [];
  const content = await initialClusterFile(new Workspace(ports, SILENT, {}, 'init'), {}, (question, fallback) => {
    questions.push(question);
    return Promise.resolve(answers.shift() || fallback);
  });
  expect(content).toMatch(/topology: 1\/1\n +regions: \[a\].*count: 7/s);
  expect(questions[3]).toMatch(/^Invalid topology '3\/9'.*\nTopology/);
});

test('belt init takes the regions of existing hosts, and no size', async () => {
  using cli = stage();
  writeFileSync(path.join(cli.folder, '.belt.yml'), 'generic: { hosts: [{ address: 127.0.0.1, region: rack }] }\n');
  await belt(cli, 'init -d generic --topology 1/1 --workers 0');
  expect(readFileSync(fileOf(cli), 'utf8')).toMatch(/regions: \[rack\]\n +size: any/);
});

const GENERATED = {
  cluster: 'shop',
  limits: null,
  groups: { managers: { role: 'manager', topology: '1/1', size: '1gb', count: null, names: ['one', 'two'] } },
};

test('belt plan reads JSON with nulls and a list of names from stdin', async () => {
  using cli = stage();
  cli.stdin = JSON.stringify(GENERATED);
  const { stdout, stderr } = await belt(cli, 'plan -f - --json');
  expect(JSON.parse(stdout).steps[0], stderr).toMatchObject({ do: 'create', on: ['one'] });
  expect(await belt(cli, 'group scale managers=3/1 -f -')).toMatchObject({ exit: 2 });
});

test('an error in a group with quoted keys is the only error', async () => {
  using cli = stage();
  cli.stdin = '"groups":\n  "managers":\n    "role": "manager"\n    "size": "1gb"\n';
  const { stderr } = await belt(cli, 'plan -f -');
  expect(stderr).toContain('topology is required');
  expect(stderr).not.toContain('groups is required');
});

test('a null label and an empty list of names count as omitted, but a null group is an error', async () => {
  using cli = stage();
  const web = { count: 0, size: '1gb', names: [], labels: { tier: 'web', rack: null } };
  cli.stdin = JSON.stringify({ groups: { ...GENERATED.groups, web } });
  const { stdout, stderr } = await belt(cli, 'plan --show -f -');
  expect(stdout, stderr).toContain('tier: web');
  expect(stdout).not.toContain('rack');

  cli.stdin = JSON.stringify({ groups: { ...GENERATED.groups, web: null } });
  expect(await belt(cli, 'plan -f -')).toMatchObject({ exit: 2, stderr: expect.stringContaining('groups.web') });
});

test.each([
  ['', 'is empty'],
  ['<<EOT\n"groups": {}\nEOT\n', 'terraform output -raw'],
  [`${JSON.stringify(JSON.stringify(GENERATED))}\n`, 'terraform output -raw'],
  ['locals {\n  a = { b: 1\n}: x: y', 'invalid YAML'],
])('the error for %j on stdin names the cause, and no file to edit', async (text, cause) => {
  using cli = stage();
  cli.stdin = text;
  const { exit, stderr } = await belt(cli, 'plan -f -');
  expect([exit, stderr]).toEqual([2, expect.stringContaining(cause)]);
  expect(stderr).not.toMatch(/EDITOR|groups is required/);
});

test('a top-level generic driver requires no size', async () => {
  using cli = stage();
  const groups = { managers: { role: 'manager', topology: '1/1' } };
  cli.stdin = JSON.stringify({ driver: 'generic', generic: { hosts: ['127.0.0.1'] }, groups });
  expect(await belt(cli, 'plan --show -f -')).toMatchObject({ exit: 0, stdout: expect.stringContaining('size: any') });
});

test('drift fails only the commands that ask for it', async () => {
  using cli = stage();
  await belt(cli, 'init');
  await belt(cli, 'create 2gb mg0 --region a');
  const exits = [];
  for (const flags of ['', ' --fail-on critical', ' --fail-on warning', ' --strict'])
    exits.push((await belt(cli, `doctor${flags}`)).exit);
  expect(exits).toEqual([0, 0, 1, 1]);
  expect(JSON.parse((await belt(cli, 'doctor --json')).stdout)).toMatchObject([
    { finding: 'drift', next: 'belt apply' },
  ]);
  expect([(await belt(cli, 'plan')).exit, (await belt(cli, 'plan --detailed-exitcode')).exit]).toEqual([0, 6]);
});

test('belt doctor names a declared cluster that does not exist', async () => {
  using cli = stage();
  await belt(cli, 'init shop');
  expect((await belt(cli, 'doctor')).stdout).toMatch(/^drift: Cluster shop differs.*nothing was checked$/ms);
  expect((await belt(cli, 'doctor')).stdout).not.toContain('default');

  await belt(cli, 'cluster new other');
  expect((await belt(cli, 'doctor')).stdout).toMatch(/^drift: Cluster shop differs/);
  expect(await belt(cli, 'doctor --strict --cluster other')).toMatchObject({ exit: 0 });
});

test.each([
  ['mg[0:4] --topology 5(3)', 5],
  ['mg[0:4] --topology 6(4) --region a,b,c', 6],
  ['w 3', 3],
])('the refusal of belt create 512mb %s prints a command that works', async (args, count) => {
  using cli = stage();
  const { stderr } = await belt(cli, `create 512mb ${args}`);
  expect(await runSuggestedCreate(cli, stderr), stderr).toMatchObject({ exit: 0 });
  expect(JSON.parse((await belt(cli, 'ls --json')).stdout)).toHaveLength(count);
});

test('belt destroy removes the current cluster after a confirmation', async () => {
  using cli = stage();
  await belt(cli, 'cluster new shop');
  await belt(cli, 'create 512mb node[1:2]');
  expect(await belt(cli, 'destroy')).toMatchObject({
    exit: 5,
    stderr: expect.stringContaining('next: belt destroy --help'),
  });
  expect(await belt(cli, 'destroy --yes')).toMatchObject({ exit: 0, stdout: 'shop: removed\n' });
});

test('belt destroy in a clone without .belt does not report a running cluster as gone', async () => {
  using cli = stage();
  using clone = stage(cli.cloud);
  await belt(clone, 'init shop');
  await belt(cli, 'cluster new shop');
  await belt(cli, 'create 512mb node1');
  expect(await belt(clone, 'destroy --yes')).toMatchObject({ exit: 5, stderr: expect.stringContaining('node1') });
  expect(await belt(clone, 'destroy --yes --cluster other')).toMatchObject({ exit: 1 });

  await belt(cli, 'destroy --yes');
  expect(await belt(clone, 'destroy --yes')).toMatchObject({ exit: 0, stdout: 'shop: already gone\n' });
});

test('a terminal that reports no width gets progress as whole lines', async () => {
  using cli = stage();
  cli.terminal = { isTTY: true, columns: 0 };
  cli.showAfterMs = 0;
  expect((await belt(cli, 'create 512mb node1')).stderr).toMatch(/^Creating machines.*1\/1/m);
});

test.each([
  ['swarm destroy', 'belt destroy --help'],
  ['delete', 'belt destroy --help'],
  ['reset', 'belt destroy --help'],
  ['rm --all', 'belt destroy --dry-run'],
  ['restore', 'belt backup restore --help'],
  ['validate', 'belt plan'],
  ['apply -auto-approve', 'belt apply'],
  ['plan -out=tfplan', 'belt plan'],
  ['plan -destroy', 'belt destroy --dry-run'],
  ['apply --limit web', 'belt plan'],
  ['apply -i hosts.ini', 'belt init --inventory hosts.ini'],
  ['apply prod.yml', 'belt plan --file prod.yml'],
  ['init -region=a', 'belt init --region=a'],
  ['output', 'belt ls --json'],
  ['workspace', 'belt cluster --help'],
])('belt %s suggests %s', async (command, next) => {
  using cli = stage();
  expect((await belt(cli, command)).stderr).toContain(`\nnext: ${next}\n`);
});

test('a command that has --auto-approve accepts it', async () => {
  using cli = stage();
  expect((await belt(cli, 'swarm invite --uses 2 --auto-approve')).stderr).not.toContain('Unknown flag');
});
