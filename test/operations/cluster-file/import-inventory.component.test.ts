/** `belt init --inventory`, compared with `ansible-inventory`. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';

import { run } from '../../../src/cli/run.ts';

const INI = `# A comment
192.0.2.9:2200
[managers]
mg[01:03].example.com ansible_user=boss note="a # b"  # a comment
[web]
web-[a:c] ansible_port=2222
edge ansible_host=192.0.2.7 ansible_user='deploy'
[db]
db[0:4:2].example.com
[backend:children]
db
[backend:vars]
ansible_user = postgres
ansible_port=23
[db:vars]
ansible_port="24"
; another comment
[all:vars]
ansible_user=admin
`;

const YAML = `all:
  vars: &defaults { ansible_user: admin }
  hosts:
    192.0.2.9: { ansible_port: 2200 }
  children:
    swarm_managers:
      hosts:
        mg[01:03].example.com:
    a_web:
      vars: { <<: *defaults, ansible_port: 2222 }
      hosts:
        web-[a:b]:
        edge: { ansible_host: 192.0.2.7 }
    b_web:
      vars: { ansible_user: later }
      hosts: { edge: }
      children:
        db:
          vars: { ansible_user: postgres }
          hosts: { 'db1.example.com:24': }
`;

const VARIABLE_FILES = {
  'group_vars/db/login.yml': 'ansible_user: dba',
  'host_vars/edge.yml': 'ansible_port: 2022',
};

function project(files) {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-inventory-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(cwd, name)), { recursive: true });
    writeFileSync(path.join(cwd, name), text);
  }

  async function belt(command) {
    let output = '';
    const stream = { write: (text) => (output += text) };
    const ssh = { probe: async () => 'closed' };
    const ports = { cwd, env: { HOME: cwd }, now: Date.now, signal: AbortSignal.timeout(60_000), ssh };
    const exit = await run(command.split(' '), { stdout: stream, stderr: stream, stdin: null }, ports, '0.0.0');
    return { exit, output };
  }
  return { cwd, belt, written: () => parse(readFileSync(path.join(cwd, 'belt.cluster.yml'), 'utf8')) };
}

function loginsByAnsible(cwd, file) {
  const env = { ...process.env, HOME: cwd, LC_ALL: 'C.UTF-8' };
  const { stdout, stderr } = spawnSync('ansible-inventory', ['-i', file, '--list'], { cwd, env, encoding: 'utf8' });
  expect(stderr).toBe('');
  return Object.entries(JSON.parse(stdout)._meta.hostvars).map(
    ([name, own]) => `${own.ansible_user}@${own.ansible_host ?? name}:${own.ansible_port ?? 22}`,
  );
}

const hasAnsible = spawnSync('which', ['ansible-inventory']).status === 0;

test.skipIf(!hasAnsible).for([
  ['hosts', { hosts: INI }],
  ['hosts.ini', { 'hosts.ini': INI.replaceAll('\n', '\r\n'), ...VARIABLE_FILES }],
  ['hosts.yml', { 'hosts.yml': YAML }],
  ['inventory', { inventory: YAML, ...VARIABLE_FILES }],
])('%s has the logins that Ansible reads, and passes belt plan', { timeout: 120_000 }, async ([file, files]) => {
  const { cwd, belt, written } = project(files);
  expect(await belt(`init shop --inventory ${file}`)).toMatchObject({ exit: 0 });

  const { generic, groups } = written();
  const logins = generic.hosts.map(({ user, address, port = 22 }) => `${user}@${address}:${port}`);
  expect(logins.toSorted()).toEqual(loginsByAnsible(cwd, file).toSorted());
  expect(groups.managers).toMatchObject({ topology: '3/1', names: 'mg[01:03]' });
  expect(await belt('plan')).toMatchObject({
    exit: 0,
    output: expect.stringContaining(`0 → ${logins.length} machines`),
  });
});

test('without a group of managers, the first hosts become managers', async () => {
  const { belt, written } = project({
    hosts: 'localhost ansible_connection=local\nh[1:5] ansible_private_key_file=~/key',
  });
  expect((await belt('init --inventory hosts')).output).toContain('Skipped localhost');
  expect(written()).toMatchObject({
    generic: { identity_file: '~/key' },
    groups: { managers: { names: 'h[1:3]' }, workers: { count: 2, names: 'h[4:5]' } },
  });

  await belt('init --inventory hosts --topology 5/1 --force');
  expect(Object.keys(written().groups)).toEqual(['managers']);
});

test.for([
  ['[a:children]\nb\n[b:children]\na', 'Line 4: Group a contains itself'],
  ['h[9:1]', 'Invalid range'],
  ['h[1:9999]-[1:9999]', 'more than'],
  ['h1 ansible_user', 'KEY=VALUE'],
  ['h1 ansible_user="x', 'quote'],
  ['h1 ansible_host="{{ address }}"', 'template'],
  ['h1 ansible_port=ssh', 'Invalid port'],
  ['h1 ansible_host=192.0.2.1\nh2 ansible_host=192.0.2.1', 'twice, as h1 and h2'],
  ['{\n"_meta": {}, "all": { "children": [] } }', 'ansible-inventory --list --yaml'],
  ['---\nplugin: amazon.aws.aws_ec2', 'ansible-inventory --list --yaml'],
  ['', 'no hosts'],
])('refuses %j', async ([text, reason]) => {
  expect(await project({ hosts: text }).belt('init --inventory hosts')).toMatchObject({
    exit: 2,
    output: expect.stringContaining(reason),
  });
});

test('warns about passwords, and refuses the driver of a cloud', async () => {
  const { belt } = project({ hosts: 'h1 ansible_password=hunter2' });
  expect(await belt('init --inventory hosts -d hetzner')).toMatchObject({ exit: 2 });
  expect((await belt('init --inventory hosts')).output).toContain('passwords are not imported');
});

test.for([INI, YAML])('belt plan recognizes an inventory', async (text) => {
  expect((await project({ hosts: text }).belt('plan -f hosts')).output).toContain('init --inventory hosts');
});
