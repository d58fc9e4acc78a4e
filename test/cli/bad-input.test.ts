/** Invalid commands, ranges and configurations: the exit code, the facts in the error and the suggested commands. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';

import { DRIVERS } from '../../drivers/registry.ts';
import { expectError } from './expect-error.ts';
import { type Stage, stage } from './line.ts';

/** What a line printed, with what differs from run to run or grows with the project put aside. */
function told(on: Stage, stderr: string): string {
  return stderr.trimEnd().replaceAll(on.folder, '<here>').replaceAll(Object.keys(DRIVERS).join(', '), '<drivers>');
}

const NO_CLUSTER = [
  'Cluster default not found … <here>/.belt/default … contains .belt',
  "belt create 512mb 'node[1:3]'",
  'belt swarm adopt --help',
  'belt backup restore --help',
] as const;

describe('wrong command lines', () => {
  test.each<[string[], number, string, ...string[]]>([
    [['crate'], 2, "Unknown command 'crate' … Did you mean 'create'", "belt create 512mb 'node[1:3]'"],
    [['clust'], 2, "Unknown command 'clust' … Did you mean 'cluster'", 'belt cluster --help'],
    [['cluster'], 2, 'belt cluster requires a subcommand', 'belt cluster --help'],
    [['cluster', 'lst'], 2, "Unknown command 'cluster lst' … Did you mean 'cluster ls'", 'belt cluster ls'],
    [
      ['cluster', '--json'],
      2,
      '{"code":"usage","message":"belt cluster requires a subcommand","machine":null,"next":"belt cluster --help","exit":2}',
    ],
    [['--frobnicate'], 2, "Unknown flag '--frobnicate'", 'belt --help'],
    [['ls', '--frobnicate'], 2, "Unknown flag '--frobnicate'", 'belt ls --help'],
    [['ls', '--jsn'], 2, "Unknown flag '--jsn' … Did you mean '--json'", 'belt ls --json'],
    [['ls', '-x'], 2, "Unknown flag '-x'", 'belt ls --help'],
    [['create'], 2, 'Missing argument SIZE', "belt create 512mb 'node[1:3]'"],
    [['create', '512mb'], 2, 'Missing argument RANGE', "belt create 512mb 'node[1:3]'"],
    [['create', '512mb', ''], 2, 'column 1: the range is empty … quoted range', 'belt create --help'],
    [['create', '', 'node1'], 2, 'SIZE must not be empty', 'belt create 512mb node1'],
    [['create', '0mb', 'node1'], 2, "Invalid size '0mb' … such as 512mb", 'belt create --help'],
    [['create', '99999999gb', 'node1'], 2, "Invalid size '99999999gb' … such as 512mb", 'belt create --help'],
    [['create', '512mb', 'node[1:'], 2, 'column 5: "[" is not closed … quoted range', 'belt create --help'],
    [['create', '512mb', 'node[3:1]'], 2, 'column 6: 3:1 is reversed', "belt create 512mb 'node[1:3]'"],
    [['create', '512mb', 'node[]'], 2, 'column 5: the brackets are empty … quoted range', 'belt create --help'],
    [
      ['create', '512mb', 'node[1:20000]'],
      2,
      'column 1: more than 10,000 names … smaller ranges',
      'belt create --help',
    ],
    [['create', '512mb', 'node[a:b]'], 2, 'column 6: "a" is not a number … quoted range', 'belt create --help'],
    [
      ['create', '512mb', 'Node1'],
      2,
      'column 1: "N" is not allowed: names must be lower case',
      'belt create 512mb node1',
    ],
    [['create', '512mb', '-node'], 2, "Unknown flag '-node'", 'belt create --help'],
    [
      ['create', '512mb', 'no_de'],
      2,
      'column 3: "_" is not allowed: names may only contain letters, digits and "-"',
      'belt create 512mb no-de',
    ],
    [['create', '512mb', 'node]'], 2, 'column 5: "]" without "["', 'belt create 512mb node'],
    [['create', '512mb', 'node[1,,2]'], 2, 'column 8: a number is missing', "belt create 512mb 'node[1,2]'"],
    [['create', '512mb', 'a,,b'], 2, 'column 3: a name is missing', 'belt create 512mb a,b'],
    [
      ['create', '512mb', 'x'.repeat(64)],
      2,
      'column 1: "xxxxxxxxxxxxxxxxxxxx…" is longer than 63 characters … quoted range',
      'belt create --help',
    ],
    [['create', '512mb', 'node[1:[2:3]]'], 2, 'column 8: "[" is not a number … quoted range', 'belt create --help'],
    [['create', '512mb', 'node[1:3', 'x'], 2, 'column 5: "[" is not closed', "belt create 512mb 'node[1:3]' x"],
    [['create', '64gb', 'node1'], 1, 'No instance type in local has 65536 MB of memory … 16384 MB', 'belt sizes'],
    [['create', '512mb', 'node1', '--region', ''], 2, '--region requires a value', 'belt create --help'],
    [
      ['create', '512mb', 'node1', '--region', 'a,,b'],
      2,
      "Invalid region '' … sgp1,nyc3",
      'belt create 512mb node1 --region a,b',
    ],
    [['create', '512mb', 'node1', '--region', 'a b'], 2, "Invalid region 'a b' … sgp1,nyc3", 'belt create --help'],
    [
      ['create', '512mb', 'node1', '--region', 'a', '--region', 'b'],
      2,
      '--region can only be specified once',
      'belt create --help',
    ],
    [['create', '512mb', 'node1', '--region'], 2, '--region requires a value', 'belt create --help'],
    [
      ['create', '512mb', 'node1', '--timeout', 'soon'],
      2,
      "Invalid duration 'soon' for --timeout … 90s, 10m or 1h",
      'belt create --help',
    ],
    [
      ['create', '512mb', 'node1', '--timeout', '0'],
      2,
      "Invalid duration '0' for --timeout … 90s, 10m or 1h",
      'belt create --help',
    ],
    [
      ['create', '512mb', 'node1', '--timeout', '2d'],
      2,
      "Invalid duration '2d' for --timeout … 90s, 10m or 1h",
      'belt create --help',
    ],
    [
      ['create', '512mb', 'node1', '--timeout', '-1s'],
      2,
      "Invalid duration '-1s' for --timeout … 90s, 10m or 1h",
      'belt create --help',
    ],
    [
      ['create', '512mb', 'node1', '--timeout', '25h'],
      2,
      "Invalid duration '25h' for --timeout … 90s, 10m or 1h",
      'belt create --help',
    ],
    [
      ['create', '512mb', 'mg[0:4]', '--topology', '5'],
      2,
      "Invalid topology '5': the number of datacenters is missing … 5/1, 5/3",
      "belt create 512mb 'mg[0:4]' --topology 5/1",
    ],
    [
      ['create', '512mb', 'mg[0:4]', '--topology', '3/5'],
      2,
      "Invalid topology '3/5': 3 managers cannot span 5 datacenters",
      "belt create 512mb 'mg[0:4]' --topology 5/3",
    ],
    [
      ['create', '512mb', 'mg[0:4]', '--topology', '0/0'],
      2,
      "Invalid topology '0/0': at least one manager is required … such as 5/3",
      'belt create --help',
    ],
    [
      ['create', '512mb', 'mg[0:4]', '--topology', 'x'],
      2,
      "Invalid topology 'x': unrecognized format … such as 5/3",
      'belt create --help',
    ],
    [
      ['create', '512mb', 'mg[0:3]', '--topology', '5/3', '--region', 'a,b,c'],
      2,
      'Topology 5/3 requires 5 machines, but the range has 4 … for each manager',
      "belt create 512mb --topology 5/3 'mg[0:4]' --region a,b,c",
    ],
    [
      ['create', '512mb', 'mg[0:4]', '--topology', '5/3', '--region', 'a,b'],
      2,
      'Topology 5/3 requires 3 datacenters, but got 2 … exactly 3',
      "belt create 512mb --topology 5/3 'mg[0:4]' --region a,b,c",
    ],
    [['ls', 'node9'], 1, ...NO_CLUSTER],
    [['ls', 'node['], 2, 'column 5: "[" is not closed … quoted range', 'belt ls --help'],
    [['status', '--wait', '3'], 2, "Invalid --wait '3': expected STATUS=N", 'belt status --wait active=3'],
    [
      ['status', '--wait', 'active'],
      2,
      "Invalid --wait 'active': expected STATUS=N … --wait active=3",
      'belt status --help',
    ],
    [
      ['status', '--wait', 'new=3'],
      2,
      "Invalid --wait 'new=3': expected STATUS=N … --wait active=3",
      'belt status --help',
    ],
    [
      ['status', '--wait', 'ready=3'],
      2,
      "Invalid --wait 'ready=3': expected STATUS=N … --wait active=3",
      'belt status --help',
    ],
    [
      ['status', '--wait', 'active=-1'],
      2,
      "Invalid --wait 'active=-1': expected STATUS=N … --wait active=3",
      'belt status --help',
    ],
    [['status', '--wait'], 2, '--wait requires a value', 'belt status --help'],
    [['status', 'node9'], 1, ...NO_CLUSTER],
    [['ip'], 2, 'Missing argument RANGE', "belt ip 'node[1:3]'"],
    [['ip', 'node9'], 1, ...NO_CLUSTER],
    [['active', 'node9'], 1, ...NO_CLUSTER],
    [['active'], 1, ...NO_CLUSTER],
    [['active', 'a', 'b'], 2, "Unexpected argument 'b' for belt active", 'belt active --help'],
    [['active', 'node[1:2]'], 2, "'node[1:2]' matches 2 machines, but only one can be selected", 'belt active node1'],
    [['start'], 2, 'Missing argument RANGE', "belt start 'node[1:3]'"],
    [['stop'], 2, 'Missing argument RANGE', 'belt stop --help'],
    [['kill'], 2, 'Missing argument RANGE', 'belt kill --help'],
    [['pause'], 2, 'Missing argument RANGE', 'belt pause --help'],
    [['rm'], 2, 'Missing argument RANGE', 'belt rm --help'],
    [['start', 'node9'], 1, ...NO_CLUSTER],
    [['stop', 'node9'], 1, ...NO_CLUSTER],
    [['kill', 'node9'], 1, ...NO_CLUSTER],
    [['pause', 'node9'], 1, ...NO_CLUSTER],
    [['rm', 'node['], 2, 'column 5: "[" is not closed … quoted range', 'belt rm --help'],
    [['resize'], 2, 'Missing argument RANGE', 'belt resize --help'],
    [['resize', 'node1'], 2, 'Missing argument SIZE', 'belt resize --help'],
    [['resize', 'node9', '1gb'], 1, ...NO_CLUSTER],
    [['ssh'], 2, 'Missing argument NAME', 'belt ssh node1'],
    [
      ['ssh', 'node[1:2]'],
      2,
      "'node[1:2]' matches 2 machines, but ssh connects to only one",
      "belt exec 'node[1:2]' -- uptime",
    ],
    [['ssh', 'node9'], 1, ...NO_CLUSTER],
    [['exec'], 2, 'Missing argument RANGE', "belt exec 'node[1:3]' -- uptime"],
    [['exec', 'node1'], 2, 'Missing COMMAND after --', "belt exec 'node[1:3]' -- uptime"],
    [['exec', 'node1', 'uptime'], 2, 'Missing COMMAND after --', "belt exec 'node[1:3]' -- uptime"],
    [['exec', 'node1', '--'], 2, 'Missing COMMAND after --', "belt exec 'node[1:3]' -- uptime"],
    [['exec', 'node9', '--', 'uptime'], 1, ...NO_CLUSTER],
    [
      ['exec', 'node1', '--concurrency', '0', '--', 'x'],
      2,
      'Invalid --concurrency 0: must be 1 to 1000 (default: 50)',
      'belt exec --help',
    ],
    [['exec', 'node1', '--concurrency', 'x', '--', 'x'], 2, '--concurrency requires a number', 'belt exec --help'],
    [['cp'], 2, 'Missing argument SOURCE', 'belt cp --help'],
    [['cp', 'a'], 2, 'Missing argument TARGET', 'belt cp --help'],
    [['cp', 'a', 'b'], 2, "Exactly one of SOURCE and TARGET must be on a machine … 'RANGE:PATH'", 'belt cp --help'],
    [
      ['cp', 'node1:/a', 'node2:/b'],
      2,
      "Exactly one of SOURCE and TARGET must be on a machine … 'RANGE:PATH'",
      'belt cp --help',
    ],
    [['cp', 'absent', 'node1:/x'], 2, 'File absent not found', 'belt cp --help'],
    [['cp', 'node[1:2]:/a', 'b'], 2, "Cannot download from 2 machines ('node[1:2]') … NAME:PATH", 'belt cp --help'],
    [['sizes', '64gb'], 1, 'No instance type has 65536 MB of memory … 16384 MB', 'belt sizes'],
    [['sizes', 'foo'], 2, "Unknown size 'foo' on local … such as 512mb", 'belt sizes'],
    [
      ['--host', 'mg0', 'stop', 'node1'],
      2,
      '--host can only be used with belt docker: belt --host RANGE docker ARGS',
      'belt stop --help',
    ],
    [
      ['env', '--shell', 'foo'],
      2,
      "Invalid value 'foo' for --shell: must be one of bash, zsh, sh, csh, tcsh, fish, powershell, pwsh",
      'belt env --help',
    ],
    [
      ['certs', 'operator', '--out', 'x'],
      2,
      '--out requires the name of another operator: belt certs operator NAME --out DIRECTORY',
      'belt certs operator --help',
    ],
    [['certs', 'operator'], 1, ...NO_CLUSTER],
    [['swarm', 'rebuild', '--yes'], 1, ...NO_CLUSTER],
    [['swarm', 'init', 'mg0'], 1, ...NO_CLUSTER],
    [['swarm', 'status'], 1, ...NO_CLUSTER],
    [['sizes', '1', '2'], 2, "Unexpected argument '2' for belt sizes", 'belt sizes --help'],
    [['doctor', 'now'], 1, 'Cluster default not found … No problem … now', 'belt doctor'],
    [['cluster', 'new'], 2, 'Missing argument NAME', 'belt cluster new second'],
    [['cluster', 'new', 'Big'], 2, "Invalid cluster name 'Big'", 'belt cluster new big'],
    [['cluster', 'new', 'a/b'], 2, "Invalid cluster name 'a/b'", 'belt cluster new a-b'],
    [['cluster', 'new', '..'], 2, "Invalid cluster name '..' … up to 40", 'belt cluster new --help'],
    [
      ['cluster', 'new', 'x', '--define', 'regoin=a'],
      2,
      "regoin: unknown key 'regoin' … Did you mean region",
      'belt cluster new x --define region=a',
    ],
    [
      ['cluster', 'new', 'x', '--define', 'nonsense'],
      2,
      "Invalid argument 'nonsense': expected KEY=VALUE, such as region=sgp1",
      'belt cluster new --help',
    ],
    [
      ['cluster', 'new', 'x', '--define', 'driver=gce'],
      2,
      "driver=gce: unknown driver 'gce' … <drivers>",
      'belt cluster new --help',
    ],
    [
      ['cluster', 'new', 'x', '--define', 'concurrency=many', '--define', 'ssh_user=A B'],
      2,
      'Found 2 errors … concurrency=many: must be number … ssh_user=A B: must be a user name such as root',
      'belt cluster new --help',
    ],
    [['cluster', 'new', 'x', '-d', 'gce'], 2, "Unknown driver 'gce' … <drivers>", 'belt cluster new --help'],
    [['cluster', 'use'], 2, 'Missing argument NAME', 'belt cluster use default'],
    [
      ['cluster', 'use', 'nowhere'],
      1,
      "Cluster 'nowhere' not found in <here>/.belt",
      'belt cluster ls',
      'belt cluster new nowhere',
    ],
    [
      ['use', 'nowhere'],
      1,
      "Cluster 'nowhere' not found in <here>/.belt",
      'belt cluster ls',
      'belt cluster new nowhere',
    ],
    [['cluster', 'update'], 2, 'Missing argument KEY=VALUE', 'belt cluster update concurrency=50'],
    [
      ['cluster', 'update', 'region'],
      2,
      "Invalid argument 'region': expected KEY=VALUE, such as region=sgp1",
      'belt cluster update --help',
    ],
    [
      ['cluster', 'update', '=x'],
      2,
      "Invalid argument '=x': expected KEY=VALUE, such as region=sgp1",
      'belt cluster update --help',
    ],
    [
      ['cluster', 'update', 'ec2.nonsense=1'],
      2,
      "ec2.nonsense: unknown key 'ec2.nonsense'",
      'belt cluster update --help',
    ],
    [
      ['cluster', 'update', 'ec2.disk_gb=tiny'],
      2,
      'ec2.disk_gb=tiny: must be number, not "tiny"',
      'belt cluster update --help',
    ],
    [
      ['cluster', 'update', 'local.ssh_port=80'],
      2,
      'local.ssh_port=80: must be >=1024, not 80',
      'belt cluster update --help',
    ],
    [['cluster', 'rm'], 2, 'Missing argument NAME', 'belt cluster rm --help'],
    [['cluster', 'rm', 'Big'], 2, "Invalid cluster name 'Big' … up to 40", 'belt cluster rm --help'],
    [
      ['ls', '--cluster', 'nowhere'],
      1,
      "Cluster 'nowhere' not found in <here>/.belt",
      'belt cluster ls',
      'belt cluster new nowhere',
    ],
    [['ls', '--cluster', ''], 2, '--cluster requires a value', 'belt ls --help'],
    [['ls', '-d', 'gce'], 2, "Unknown driver 'gce' … <drivers>", 'belt ls --help'],
    [
      ['--cluster', 'nowhere', 'create', '512mb', 'node1'],
      1,
      "Cluster 'nowhere' not found in <here>/.belt",
      'belt cluster ls',
      'belt cluster new nowhere',
    ],
    [['topology'], 2, 'Missing argument SPEC', 'belt topology 3/3'],
    [['topology', '4/5'], 2, "Invalid topology '4/5': 4 managers cannot span 5 datacenters", 'belt topology 5/4'],
    [['topology', '5(3'], 2, "Invalid topology '5(3': unrecognized format", 'belt topology 5/3'],
    [['topology', '2+x'], 2, "Invalid topology '2+x': unrecognized format … such as 5/3", 'belt topology --help'],
    [
      ['topology', '5/3', '--datacenters', 'a,b'],
      2,
      'Topology 5/3 requires 3 datacenters, but got 2 … exactly 3',
      'belt topology --help',
    ],
    [['topology', '100/3'], 2, "Invalid topology '100/3': more than 99 managers … more than 7", 'belt topology --help'],
    [['completion'], 2, 'Missing argument SHELL', 'belt completion bash'],
    [['completion', 'tcsh'], 2, "Unsupported shell 'tcsh': must be one of bash, zsh, fish", 'belt completion bash'],
    [['use', 'a', 'b'], 2, "Unexpected argument 'b' for belt use", 'belt use --help'],
    [
      ['ls', '--json', '--json=maybe'],
      2,
      '{"code":"usage","message":"--json does not take a value","machine":null,"next":"belt ls --help","exit":2}',
    ],
  ])('belt %j: exit %i', async (words, exit, facts, ...next) => {
    using on = stage();
    const result = await on.belt(...words);
    expect([result.exit, result.stdout]).toEqual([exit, '']);
    expectError(told(on, result.stderr), facts, next);
    expect(on.cloud.names()).toEqual([]);
  });
});

test('a range error points at the column', async () => {
  using on = stage();
  expect((await on.belt('create', '512mb', 'node[3:1]')).stderr).toContain('\n  node[3:1]\n       ^\n');
});

describe('wrong configurations', () => {
  test.each<[string, Record<string, string>, string[], number, string, ...string[]]>([
    [
      'regoin: a\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:1: regoin: unknown key … Did you mean region',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'region: true\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:1: region: must be string, not true',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      '- a\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:1: must be a YAML mapping, such as driver: local',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'driver: local\ndriver: docker\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:2: duplicate key',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'a: [\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:2: invalid YAML: wrong indentation, or an unclosed bracket or quote',
      '${EDITOR:-vi} .belt.yml',
    ],
    ['local: x\n', {}, ['cluster', 'config'], 2, '.belt.yml:1: local: must be a mapping', '${EDITOR:-vi} .belt.yml'],
    [
      'local:\n  ssh_port: 80\n  nonsense: 1\nec2:\n  disk_gb: big\nssh_user: A B\n',
      {},
      ['cluster', 'config'],
      2,
      'Found 5 errors … .belt.yml:2: local.ssh_port: must be >=1024 … .belt.yml:3: local.nonsense: unknown key … .belt.yml:5: ec2.disk_gb: must be number … .belt.yml:6: ssh_user: must be a user name such as root … .belt.yml:1: the file configures local and ec2, but selects no driver',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'concurrency: 0\n',
      {},
      ['create', '512mb', 'node1'],
      2,
      '.belt.yml:1: concurrency: must be 1 to 1000',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'certificate_lifetime: 60s\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:1: certificate_lifetime: must be 1h to 90d, such as 12h or 30d',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'raft: [electionMsMin]\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:1: raft.0: must be NAME=NUMBER such as electionMsMin=300',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'raft: [electionMsMin=10, nonsense=1]\n',
      {},
      ['bootstrap', 'node1'],
      2,
      'electionMsMin … 20 to 60000, not 10 … nonsense is not a Raft setting … twice heartbeatMsMin',
      "belt bootstrap 'node[1:3]'",
    ],
    [
      '',
      { BELT_CERTIFICATE_LIFETIME: '91d' },
      ['cluster', 'config'],
      2,
      '$BELT_CERTIFICATE_LIFETIME: certificate_lifetime: must be 1h to 90d, such as 12h or 30d',
      'unset BELT_CERTIFICATE_LIFETIME',
    ],
    [
      '',
      { BELT_DRIVER: 'gce' },
      ['cluster', 'config'],
      2,
      "$BELT_DRIVER: unknown driver 'gce' … <drivers>",
      'unset BELT_DRIVER',
    ],
    [
      '',
      { BELT_DRIVER: 'ec2', BELT_CONCURRENCY: 'x', BELT_LOCAL_SSH_PORT: '99999', AWS_REGION: 'mars' },
      ['cluster', 'config'],
      2,
      'Found 3 errors … $BELT_LOCAL_SSH_PORT: ssh_port: must be <=65535 … $AWS_REGION: region: must be a region such as eu-west-1 … $BELT_CONCURRENCY: concurrency: must be number',
      'unset BELT_LOCAL_SSH_PORT',
    ],
    [
      '',
      { BELT_CLUSTER: 'nowhere' },
      ['ls'],
      1,
      "Cluster 'nowhere' not found in <here>/.belt",
      'belt cluster ls',
      'belt cluster new nowhere',
    ],
    ['', { BELT_CLUSTER: 'No Way' }, ['ls'], 2, "Invalid cluster name 'No Way' … up to 40", 'belt ls --help'],
    [
      'region: "a b"\n',
      {},
      ['create', '512mb', 'node1'],
      2,
      '.belt.yml:1: region: must be regions such as sgp1 or sgp1,nyc3',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'ec2:\n  region: mars\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:2: ec2.region: must be a region such as eu-west-1',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'digitalocean:\n  tokn: x\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:2: digitalocean.tokn: unknown key … Did you mean token',
      '${EDITOR:-vi} .belt.yml',
    ],
    [
      'ssh_keys: [nonsense]\n',
      {},
      ['cluster', 'config'],
      2,
      '.belt.yml:1: ssh_keys.0: must be an OpenSSH public key',
      '${EDITOR:-vi} .belt.yml',
    ],
  ])('%j and %j: belt %j', async (file, env, words, exit, facts, ...next) => {
    using on = stage();
    if (file !== '') writeFileSync(path.join(on.folder, '.belt.yml'), file);
    Object.assign(on.env, env);
    const result = await on.belt(...words);
    expect([result.exit, result.stdout]).toEqual([exit, '']);
    expectError(told(on, result.stderr), facts, next);
    expect(on.cloud.names()).toEqual([]);
  });

  test('both spellings of the file are one too many', async () => {
    using on = stage();
    for (const name of ['.belt.yml', '.belt.yaml']) writeFileSync(path.join(on.folder, name), '');
    expectError(told(on, (await on.belt('ls')).stderr), 'both .belt.yml and .belt.yaml', [
      'mv <here>/.belt.yaml <here>/.belt.yaml.old',
    ]);
  });
});
