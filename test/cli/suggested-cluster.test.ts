/** A suggested command acts on the same cluster and cluster file as the typed one. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { withSelection } from '../../src/cli/suggestion-scope.ts';
import { stage } from './line.ts';

const PATHS = new Set(ALL_COMMANDS.map((entry) => entry.path));

test.each([
  [
    'belt swarm init mg0 && belt swarm join mg0 node1 --cluster=test',
    'belt --cluster test swarm init mg0 && belt swarm join mg0 node1 --cluster=test',
  ],
  [
    "The nodes' data is lost. Run belt rm --force 'web[1:2]', then belt apply --force.",
    "The nodes' data is lost. Run belt --cluster test rm --force 'web[1:2]', then belt --cluster test apply -f 'a b.yml' --force.",
  ],
  ['belt --host mg0 docker info', 'belt --cluster test --host mg0 docker info'],
  ['belt exec node1 -- ls --help', 'belt --cluster test exec node1 -- ls --help'],
  ['belt plan -f other.yml\n  or: belt ls', 'belt --cluster test plan -f other.yml\n  or: belt --cluster test ls'],
])('completes %s', (text, expected) => {
  expect(withSelection(text, { cluster: 'test', file: 'a b.yml' }, PATHS)).toBe(expected);
  expect(withSelection(text, {}, PATHS)).toBe(text);
});

test.each([
  'belt --cluster other ls',
  "belt swarm label node1 'why=old, slow' --cluster other",
  'belt swarm join --help',
  'belt cluster ls',
  'belt cannot read the file. It is not a belt backup.',
  'cd /opt/belt ls',
  'web: paused: "do not run belt apply today"',
  'mg0 reported: "run belt rm web1"',
  'Last log lines:\n  | run belt apply',
  String.raw`echo 'run belt ls' 'it'\''s belt ls'`,
])('leaves %s unchanged', (text) => {
  expect(withSelection(text, { cluster: 'test' }, PATHS)).toBe(text);
});

async function twoClusters() {
  const cli = stage();
  await cli.belt('cluster', 'new', 'test');
  await cli.belt('create', '512mb', 'node1');
  await cli.belt('cluster', 'new', 'prod');
  return cli;
}

test('errors select the cluster in every step, also as JSON and after a usage error', async () => {
  using cli = await twoClusters();
  const steps = ['create m512 mg0', 'swarm init mg0', 'swarm join mg0 node1'];
  const next = steps.map((step) => `belt --cluster test ${step}`).join(' && ');
  const join = ['swarm', 'join', 'mg0', 'node1', '--cluster', 'test'];
  expect((await cli.belt(...join)).stderr).toContain(`next: ${next}\n`);
  expect(JSON.parse((await cli.belt(...join, '--json')).stderr)).toMatchObject({ next });
  expect((await cli.belt('--cluster=test', 'ssh')).stderr).toContain('next: belt ssh node1 --cluster=test\n');
});

test('doctor selects the cluster in its fixes', async () => {
  using cli = await twoClusters();
  cli.cloud.machines.clear();
  expect((await cli.belt('--cluster', 'test', 'doctor')).stdout).toContain('node1: belt --cluster test doctor');
  const [finding] = JSON.parse((await cli.belt('--cluster', 'test', 'doctor', '--json')).stdout);
  expect(finding.next).toMatch(/^belt --cluster test doctor/);
});

test('a cluster file that names another cluster than the current one selects it', async () => {
  using cli = await twoClusters();
  const groups = "groups:\n  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:9]' }\n";
  writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), `cluster: test\n${groups}`);
  expect((await cli.belt('controller', 'status')).stderr).toMatch(/next: belt --cluster test /);
});
