/** A new user's first commands, in an empty directory. Help requires no machine. */
import { readdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

import { stage } from './line.ts';

test.each<[string, RegExp]>([
  ['help', /^Build +create +Create machines$/m],
  ['help --all', /^ +certs rotate +Replace.*^Global options:$/ms],
  ['version', /^belt \d/],
  ['help create', /^Usage: belt create SIZE RANGE…$/m],
  ['docker --help', /^Usage: belt \[--host RANGE\] docker /],
  ['docker help', /Without an active machine \(belt active NAME\)/],
  ['help swarm', /^ +swarm form TOPOLOGY RANGE…/m],
  ['restart --help', /Reboot machines/],
  ['logs --help', /agent, engine, kernel or the name of a systemd unit/],
  ['ls', /^NAME/],
  ['cluster ls --json', /^\[\]$/m],
])('belt %s', async (command, expected) => {
  using cli = stage();
  const { exit, stdout } = await cli.belt(...command.split(' '));
  expect([exit, stdout]).toEqual([0, expect.stringMatching(expected)]);
});

test('belt doctor reports that no cluster exists', async () => {
  using cli = stage();
  expect((await cli.belt('doctor')).stderr).toMatch(/^Cluster default not found/);
});

test.each(['active', 'docker ps', 'env'])('belt %s reports that the cluster has no machines', async (command) => {
  using cli = stage();
  await cli.belt('cluster', 'new', 'book');
  expect((await cli.belt(...command.split(' '))).stderr).toBe(
    "belt: Cluster book has no machines\nnext: belt create 512mb 'node[1:3]'\n",
  );
});

test.each([
  'ssh-config',
  'inventory',
  'certs operator alice --out keys/alice',
  'backup schedule --every 6h --to s3://backups',
])('belt %s reports that no cluster exists, and creates no files', async (command) => {
  using cli = stage();
  const { exit, stderr } = await cli.belt(...command.split(' '));
  expect([exit, stderr, readdirSync(cli.folder)]).toEqual([
    1,
    expect.stringMatching(/^belt: Cluster default not found/),
    [],
  ]);
});

test('belt sizes lists a single size for hosts with unknown memory', async () => {
  using cli = stage();
  writeFileSync(path.join(cli.folder, '.belt.yml'), 'driver: generic\ngeneric: { hosts: [203.0.113.5] }\n');
  const { stdout } = await cli.belt('sizes', '--json');
  expect(JSON.parse(stdout)).toEqual([
    { size: 'any', driver: 'generic', type: 'any', memoryMb: null, pricePerHour: null },
  ]);
});

test.each(['Shop', 'shop --region a,b:c'])('belt init %s writes no file that belt plan refuses', async (args) => {
  using cli = stage();
  const { exit, stderr } = await cli.belt('init', ...args.split(' '));
  expect([exit, stderr, readdirSync(cli.folder)]).toEqual([2, expect.stringMatching(/must be /), []]);
});
