/** A suggested command preserves the user's arguments, without reinterpreting or dropping any. */
import { afterAll, beforeAll, expect, test } from 'vitest';

import { type Stage, stage } from './line.ts';

let cli: Stage;
beforeAll(async () => {
  cli = stage();
  await cli.belt('create', '512mb', 'mg0', 'node[1:3]');
});
afterAll(() => cli[Symbol.dispose]());

test.each<[string[], string]>([
  [['swrm', 'label', 'node1', 'why=a: b; belt c'], "belt swarm label node1 'why=a: b; belt c'"],
  [['swarm', 'labl', 'node1', 'RACK=A1'], 'belt swarm label node1 RACK=A1'],
  [['exec', 'node1', 'which', 'docker'], 'belt exec node1 -- which docker'],
  [['exec', 'node1', 'echo', 'HOME: first, then again'], "belt exec node1 -- echo 'HOME: first, then again'"],
  [['exec', 'node[1:2]'], "belt exec 'node[1:2]' -- uptime"],
  [['ssh', 'node[1:2]', 'which', 'docker'], "belt exec 'node[1:2]' -- which docker"],
  [['ssh', 'node1', '-l', 'root'], expect.stringMatching(/^belt ssh-config .* ssh -F .* node1 -l root$/) as string],
  [['shell', 'node1'], 'belt ssh node1'],
  [['regenerate-certs', 'node1'], 'belt certs renew node1'],
  [['swarm', 'label', 'node[1:2]'], "belt swarm label 'node[1:2]' disk=ssd"],
  [['swarm', 'label', 'disk=ssd'], "belt swarm label 'mg0,node[1:3]' disk=ssd"],
  [['create', 'node9', '512mb'], 'belt create 512mb node9'],
  [['create', 'web', 'node[5:9]', '2gb'], "belt create 2gb web 'node[5:9]'"],
  [['create', '512mb', 'node9', '--regoin=sgp1'], 'belt create 512mb node9 --region=sgp1'],
  [['ls', '--format', 'json'], 'belt ls --json'],
  [['ip', 'node1', '--output=json'], 'belt ip node1 --json'],
  [['ip', '-o', 'wide', 'node1'], 'belt ip --json node1'],
  [['ls', '--format', '{{.Name}}'], 'belt ls --json'],
  [['status', '--verbose'], 'belt status --debug'],
  [['rm', '--format', 'json', 'node1'], 'belt rm --help'],
  [['cp', 'node1:', '.'], 'belt cp node1:/etc/hostname .'],
  [['cp', 'motd', 'node1'], 'belt cp motd node1:/tmp/motd'],
  // A missing argument does not drop the other arguments.
  [['create', 'node9'], 'belt create 512mb node9'],
  [['crate', 'node9'], 'belt create 512mb node9'],
  [['create', '512mb', 'node9', '--region'], 'belt create --help'],
  [['swarm', 'join', 'node2'], 'belt swarm join mg0 node2'],
  [['swarm', 'join', 'mg0'], "belt swarm join mg0 'node[1:3]'"],
  [['swarm', 'join', 'node[1:3]', 'mg0'], "belt swarm join mg0 'node[1:3]'"],
  [['swarm', 'join', 'node[1:2]', 'node[3:4]'], "belt swarm join node1 'node[3:4]'"],
  [['swarm', 'init', 'node[1:3]'], "belt swarm form 3/1 'node[1:3]'"],
  [['ls', '@regoin=sgp1'], 'belt ls @region=sgp1'],
  [['ls', '@disk=ssd'], 'belt ls @label:disk=ssd'],
  [['swarm', 'form', '3', 'node[1:3]'], "belt swarm form 3/1 'node[1:3]'"],
  [['swarm', 'form', 'node[1:3]'], "belt swarm form 3/1 'node[1:3]'"],
  [['topology', '5'], 'belt topology 5/3'],
  [['cluster', 'update', 'region', 'sgp1'], 'belt cluster update region=sgp1'],
  [['network', 'check'], 'belt network --check'],
  [['cluster', 'update', 'sshuser=root'], 'belt cluster update ssh_user=root'],
  // Flags are kept too, and a dry run never gets a suggestion that makes changes.
  [['create', 'node9', '--region', 'nyc3'], 'belt create 512mb node9 --region nyc3'],
  [['create', '3', 'node9', '--dry-run'], 'belt create 3gb node9 --dry-run'],
  [['create', '512mb', 'node9', '--dry-run', '--region'], 'belt create --help'],
  // A negated flag stays negated. A flag that takes a value cannot be negated.
  [['create', '512mb', 'node9', '--nowait'], 'belt create 512mb node9 --no-wait'],
  [['create', '512mb', 'node9', '--no-wiat'], 'belt create 512mb node9 --no-wait'],
  [['swarm', 'form', '3/1', 'node[1:3]', '--no_drain'], "belt swarm form 3/1 'node[1:3]' --no-drain"],
  [['create', '512mb', 'node9', '--no-region'], 'belt create --help'],
  [['ls', '--no-cluster'], 'belt ls --help'],
  [['ip', 'node1', '--dry-run'], 'belt ip --help'],
  // Commands from related tools.
  [['run', 'node1', 'uptime'], 'belt exec node1 -- uptime'],
  [['service', 'inspect', 'web'], 'belt docker service inspect web'],
  [['cluster', 'create', 'other'], 'belt cluster new other'],
  [['login'], 'belt --help'],
  [['exec', '-it', 'node1', 'bash'], 'belt ssh -t node1 bash'],
  [['exec', '-it', 'node1', '--', 'bash', '-l'], 'belt ssh -t node1 bash -l'],
  [['swarm', 'join-token', '-q', 'manager'], 'belt swarm token --help'],
  [['node', 'lead', 'node1'], 'belt swarm lead node1'],
  [['node', 'update', '--availability', 'drain', 'node1'], 'belt swarm availability drain node1'],
  [['node', 'update', '--label-add=a=b', '--label-rm', 'c', 'node1'], 'belt swarm label node1 a=b c-'],
  [['node', 'update', '--label-add', 'a=b', '--role', 'worker', 'node1'], 'belt node --help'],
  [['node', 'drian', 'node1', '--dry-run'], 'belt swarm drain node1 --dry-run'],
  [['node', 'ps', 'node1'], 'belt docker node ps node1'],
  [['node', 'delete', 'node1'], 'belt node --help'],
  [['stack', 'services', 'shop'], 'belt service ls --filter stack=shop'],
  [['cordon', 'node1'], 'belt swarm availability pause node1'],
  [['resume', 'node1'], 'belt unpause node1'],
  [['plan', '-out', 'x'], 'belt plan'],
  [['plan', '-var', 'x'], 'belt plan --help'],
  // Destructive commands are never suggested, and a suggested drain never targets all nodes.
  [['service', 'rm', 'web'], 'belt service --help'],
  [['container', 'rm', 'web'], 'belt docker container --help'],
  [['swarm', 'delete', 'node1'], 'belt swarm --help'],
  [['stack', 'token', 'ci', '--revok'], 'belt stack token --help'],
  [['doctor', '--remov'], 'belt doctor --help'],
  [['swarm', 'availability', 'drain'], 'belt swarm availability drain node3'],
])('belt %j', async (typed, suggestion) => {
  const { exit, stderr } = await cli.belt(...typed);
  expect([exit, /^next: (.*)$/m.exec(stderr)?.[1]]).toEqual([2, suggestion]);
});

test.each<[string[], string]>([
  [['ip', 'nod1'], 'belt ip node1'],
  [['status', 'node'], "belt status 'node[1:3]'"],
  [['exec', 'all', '--', 'uptime'], "belt exec 'mg0,node[1:3]' -- uptime"],
  [['ls', 'node*'], "belt ls 'node[1:3]'"],
  [['stop', 'all'], 'belt ls'],
])('suggests machines for an informal name: belt %j', async (typed, suggestion) => {
  expect(/^next: (.*)$/m.exec((await cli.belt(...typed)).stderr)?.[1]).toBe(suggestion);
});

test('treats different letters as a typo, but a different number as another machine', async () => {
  const errorFor = async (name: string) => (await cli.belt('ip', name)).stderr.split('\n')[0];
  expect([await errorFor('nod1'), await errorFor('node7')]).toEqual([
    expect.stringMatching(/nod1 not found in cluster default\. Did you mean node1\?/),
    expect.stringMatching(/node7 not found in cluster default\. Nothing was changed/),
  ]);
});

test.each([
  ['deploy --bogus prod.yml shop', 'belt deploy --help'],
  ['apply -f prod.yml extra', 'belt apply --help'],
  ['swarm drain node1 --surge --timeout', 'belt swarm drain --help'],
  ['--cluster default ip other7', 'belt --cluster default ls'],
  ['swarm status --cluster=default', expect.stringMatching(/^belt --cluster default swarm /)],
])('a suggestion for belt %s acts on nothing else', async (typed, command) => {
  expect(/^next: (.*)$/m.exec((await cli.belt(...typed.split(' '))).stderr)?.[1]).toEqual(command);
});
