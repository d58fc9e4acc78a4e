import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test, vi } from 'vitest';

import { guardQuorum } from '../../src/workspace/quorum-guard.ts';
import { BeltError } from '../../src/errors.ts';
import { decodeState, encodeState } from '../../src/state/state-file.ts';
import { stage } from './line.ts';

vi.mock('../../src/workspace/quorum-guard.ts', { spy: true });

/** Said with the first machine of a cluster. */
const SHARED =
  'Machines of the local driver are simulated on this computer. belt exec and belt ssh run commands here, as your user.\n';

describe('create', () => {
  test('makes machines, shows the table of the book, and writes .gitignore first', async () => {
    using on = stage();
    const result = await on.belt('create', '512mb', 'node[1:3]', '--region', 'a,b');
    expect(result).toMatchObject({ exit: 0, stderr: `${SHARED}Creating 3 machines node[1:3] for 0.015 per hour\n` });
    expect(result.stdout.split('\n').map((line) => line.split(/ +/))).toEqual([
      ['NAME', 'IPv4', 'MEMORY', 'REGION', 'IMAGE', 'STATUS'],
      ['node1', '127.9.0.2', '512', 'a', '-', 'active'],
      ['node2', '127.9.0.3', '512', 'b', '-', 'active'],
      ['node3', '127.9.0.4', '512', 'a', '-', 'active'],
      [''],
    ]);
    expect(readFileSync(path.join(on.folder, '.belt/.gitignore'), 'utf8')).toBe('*\n');
  });

  test('leaves alone what is there, and says so', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node[1:2]');
    const again = await on.belt('create', '512mb', 'node[1:3]');
    expect(again).toMatchObject({
      exit: 0,
      stderr: 'node[1:2]: already created, skipping\nCreating machine node3 for 0.005 per hour\n',
    });
    expect(on.cloud.names()).toEqual(['node1', 'node2', 'node3']);
    expect(on.cloud.calls.filter((call) => call.startsWith('create'))).toEqual(['create 2', 'create 1']);
    expect((await on.belt('create', '1gb', 'node[1:2]')).stderr).toBe('node[1:2]: already created as m512, skipping\n');
  });

  test('asks whose machines are meant where all that are here were made by -d', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    const file = path.join(on.folder, '.belt/default/state.json');
    const state = decodeState(readFileSync(file, 'utf8'), file);
    const machines = { node1: { ...state.machines['node1']!, driver: 'docker' } };
    writeFileSync(file, encodeState({ ...state, machines }));
    expect(await on.belt('create', '512mb', 'node[1:2]')).toEqual({
      exit: 2,
      stdout: '',
      stderr:
        "belt: No driver is configured, and the existing machines use docker\nnext: belt -d docker create 512mb 'node[1:2]'\n",
    });
  });

  test('names what failed and keeps what was made: exit 3', async () => {
    using on = stage();
    on.cloud.refused.add('node2');
    const result = await on.belt('create', '512mb', 'node[1:3]');
    expect(result.exit).toBe(3);
    expect(result.stderr.replace(SHARED, '')).toBe(
      "Creating 3 machines node[1:3] for 0.015 per hour\nbelt: 1 of 3 machines were not created:\n  node2: no capacity\nRerun the command to retry the machines that failed.\nnext: belt create 512mb 'node[1:3]'\n",
    );
    expect(on.cloud.names()).toEqual(['node1', 'node3']);
  });

  test('--rollback removes what this run made and nothing else', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    on.cloud.refused.add('node3');
    const result = await on.belt('create', '512mb', 'node[1:3]', '--rollback');
    expect(result.exit).toBe(1);
    expect(on.cloud.names()).toEqual(['node1']);
  });

  test('a reply that was lost is found by the next run, not made twice', async () => {
    using on = stage();
    on.cloud.dieAfter = 2;
    expect((await on.belt('create', '512mb', 'node[1:5]')).exit).toBe(3);
    expect(on.cloud.names()).toEqual(['node1', 'node2', 'node3']);
    on.cloud.dieAfter = Infinity;
    const again = await on.belt('create', '512mb', 'node[1:5]');
    expect(again.exit).toBe(0);
    expect(again.stderr).toContain('Resuming the create from');
    expect(on.cloud.names()).toEqual(['node1', 'node2', 'node3', 'node4', 'node5']);
    expect(new Set([...on.cloud.machines.values()].map((machine) => machine.orderId)).size).toBe(1);
  });

  test('makes no machine twice that a single list lacks', async () => {
    using on = stage();
    on.showAfterMs = 60_000;
    await on.belt('create', '512mb', 'node1');
    const all = [...on.cloud.machines];
    on.cloud.beforeList = async () => on.cloud.machines.clear();
    on.cloud.afterList = async () => all.forEach(([id, machine]) => on.cloud.machines.set(id, machine));
    expect((await on.belt('create', '512mb', 'node1')).stderr).toBe('node1: already created, skipping\n');
    expect(on.cloud.names()).toEqual(['node1']);
  });

  test('keeps what leads to machines of another account, and says where it takes their names', async () => {
    using on = stage();
    on.showAfterMs = 60_000;
    await on.belt('create', '512mb', 'node[1:2]');
    on.cloud.machines.clear();
    expect((await on.belt('create', '512mb', 'node[2:3]')).stderr).toMatch(
      /^belt: warning: Recreating node2, .*another account.*\nCreating 2 machines/,
    );
    const { exit, stderr } = await on.belt('cluster', 'rm', 'default', '--yes');
    expect([exit, stderr]).toEqual([5, expect.stringMatching(/^belt: node1 not found on local.*another account/)]);
  });

  test('makes nothing when the cloud cannot say what is there', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    on.cloud.failingLists = 1;
    expect((await on.belt('create', '512mb', 'node2')).exit).toBe(1);
    expect(on.cloud.names()).toEqual(['node1']);
  });

  test('5,000 are one order, and one list before and after', async () => {
    using on = stage();
    on.cloud.bootsSlowly = true;
    expect((await on.belt('create', '512mb', 'node[1:5000]', '--json')).exit).toBe(0);
    expect(on.cloud.calls).toEqual(['list', 'create 5000', 'list', 'list']);
    expect(JSON.parse(readFileSync(path.join(on.folder, '.belt/default/state.json'), 'utf8')).body).toMatchObject({
      orders: {},
      machines: { node5000: { status: 'active' } },
    });
  });

  test('--dry-run prints the plan and makes nothing', async () => {
    using on = stage();
    const result = await on.belt(
      'create',
      '8192MB',
      'mg[0:4]',
      '--region',
      'a,b,c',
      '--topology',
      '5/3',
      '--dry-run',
      '--json',
    );
    expect(result.exit).toBe(0);
    const plan = JSON.parse(result.stdout) as { create: { region: string; names: string[]; type: string }[] };
    expect(plan.create.map(({ region, names, type }) => [region, names, type])).toEqual([
      ['a', ['mg0', 'mg3'], 'm8192'],
      ['b', ['mg1', 'mg4'], 'm8192'],
      ['c', ['mg2'], 'm8192'],
    ]);
    expect(on.cloud.names()).toEqual([]);
    // No cluster either: its CA and keys would lie in a folder where somebody only asked.
    expect(existsSync(path.join(on.folder, '.belt'))).toBe(false);
  });
});

describe('ls and status', () => {
  test('gives exactly the fields of the contract as JSON', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    const [machine] = JSON.parse((await on.belt('ls', '--json')).stdout) as Record<string, unknown>[];
    expect(Object.keys(machine ?? {})).toEqual([
      'name',
      'driver',
      'id',
      'status',
      'publicIpv4',
      'privateIpv4',
      'network',
      'sshPort',
      'sshUser',
      'memoryMb',
      'region',
      'datacenter',
      'image',
      'size',
      'createdAt',
      'tags',
    ]);
  });

  test('in an empty folder lists nothing, makes nothing', async () => {
    using on = stage();
    expect(await on.belt('ls', '--json')).toEqual({
      exit: 0,
      stdout: '[]\n',
      stderr: `Cluster default not found: ${on.folder}/.belt/default does not exist\n`,
    });
    expect(existsSync(path.join(on.folder, '.belt'))).toBe(false);
  });

  test('shows a cloud that is down as such, its machines as last seen', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    on.cloud.failingLists = 1;
    const result = await on.belt('ls');
    expect(result.exit).toBe(0);
    expect(result.stdout).toContain('unknown');
    expect(result.stderr).toContain('local is unreachable');
  });

  test('counts by status', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node[1:3]');
    await on.belt('stop', 'node2');
    expect((await on.belt('status')).stdout).toBe(
      'STATUS   #NODES   NAMES\nactive        2   node[1,3]\noff           1   node2\n',
    );
    expect((await on.belt('status', '--wait', 'active=2')).exit).toBe(0);
    expect((await on.belt('status', '--wait', 'active=3', '--timeout', '1ms')).exit).toBe(4);
  });
});

describe('rm', () => {
  test('asks, is safe to repeat, and forgets the active machine', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node[1:2]');
    await on.belt('active', 'node1');
    expect((await on.belt('rm', 'node1')).exit).toBe(5);
    expect(await on.belt('rm', '--yes', 'node1')).toMatchObject({ exit: 0, stdout: 'node1: removed\n' });
    expect(await on.belt('rm', '--yes', 'node1')).toMatchObject({ exit: 0, stdout: 'node1: already gone\n' });
    expect((await on.belt('active')).exit).toBe(1);
  });

  test('refuses a bare name that is a file here, where other verbs warn', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    writeFileSync(path.join(on.folder, 'node1'), '');
    expect(await on.belt('rm', '--yes', 'node1')).toMatchObject({ exit: 5, stdout: '' });
    const stopped = await on.belt('stop', 'node1');
    expect(stopped.exit).toBe(0);
    expect(stopped.stderr).toContain('warning');
    expect((await on.belt('rm', '--yes', '--force', 'node1')).exit).toBe(0);
  });

  test('the advice for a name that is also a file gives no other consent', async () => {
    using on = stage();
    for (const name of ['db', 'web05a']) {
      await on.belt('create', '512mb', name);
      writeFileSync(path.join(on.folder, name), '');
    }

    for (const command of [['rm'], ['swarm', 'leave'], ['swarm', 'remove', '--destroy']]) {
      const { exit, stderr } = await on.belt(...command, '--yes', 'web05a');
      expect(exit).toBe(5);
      expect(stderr).toContain("'web0[5]a'");
      expect(stderr).not.toContain('--force');
    }
    expect((await on.belt('rm', '--yes', 'db', 'web0[5]a')).exit).toBe(0);
    expect(on.cloud.machines.size).toBe(0);
  });

  test('a removal whose run died is over when the cloud has the machine no more', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    on.cloud.machines.clear();
    expect((await on.belt('ls')).stderr).toContain('belt doctor');
    expect((await on.belt('doctor')).exit).toBe(1);
    expect((await on.belt('doctor', '--adopt')).exit).toBe(0);
    expect((await on.belt('doctor')).exit).toBe(0);
  });
});

describe('another belt at the same time', () => {
  test('doctor --remove leaves alone what was made since it looked', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    on.cloud.beforeList = () => on.belt('create', '512mb', 'node[2:3]');
    await on.belt('doctor', '--remove', '--yes');
    expect(on.cloud.names()).toEqual(['node1', 'node2', 'node3']);
    expect((await on.belt('doctor')).exit).toBe(0);
  });

  test.each([
    ['kill', 'node1'],
    ['pause', 'node1'],
    ['resize', 'node1', '8192MB'],
    ['rm', '--yes', 'node1'],
  ])('%s asks about the quorum with the cluster locked', async (...words) => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    const locked: boolean[] = [];
    vi.mocked(guardQuorum).mockImplementation(
      async () => void locked.push(existsSync(path.join(on.folder, '.belt/default/lock'))),
    );
    try {
      expect((await on.belt(...words)).exit).toBe(0);
    } finally {
      vi.mocked(guardQuorum).mockReset();
    }
    expect(locked.at(-1)).toBe(true);
  });

  test('cluster rm does not forget machines that were made since it asked', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    on.cloud.afterList = () => on.belt('create', '512mb', 'node2');
    const removed = await on.belt('cluster', 'rm', 'default', '--yes');
    expect(removed).toMatchObject({ exit: 5 });
    expect(removed.stderr).toContain('node2');
    expect((await on.belt('cluster', 'rm', 'default', '--yes')).exit).toBe(0);
    expect(on.cloud.names()).toEqual([]);
  });

  test('cluster rm does not forget a create that died a moment ago: its machines may not be listed yet', async () => {
    using on = stage();
    on.cloud.dieAfter = 2;
    await on.belt('create', '512mb', 'node[1:5]');
    const removed = await on.belt('cluster', 'rm', 'default', '--yes');
    expect(removed).toMatchObject({ exit: 5 });
    expect(removed.stderr).toContain('node[4:5] may still appear. Nothing was removed');
    expect(on.cloud.names()).toEqual(['node1', 'node2', 'node3']);
    on.nowMs += 601_000;
    expect((await on.belt('cluster', 'rm', 'default', '--yes')).exit).toBe(0);
    expect(on.cloud.names()).toEqual([]);
  });

  test('each refusal of cluster rm advises a flag that overrides only that refusal', async () => {
    using on = stage();
    on.cloud.dieAfter = 2;
    await on.belt('create', '512mb', 'node[1:5]');
    const remove = (...flags) => on.belt('cluster', 'rm', 'default', '--yes', ...flags);
    const advises = (flag) => ({ exit: 5, stderr: expect.stringMatching(new RegExp(`billed.*pass ${flag}`)) });
    expect(await remove('--ignore-unreachable')).toMatchObject(advises('--ignore-pending'));

    on.cloud.failingLists = 100;
    expect(await remove('--ignore-pending')).toMatchObject(advises('--ignore-unreachable'));
    expect(await remove('--ignore-pending', '--ignore-unreachable')).toMatchObject({ exit: 0 });
    expect(on.cloud.names()).toEqual(['node1', 'node2', 'node3']);
  });

  test('cluster rm --force names the machines of a cloud that does not answer', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node[1:2]');
    on.cloud.failingLists = 100;
    expect(await on.belt('cluster', 'rm', 'default', '--yes')).toMatchObject({ exit: 5 });
    const { exit, stderr } = await on.belt('cluster', 'rm', 'default', '--yes', '--force');
    expect(exit).toBe(0);
    expect(stderr).toMatch(/Remove them manually: node1 \(.*\), node2 \(.*\)/);
    on.cloud.failingLists = 0;
    expect(on.cloud.names()).toEqual(['node1', 'node2']);
  });

  test('machines that cannot be found are not taken for gone: another account may have them', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node[1:2]');
    const theirs = new Map(on.cloud.machines);
    on.cloud.machines.clear();
    const removed = await on.belt('rm', 'node1', '--yes');
    expect(removed).toMatchObject({ exit: 0, stdout: 'node1: already gone\n' });
    expect(removed.stderr).toMatch(/warning: node1 not found in the cloud.*another account/);
    const refused = await on.belt('cluster', 'rm', 'default', '--yes');
    expect(refused).toMatchObject({
      exit: 5,
      stderr: expect.stringMatching(/^belt: node2 not found.*\nnext: belt doctor$/m),
    });
    for (const [id, machine] of theirs) if (machine.name === 'node2') on.cloud.machines.set(id, machine);
    expect((await on.belt('cluster', 'rm', 'default', '--yes')).exit).toBe(0);
    expect(on.cloud.names()).toEqual([]);
  });

  test('cluster rm --force forgets it', async () => {
    using on = stage();
    on.cloud.dieAfter = 2;
    await on.belt('create', '512mb', 'node[1:5]');
    expect((await on.belt('cluster', 'rm', 'default', '--yes', '--force')).exit).toBe(0);
  });
});

describe('power', () => {
  test('says what was so already, and refuses unknown names before anything is done', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node[1:2]');
    expect((await on.belt('stop', 'node[1:3]')).exit).toBe(1);
    expect(on.cloud.calls.some((call) => call.startsWith('stop'))).toBe(false);
    expect((await on.belt('stop', 'node1')).stdout).toBe('node1: stopped\n');
    expect((await on.belt('stop', 'node[1:2]')).stdout).toBe('node1: is off already\nnode2: stopped\n');
    expect((await on.belt('resize', 'node1', '8192MB')).exit).toBe(0);
    expect(JSON.parse((await on.belt('ls', 'node1', '--json')).stdout)[0].size).toBe('m8192');
  });
});

describe('clusters', () => {
  test('are made, listed, chosen, configured and removed', async () => {
    using on = stage();
    expect((await on.belt('cluster', 'new', '--driver', 'local', 'swarm2k', '--define', 'region=sgp1')).exit).toBe(0);
    expect(await on.belt('cluster', 'new', 'swarm2k')).toMatchObject({
      exit: 0,
      stdout: 'Cluster swarm2k already exists. Switched to it.\n',
    });
    expect((await on.belt('cluster', 'new', 'swarm2k', '--define', 'region=nyc3')).exit).toBe(2);
    expect((await on.belt('cluster', 'new', 'other')).exit).toBe(0);
    expect((await on.belt('use', 'swarm2k')).exit).toBe(0);
    await on.belt('cluster', 'update', 'region=nyc3', 'ssh_user=debian');
    const config = await on.belt('cluster', 'config');
    expect(config.stdout).toMatch(/^region +nyc3 +\.belt\/swarm2k\/config\.yml:2$/m);
    await on.belt('create', '1gb', 'a1');
    expect((await on.belt('cluster', 'ls')).stdout).toBe(
      'CLUSTER     ACTIVE   LEADER   MASTERS   #NODES\nother       -        -        -         0 / 0\nswarm2k *   -        -        -         1 / 1\n',
    );
    expect((await on.belt('cluster', 'rm', 'swarm2k')).exit).toBe(5);
    expect((await on.belt('cluster', 'rm', 'swarm2k', '--yes')).exit).toBe(0);
    expect(on.cloud.names()).toEqual([]);
    expect((await on.belt('cluster', 'rm', 'swarm2k')).stdout).toBe('swarm2k: already gone\n');
  });

  test('are found upward, and kept apart', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node1');
    await on.belt('cluster', 'new', 'two');
    expect(JSON.parse((await on.belt('ls', '--json')).stdout)).toEqual([]);
    expect(JSON.parse((await on.belt('ls', '--json', '--cluster', 'default')).stdout)).toHaveLength(1);
  });

  test('a damaged state is told, left as it is, and the machines are found again', async () => {
    using on = stage();
    await on.belt('create', '512mb', 'node[1:2]');
    const state = path.join(on.folder, '.belt/default/state.json');
    const whole = readFileSync(state, 'utf8');
    writeFileSync(state, whole.slice(0, whole.length / 2));
    const broken = await on.belt('ls');
    expect(broken.exit).toBe(1);
    expect(broken.stderr).toContain('is truncated');
    expect(readFileSync(state, 'utf8')).toHaveLength(Math.floor(whole.length / 2));
    writeFileSync(`${state}.damaged`, '');
    const { rmSync } = await import('node:fs');
    rmSync(state);
    expect((await on.belt('cluster', 'new', 'default')).exit).toBe(0);
    expect((await on.belt('doctor', '--adopt')).exit).toBe(0);
    expect(JSON.parse((await on.belt('ls', '--json')).stdout)).toHaveLength(2);
  });
});

describe('interruption', () => {
  test('ends with 130 and the state saved', async () => {
    using on = stage();
    on.stop.abort(new BeltError('interrupted', 'Interrupted'));
    expect(await on.belt('create', '512mb', 'node1')).toEqual({
      exit: 130,
      stdout: '',
      stderr: `${SHARED}belt: Interrupted. Rerun the command to resume.\nnext: belt create 512mb node1\n`,
    });
  });
});
