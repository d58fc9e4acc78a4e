/** `belt init --inventory`, compared with `ansible-inventory`. */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';

import { run } from '../../../src/cli/run.ts';
import { atNight } from '../../nightly.ts';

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

const PROJECT = {
  'inventory/hosts': '[managers]\nmg[01:03].example.com\n[web]\nweb1\nweb2 ansible_user="first.last@corp.example.com"',
  'inventory/group_vars/all/ssh/login.yml': 'ansible_user: beside\nansible_port: 23\nansible_port: 24',
  'inventory/group_vars/web.yml': 'ansible_port: 25\npackages: [\n"curl",\n"git"\n]\nnote: "a\nb"',
  'group_vars/all.yml': 'ansible_user: project\nsecret: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  3132',
};
const MERGED = `all:
  vars: { base: &base { ansible_user: admin } }
  children:
    managers: { hosts: { 'mg[01:03].example.com': *base } }
    web:
      hosts:
${Array.from({ length: 120 }, (_, at) => `        web${at}: { <<: *base }`).join('\n')}
`;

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
  const env = { ...process.env, HOME: cwd, LC_ALL: 'C.UTF-8', ANSIBLE_DUPLICATE_YAML_DICT_KEY: 'ignore' };
  const { stdout, stderr } = spawnSync('ansible-inventory', ['-i', file, '--list'], { cwd, env, encoding: 'utf8' });
  expect(stderr).toBe('');
  return Object.entries(JSON.parse(stdout)._meta.hostvars).map(
    ([name, own]) => `${own.ansible_user}@${own.ansible_host ?? name}:${own.ansible_port ?? 22}`,
  );
}

const hasAnsible = spawnSync('which', ['ansible-inventory']).status === 0;

test
  .skipIf(!hasAnsible)
  .for([
    ['hosts.ini', { 'hosts.ini': INI.replaceAll('\n', '\r\n'), ...VARIABLE_FILES }],
    ['inventory', { inventory: YAML, ...VARIABLE_FILES }],
    ['inventory/', PROJECT],
    ['merged.yml', { 'merged.yml': MERGED }],
    ...atNight(['hosts', { hosts: INI }], ['hosts.yml', { 'hosts.yml': YAML }], ['inventory/hosts', PROJECT]),
  ])('%s has the logins that Ansible reads, and passes belt plan', { timeout: 120_000 }, async ([file, files]) => {
  const { cwd, belt, written } = project(files);
  expect(await belt(`init shop --inventory ${file} --worker-group all`)).toMatchObject({ exit: 0 });

  const { generic, groups } = written();
  const logins = generic.hosts.map(({ user, address, port = 22 }) => `${user}@${address}:${port}`);
  expect(logins.toSorted()).toEqual(loginsByAnsible(cwd, file).toSorted());
  expect(groups.managers).toMatchObject({ topology: '3/1', names: 'mg[01:03]' });
  expect(await belt('plan')).toMatchObject({
    exit: 0,
    output: expect.stringContaining(`0 → ${logins.length} machines`),
  });
});

test.skipIf(!hasAnsible)('takes the login that Ansible would use from ansible.cfg', { timeout: 120_000 }, async () => {
  const { cwd, belt, written } = project({
    hosts: 'h1\nh2 ansible_user="{{ owner }}" owner=ada ansible_port=24',
    'ansible.cfg': '[defaults]\nremote_user = deploy ; ours\nremote_port: 2222\nprivate_key_file = keys/deploy',
    ssh: '#!/bin/sh\necho "$*" >>"$HOME/ssh.log"; exit 255',
  });
  chmodSync(path.join(cwd, 'ssh'), 0o755);
  const env = { ...process.env, HOME: cwd, LC_ALL: 'C.UTF-8', ANSIBLE_SSH_EXECUTABLE: path.join(cwd, 'ssh') };
  spawnSync('ansible', ['all', '-i', 'hosts', '-m', 'raw', '-a', 'true'], { cwd, env, stdio: 'ignore' });
  const calls = readFileSync(path.join(cwd, 'ssh.log'), 'utf8').split('\n');

  await belt('init --inventory hosts');
  const { hosts, identity_file: key } = written().generic;
  expect(hosts).toHaveLength(2);
  for (const { address, user, port } of hosts)
    expect(calls.find((call) => call.includes(` ${address} `))).toMatch(
      new RegExp(`Port=${port} .*IdentityFile="\\S*/${key}" .*User="${user}"`),
    );
});

const rolesOf = ({ groups: { managers, workers } }) => [managers.names, workers?.names].join(' / ');

test.for([
  ['[swarm_managers] m1 [swarm_workers] w1 [db_master] pg1 [bastion] jump', 'm1 / w1'],
  ['[cert_manager] edge [swarm_managers] a1 a2 a3 [swarm_workers] w1', 'a[1:3] / w1'],
  ['[workers] w1 w2 w3 [control_plane] c1 c2 c3', 'c[1:3] / w[1:3]'],
  ['[kube-controlplane] c1 [kube-node] n1 [nfs] files', 'c1 / n1'],
  ['[server] s1 [agent] a1 a2', 's1 / a[1:2]'],
  ['[leader] a1 [managers] a1 a2 a3 [workers] w1', 'a[1:3] / w1'],
  ['[managers] m1 [web] w1 [lb] front', 'm1 / w1'],
  ['[lb] front [swarm] h1 h2 h3 h4', 'h[1:3] / h4'],
  ['bastion h1 h2 h3 localhost', 'h[1:3] / '],
  ['pg-main redis1 mysql1 app1 app2 app3', 'app[1:3] / '],
  ['[master] m1 [nodes] n1', 'm1 / n1'],
  ['[master] m1 [docker] m1 w1', 'm1 / w1'],
  ['worker1 worker2 manager1', 'manager1 / worker[1:2]'],
])('%s has the roles %s', async ([words, roles]) => {
  const { belt, written } = project({ hosts: words.replaceAll(' ', '\n') });
  const { exit, output } = await belt('init --inventory hosts');
  expect([exit, rolesOf(written())]).toEqual([0, roles]);
  for (const host of words.split(' ').filter((word) => !word.startsWith('['))) expect(output).toContain(`  ${host} `);
});

const withVariables = (lines) => project({ hosts: lines.replaceAll('; ', '\n') });

test.for([
  ['[swarm]; w[1:3] swarm_role=worker; m1 swarm_role=manager', 'm1 / w[1:3]'],
  ['[swarm]; w[1:3]; m1 node_type=manager; [swarm:vars]; node_type=worker', 'm1 / w[1:3]'],
  ['[swarm]; w[1:3]; m1 swarm_manager=true', 'm1 / w[1:3]'],
  ['w[1:3] is_manager=no; m1', 'm1 / w[1:3]'],
  ['w1 role=worker; m1 role=manager; mail role=smtp', 'm1 / w1'],
  ['[swarm]; x1 swarm_role=none; h[1:3]', 'h[1:3] / '],
  ['[managers]; m1 swarm_leader=true; m[2:3] swarm_leader=false; [db]; pg1 swarm_role=worker', 'm[1:3] / pg1'],
  ['x1 swarm_enabled=false; w[1:2] swarm_worker=true; m1', 'm1 / w[1:2]'],
  ['x1 skip_swarm=yes; w1; m1 swarm_role=manager; [all:vars]; swarm_role=worker', 'm1 / w1'],
  ['[non_managers]; w[1:3]; [control]; m1', 'm1 / w[1:3]'],
  ['[swarm]; h[1:3] mysql_role=master ansible_user=manager', 'h[1:3] / '],
])('the variables of %s give the roles %s', async ([lines, roles]) => {
  const { belt, written } = withVariables(lines);
  const { exit, output } = await belt('init --inventory hosts');
  expect(exit, output).toBe(0);
  expect(rolesOf(written())).toBe(roles);
});

test.for([
  ['{ swarm: { role: worker } }', '{ swarm: { role: manager } }'],
  ['{ docker: { swarm: { manager: false } }, mysql: { role: master } }', '{}'],
])('the nested variables %s and %s give the roles', async ([worker, manager]) => {
  const { belt, written } = project({ 'hosts.yml': `all: { hosts: { 'w[1:3]': ${worker}, m1: ${manager} } }` });
  const { exit, output } = await belt('init --inventory hosts.yml');
  expect(exit, output).toBe(0);
  expect(rolesOf(written())).toBe('m1 / w[1:3]');
});

test.for([
  ['[managers]; a1 swarm_role=worker', 'swarm_role of a1'],
  ['[managers]; a1; [app]; b1 swarm_role=manager', 'swarm_role of b1'],
  ['h[1:3] swarm_role=worker', 'swarm_role of h1'],
  ['h[1:3]; h4 swarm_role=mgr', 'swarm_role of h4'],
  ['h[1:3]; h4 swarm_role="{{ other }}"', 'swarm_role of h4'],
  ['h[1:3]; h4 function=manager', 'function of h4'],
  ['h[1:4]; [all:vars]; swarm_manager_host=h4', 'group variable swarm_manager_host'],
  ['h[1:3] not_manager=true; h4', 'not_manager of h1'],
  [`h[1:3] swarm='{"role": "worker"}'; h4`, 'swarm of h1'],
  ['[managers]; m1 swarm_enabled=no', 'swarm_enabled of m1'],
  ['[prod]; p1 swarm_role=manager; [test]; t1 swarm_role=manager', 'swarm_role of t1'],
  ['h1 ansible_connection="{{ lookup(1) }}"', 'ansible_connection of h1'],
])('%s is refused, and the error names %s', async ([lines, variable]) => {
  const { exit, output } = await withVariables(lines).belt('init --inventory hosts');
  expect([exit, output]).toEqual([2, expect.stringContaining(variable)]);
});

test.for([
  ['[swarm_leader] a1 [swarm_manager] a2 a3', 'Several groups', 'a[1:3] / '],
  ['[managers] m1 [workers] m1 w1', 'calls it a worker', 'm1 / w1'],
  ['[prod_managers] m1 [web] w1 [db_master] pg1', 'No manager group found', 'm1 / w1'],
])('%s requires the groups, and the printed command names them', async ([words, reason, roles]) => {
  const { belt, written } = project({ hosts: words.replaceAll(' ', '\n') });
  const { exit, output } = await belt('init --inventory hosts');
  expect([exit, output]).toEqual([2, expect.stringContaining(reason)]);

  await belt(/next: belt (.*)/.exec(output)[1]);
  expect(rolesOf(written())).toBe(roles);
});

test.for([
  '[master] db1 [replica] db2 [postgres:children] master replica [docker] app1 app2 app3',
  '[master] x1 [slave] x2 [mysql:children] master slave',
  '[master] x1 [docker] app1 app2 app3',
  '[non_managers] a1 a2 a3',
  '[not_swarm_managers] a1 [control] b1 [web] c1',
])('%s requires --manager-group, and suggests no group', async (words) => {
  const { exit, output } = await project({ hosts: words.replaceAll(' ', '\n') }).belt('init --inventory hosts');
  expect([exit, output]).toEqual([2, expect.stringContaining('Pass --manager-group.')]);
});

test.for(['', '[swarm:children] staging_managers staging_workers prod_managers prod_workers'])(
  'never merges two environments %s',
  async (parent) => {
    const words = `[staging_managers] sm1 [staging_workers] sw1 [prod_managers] pm1 [prod_workers] pw1 ${parent}`;
    const { belt, written } = project({ hosts: words.replaceAll(' ', '\n') });
    const first = await belt('init --inventory hosts');
    expect(first.output).toContain('Pass --manager-group and --worker-group.\nnext: belt init --help');

    const { exit, output } = await belt('init --inventory hosts --manager-group prod_managers');
    expect([exit, output]).toEqual([2, expect.stringContaining('--worker-group prod_workers')]);
    await belt(/next: belt (.*)/.exec(output)[1]);
    expect(rolesOf(written())).toBe('pm1 / pw1');
  },
);

test('merges the names of one host, and skips what it does not require', async () => {
  const { belt, written } = project({
    hosts: `registry ansible_host=192.0.2.1 ansible_user=
[managers]
m1 ansible_host=192.0.2.1
[managers:vars]
ansible_ssh_private_key_file={{ lookup('env', 'KEY') }}
[bastion]
jump ansible_host="{{ address }}"`,
  });
  const { exit, output } = await belt('init --inventory hosts');
  expect([exit, written().generic.hosts]).toEqual([0, [{ address: '192.0.2.1', name: 'm1' }]]);
  expect(output).toMatch(/registry +another name for m1/);
  expect(output).toMatch(/hosts:5: ansible_ssh_private_key_file of m1 is a template/);
  expect(output).toContain('No user is set for m1');
});

test('without a group of managers, the first hosts become managers', async () => {
  const { belt, written } = project({
    hosts: 'localhost ansible_connection=local\nh[1:5] ansible_private_key_file=~/key',
  });
  expect((await belt('init --inventory hosts')).output).toMatch(/localhost +does not use SSH/);
  expect(written()).toMatchObject({
    generic: { identity_file: '~/key' },
    groups: { managers: { names: 'h[1:3]' }, workers: { count: 2, names: 'h[4:5]' } },
  });

  await belt('init --inventory hosts --topology 5/1 --force');
  expect(Object.keys(written().groups)).toEqual(['managers']);
});

test.for([
  ['[a:children]\nb\n[b:children]\na', 'contains itself'],
  ['h[9:1]', 'Invalid range'],
  ['h[1:9999]-[1:9999]', 'more than'],
  ['h1 ansible_user', 'KEY=VALUE'],
  ['h1 ansible_user="x', 'quote'],
  ['h1 ansible_host="{{ address }}"', 'template'],
  ['h0\nh1 ansible_port=ssh', 'hosts:2: ansible_port of h1 is invalid: "ssh"'],
  ['all:\n  hosts:\n    h1: { ansible_host: { toString: 1 } }', 'hosts:3: ansible_host of h1 must be a single value'],
  ['all:\n  hosts: *typo', 'hosts:2: hosts: invalid YAML: unknown alias'],
  ['h/1', 'hosts:1: "h/1" is neither an address'],
  ['{\n"_meta": {}, "all": { "children": [] } }', 'ansible-inventory --list --yaml'],
  ['---\nplugin: amazon.aws.aws_ec2', 'ansible-inventory --list --yaml'],
  ['', 'no hosts'],
])('refuses %j', async ([text, reason]) => {
  expect(await project({ hosts: text }).belt('init --inventory hosts')).toMatchObject({
    exit: 2,
    output: expect.stringContaining(reason),
  });
});

test.for([
  ['many ranges', `h${'[1:1]'.repeat(20_000)}`, 'more than 1024 characters'],
  ['deep nesting', `all: ${'['.repeat(1e6)}`, 'exceeds the limit'],
  ['an open quote', `h1 a="${'\\"'.repeat(500_000)}`, 'A quote is not closed'],
  ['many groups', Array.from({ length: 2_000 }, (_, at) => `[g${at}]\nh[1:10000]`).join('\n'), 'memberships'],
])('refuses input with %s', { timeout: 60_000 }, async ([, text, reason]) => {
  const { exit, output } = await project({ hosts: text }).belt('init --inventory hosts');
  expect([exit, output]).toEqual([2, expect.stringContaining(reason)]);
});

test('warns about passwords, and refuses the driver of a cloud', async () => {
  const { belt } = project({ hosts: 'h1 ansible_password=hunter2' });
  expect(await belt('init --inventory hosts -d hetzner')).toMatchObject({ exit: 2 });
  expect((await belt('init --inventory hosts')).output).toContain('passwords are not imported');
});

test.for([INI, YAML])('belt plan recognizes an inventory', async (text) => {
  expect((await project({ hosts: text }).belt('plan -f hosts')).output).toContain('init --inventory hosts');
});
