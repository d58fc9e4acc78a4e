/** Common typos. belt rejects each one and suggests the corrected command. */
import { afterAll, beforeAll, expect, it } from 'vitest';

import { type Stage, stage } from './line.ts';

let cli: Stage;
beforeAll(async () => {
  cli = stage();
  await cli.belt('create', '512mb', 'mg0', 'node[1:3]');
});
afterAll(() => cli[Symbol.dispose]());

const PUNCTUATION: [string[], string][] = [
  [['ls', '–json'], 'belt ls --json'],
  [['–version'], 'belt --version'],
  [['ls', '—o', 'wide'], 'belt ls -o wide'],
  [['ls', '“node[1:3]”'], "belt ls 'node[1:3]'"],
  [['exec', 'node1', '–', 'echo', '“hi”'], 'belt exec node1 -- echo hi'],
  [['rm', 'node1', '–yes'], 'belt rm --help'],
];

const FLAGS: [string[], string][] = [
  [['ls', '-json'], 'belt ls --json'],
  [['ls', '--JSON'], 'belt ls --json'],
  [['-version'], 'belt --version'],
  [['-v'], 'belt --version'],
  [['LS'], 'belt ls'],
  [['RM', 'node1'], 'belt --help'],
  [['swam', 'rm', 'node1'], 'belt swarm --help'],
  [['clster', 'delete', 'default'], 'belt cluster --help'],
  [['docker-machine', 'ls'], 'belt ls'],
  [['machine', 'ip', 'node1'], 'belt ip node1'],
  [['machine', 'rm', 'node1'], 'belt --help'],
  [['help', 'crate'], 'belt create --help'],
  [['help', 'swarm', 'jion'], 'belt swarm join --help'],
  [['ls', '--region', 'sgp1'], 'belt ls --filter region=sgp1'],
  [['create', '--size', '512mb', '--name', 'node9'], 'belt create 512mb node9'],
  [['swarm', 'join', '--token', 'T', 'mg0', 'node1'], 'belt swarm join --help'],
];

const NAMES: [string[], string][] = [
  [['ls', 'Node1'], 'belt ls node1'],
  [['ls', 'node[1-3]'], "belt ls 'node[1:3]'"],
  [['ls', 'node_1'], 'belt ls node1'],
  [['ls', 'node1.example.com'], 'belt ls node1'],
  [['ls', 'node[7-9]'], 'belt ls --help'],
  [['create', '512mb', 'node[7-9]'], "belt create 512mb 'node[7:9]'"],
  [['ssh', 'root@node1'], 'belt ssh node1'],
  [['ssh', 'root@127.9.0.3'], 'belt ssh node1'],
  [['ip', '127.9.0.3'], 'belt ip node1'],
  [['active', 'default/node1'], 'belt active node1'],
  [['cp', 'motd', 'Node1:/tmp/motd'], 'belt cp motd node1:/tmp/motd'],
  [['cp', 'motd', 'root@node1:/tmp/motd'], 'belt cp motd node1:/tmp/motd'],
  [['swarm', 'init', 'MG0'], 'belt swarm init mg0'],
  [['use', 'node1'], 'belt active node1'],
  [['use', 'defautl'], 'belt use default'],
  [['--cluster', 'Default', 'ls'], 'belt --cluster default ls'],
  [['stop', 'Node1'], 'belt stop --help'],
];

const VALUES: [string[], string][] = [
  [['create', '1', 'gb', 'node9'], 'belt create 1gb node9'],
  [['create', '512mb', 'node9', '--region', 'sgp1', 'nyc3'], 'belt create 512mb node9 --region sgp1,nyc3'],
  [['create', '512mb', 'node9', '--region', 'westus2', 'eastus'], 'belt create 512mb node9 --region westus2,eastus'],
  [['create', '512mb', 'node9', '--region', 'eu-west-1,', 'x'], 'belt create 512mb node9 --region eu-west-1,x'],
  [['create', '512mb', 'node9', '-d', 'aws'], 'belt create 512mb node9 -d ec2'],
  [['cluster', 'new', '--driver', 'digitalcean', 'x'], 'belt cluster new --driver digitalocean x'],
  [['cluster', 'new', '--region', 'sgp1', 'x'], 'belt cluster new --define region=sgp1 x'],
  [['cluster', 'new', 'x', '--token', 'secret'], 'belt cluster new x --define token=-'],
  [['cluster', 'new', 'default', '--driver', 'ec2'], 'belt --cluster default cluster update driver=ec2'],
  [['cluster', 'update', 'alow_from=1.2.3.4'], 'belt cluster update allow_from=1.2.3.4'],
  [['cluster', 'update', 'driver=azzure'], 'belt cluster update driver=azure'],
  [['cluster', 'update', 'region:', 'sgp1'], 'belt cluster update region=sgp1'],
  [['cluster', 'update', 'region', '=', 'sgp1'], 'belt cluster update region=sgp1'],
  [['cluster', 'update', '--allow-from', 'me'], 'belt cluster update allow_from=me'],
  [['status', '--wait', 'active:4'], 'belt status --wait active=4'],
  [['status', '--wait', '4'], 'belt status --wait active=4'],
  [['topology', '5x3'], 'belt topology 5/3'],
  [['topology', '3/5'], 'belt topology 5/3'],
  [
    ['create', '512mb', 'n[1:3]', '--topology', '3/9', '--region', 'a,b'],
    "belt create 512mb 'n[1:3]' --topology 3/2 --region a,b",
  ],
  [
    ['create', '512mb', 'n[1:5]', '--topology', '3/5', '--region', 'a,b'],
    "belt create 512mb 'n[1:5]' --topology 5/2 --region a,b",
  ],
  [['create', '512mb', 'n[1:5]', '--topology', '3/5'], "belt create 512mb 'n[1:5]' --topology 5/3"],
  [['create', '512mb', 'n1', '--topology', '1', '--region', 'a,b'], 'belt create --help'],
  [['swarm', 'label', 'node1', 'disk', 'ssd'], 'belt swarm label node1 disk=ssd'],
  [['swarm', 'label', 'node1', 'disk:ssd'], 'belt swarm label node1 disk=ssd'],
  [['swarm', 'label', 'node1', 'node2'], 'belt swarm label node1 node2 disk=ssd'],
  [['swarm', 'label', 'node1', 'disk'], 'belt swarm label node1 disk='],
  [['swarm', 'availability', 'node1', 'drain'], 'belt swarm availability drain node1'],
  [['swarm', 'availability', 'drained', 'node1'], 'belt swarm availability drain node1'],
  [['swarm', 'availability', 'off', 'node1'], 'belt swarm availability --help'],
  [['swarm', 'form', 'mg0', 'node[1:2]', '3/1', '--dry-run'], "belt swarm form 3/1 mg0 'node[1:2]' --dry-run"],
  [['group', 'scale', 'web', '5'], 'belt group scale web=5'],
  [['group', 'scale', 'web=-5'], 'belt group ls'],
  [['create', '-512mb', 'x'], 'belt create 512mb x'],
  [['snapshot', 'ls'], 'belt backup create'],
  [['exec', 'node1:', 'uptime'], 'belt exec node1 -- uptime'],
  [['ls', '--filter', 'regoin=sgp1'], 'belt ls --filter region=sgp1'],
  [['ls', '--columns', 'name,ip'], 'belt ls --columns name,publicIpv4'],
  [['ls', '-o', 'JSON'], 'belt ls -o json'],
  [['swarm', 'token', 'manger'], 'belt swarm token manager'],
  [
    ['swarm', 'form', '3/1', 'mg0'],
    "belt create 512mb 'mg[1:2]' --region local --driver local && belt swarm form 3/1 'mg[0:2]'",
  ],
  [['cluster', 'config', '--cluster', 'nowhere'], 'belt cluster ls'],
  [['belt', 'ls'], 'belt ls'],
];

it.each([...PUNCTUATION, ...FLAGS, ...NAMES, ...VALUES])('belt %j', async (typed, suggestion) => {
  const { exit, stderr } = await cli.belt(...typed);
  expect([exit > 0, /^next: (.*)$/m.exec(stderr)?.[1]]).toEqual([true, suggestion]);
});

it('does not print the secret value of a misspelled key', async () => {
  const { stderr } = await cli.belt('cluster', 'update', 'digitalocean.tokn=dop_v1_abc');
  expect(stderr).not.toContain('dop_v1_abc');
});

it('rm suggests the existing name when a misspelled one is not found', async () => {
  const machine = await cli.belt('rm', 'nod1', '--yes');
  expect([machine.exit, machine.stdout, machine.stderr]).toEqual([
    1,
    '',
    expect.stringContaining('Did you mean node1?'),
  ]);
  const cluster = await cli.belt('cluster', 'rm', 'defautl', '--yes');
  expect([cluster.exit, cluster.stderr]).toEqual([1, expect.stringContaining('default')]);
  expect((await cli.belt('rm', 'all', '--yes')).exit).toBe(1);
  expect(cli.cloud.names()).toEqual(['mg0', 'node1', 'node2', 'node3']);
});

it.each([
  ['5min', 300_000],
  ['1h30m', 5_400_000],
  ['90 seconds', 90_000],
  ['2hrs', 7_200_000],
])('--timeout %s', async (text, ms) => {
  const { parseDuration } = await import('../../src/workspace/duration.ts');
  expect(parseDuration(text, 'timeout')).toBe(ms);
});
