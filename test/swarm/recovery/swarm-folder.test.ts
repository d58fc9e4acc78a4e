/** The scripts that copy and restore an engine's Swarm directory, run with stubs for the machine's commands. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';

import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { pinConstraint } from '../../../src/planning/volumes/pin-label.ts';
import type { SshConnection } from '../../../src/ssh/client.ts';
import { checkFolder } from '../../../src/swarm/recovery/backup-archive.ts';
import { copySwarm, putSwarm, recoverExpiredSwarm } from '../../../src/swarm/recovery/swarm-folder.ts';

const MACHINE = { name: 'mg1', driver: 'docker', sshUser: 'root' } as Machine;
const SIGNAL = AbortSignal.timeout(180_000);
const FROZEN = { cold: false, signal: SIGNAL };
/** Kills the script's shell before `timeout`. Otherwise the shell could continue, and do its watchdog's job. */
const KILL_SCRIPT = 'kill -9 $(ps -o ppid= -p $PPID) $PPID; exec sleep 4 >/dev/null 2>&1';
let root: string;
let daemon: ChildProcess;

/** Creates a stub that precedes the real command on the PATH. */
function stub(name: string, script: string): void {
  writeFileSync(path.join(root, 'bin', name), `#!/bin/sh\n${script}\n`);
  chmodSync(path.join(root, 'bin', name), 0o755);
}

const connection = {
  exec: async (command: string, { stdin }: { stdin?: Buffer }) => {
    const env = { PATH: `${root}/bin:${process.env['PATH']}`, ROOT: root };
    // Some login profiles print output and read stdin.
    const child = spawn('sh', ['-c', `trap 'echo Bye' EXIT; echo 'Welcome!'; read answer; ${command}`], {
      env,
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    let [stdout, stderr] = ['', ''];
    child.stdout.on('data', (part: Buffer) => (stdout += part.toString('latin1')));
    child.stderr.on('data', (part: Buffer) => (stderr += part.toString()));
    child.stdin.end(stdin);
    const [code] = (await once(child, 'close')) as [number | null];
    return { code, signal: null, stdout, stderr };
  },
} as unknown as SshConnection;

const stateOf = (pid: number): string => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.[0] ?? '';

beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'belt-swarm-'));
  for (const folder of ['bin', 'swarm/raft/wal-v3-encrypted', 'swarm/certificates'])
    mkdirSync(path.join(root, folder), { recursive: true });
  writeFileSync(path.join(root, 'swarm/raft/wal-v3-encrypted/0.wal'), 'wal');
  writeFileSync(path.join(root, 'swarm/certificates/swarm-node.key'), 'key');
  daemon = spawn('sleep', ['60']);
  stub('systemctl', `case "$1" in show) echo ${daemon.pid} ;; esac`);
  stub(
    'docker',
    `echo "$*" >>"$ROOT/calls"
case "$*" in
  *NodeID*DockerRootDir*) echo "self $ROOT" ;;
  *DockerRootDir*) echo "$ROOT" ;;
  *ControlAvailable*) [ -f "$ROOT/manages" ] && echo true ;;
  *LocalNodeState*) cat "$ROOT/state" 2>/dev/null || echo inactive ;;
  *NodeID*) echo self ;;
  events*) [ -f "$ROOT/behind" ] || echo 'node update self' ;;
  'swarm init'*) touch "$ROOT/manages" ;;
  'node update self') echo "$*" >>"$ROOT/swarm/raft/wal-v3-encrypted/0.wal" ;;
  'node ls -q --filter'*) echo self; echo old1 ;;
  'node ls'*) echo abcdefghijklmnopqrstuvwxy ;;
esac`,
  );
});
afterEach(() => {
  daemon.kill('SIGKILL');
  rmSync(root, { recursive: true });
});

describe('a copy', () => {
  test('is complete, resumes the engine, and leaves no temporary files', async () => {
    const { folder, frozenMs, locked } = await copySwarm(connection, MACHINE, FROZEN);
    await checkFolder(folder, 'copy');
    expect(frozenMs).toBeLessThan(2_900);
    expect(locked).toBe(false);
    expect(stateOf(daemon.pid ?? 0)).toBe('S');
    expect(readdirSync(root).filter((name) => name.startsWith('swarm.copy.d'))).toEqual([]);
  });

  test('includes the last write, which followers commit only with later ones, and omits empty files', async () => {
    writeFileSync(path.join(root, 'swarm/raft/wal-v3-encrypted/0.tmp'), Buffer.alloc(1000));
    const { folder } = await copySwarm(connection, MACHINE, FROZEN);
    writeFileSync(path.join(root, 'copy.tgz'), folder);
    const list = execFileSync('tar', ['-xvzOf', path.join(root, 'copy.tgz')], { stdio: ['ignore', 'pipe', 'pipe'] });
    expect(String(list)).toMatch(/^keywal(node update self\n){2,}$/);
  });

  test('leaves out the holes of a log, and restores the same bytes', async () => {
    const log = Buffer.alloc(4 << 20);
    for (let at = 0; at < 30; at += 1) log.write('entry', at << 16);
    const file = path.join(root, 'swarm/raft/wal-v3-encrypted/1.wal');
    writeFileSync(file, log);

    const { folder } = await copySwarm(connection, MACHINE, FROZEN);
    await checkFolder(folder, 'copy');
    expect(gunzipSync(folder).length).toBeLessThan(log.length / 10);

    rmSync(path.join(root, 'swarm'), { recursive: true });
    await putSwarm(connection, MACHINE, { folder, address: '10.0.0.2', gone: [] }, SIGNAL);
    expect(readFileSync(file).equals(log)).toBe(true);
  });

  describe('of a preallocated log', () => {
    const segment = () => path.join(root, 'swarm/raft/wal-v3-encrypted/1.wal');
    const restoresTheSameBytes = async () => {
      const { folder } = await copySwarm(connection, MACHINE, FROZEN);
      const log = readFileSync(segment());
      rmSync(path.join(root, 'swarm'), { recursive: true });
      await putSwarm(connection, MACHINE, { folder, address: '10.0.0.2', gone: [] }, SIGNAL);
      return readFileSync(segment()).equals(log);
    };
    beforeEach(() => {
      writeFileSync(segment(), Buffer.alloc(8 << 20).fill('entry', 0, 5_000));
      writeFileSync(path.join(root, 'swarm/raft/wal-v3-encrypted/0.tmp'), Buffer.alloc(8 << 20));
    });

    test('succeeds on a server that is too slow to read the empty space', async () => {
      stub('cp', '[ -z "$(for one; do find "$one" -size +4M; done 2>/dev/null)" ] || exec sleep 10; exec /bin/cp "$@"');
      expect(await restoresTheSameBytes()).toBe(true);
    });

    test('includes entries that were written after the log was measured', async () => {
      stub('cp', `yes entry | head -c 3M 1<>${segment()}; exec /bin/cp "$@"`);
      expect(await restoresTheSameBytes()).toBe(true);
    });

    test('is whole on a server without cmp', async () => {
      stub('cmp', 'exit 127');
      expect(await restoresTheSameBytes()).toBe(true);
    });
  });

  test('is refused on a new manager that does not have the log yet', async () => {
    writeFileSync(path.join(root, 'behind'), '');
    await expect(copySwarm(connection, MACHINE, { cold: false, signal: AbortSignal.timeout(180_000) })).rejects.toThrow(
      'has not caught up',
    );
    expect(readdirSync(root).filter((name) => name.startsWith('swarm.copy.d'))).toEqual([]);
  });

  test('reports that autolock encrypts it', async () => {
    writeFileSync(path.join(root, 'swarm/certificates/swarm-node.key'), 'Proc-Type: 4,ENCRYPTED');
    expect((await copySwarm(connection, MACHINE, FROZEN)).locked).toBe(true);
  });

  test('fails if it takes too long, and resumes the engine', async () => {
    stub('cp', 'exec sleep 10');
    await expect(copySwarm(connection, MACHINE, FROZEN)).rejects.toThrow('can only be paused for 2.5s');
    expect(stateOf(daemon.pid ?? 0)).toBe('S');
  });

  test('leaves no engine frozen if its shell is killed', async () => {
    stub('cp', KILL_SCRIPT);
    await expect(copySwarm(connection, MACHINE, FROZEN)).rejects.toThrow('Failed to copy');
    await expect.poll(() => stateOf(daemon.pid ?? 0), { timeout: 60_000 }).toBe('S');
  });

  test('suggests --cold for a large directory, which stops the engine only during the copy', async () => {
    stub('cp', 'exec sleep 10');
    await expect(copySwarm(connection, MACHINE, FROZEN)).rejects.toMatchObject({ next: 'belt backup create --cold' });
    rmSync(path.join(root, 'bin/cp'));
    stub('systemctl', `[ "$1" = show ] && echo ${daemon.pid} || echo "$*" >>"$ROOT/units"`);
    await checkFolder((await copySwarm(connection, MACHINE, { cold: true, signal: SIGNAL })).folder, 'copy');
    const units = (): string => readFileSync(path.join(root, 'units'), 'utf8');
    expect(units()).toMatch(/^reset-failed docker.service .*\nstop docker.socket docker\nstart docker.socket docker\n/);

    // The engine is started again even if the script is killed while the engine is stopped.
    rmSync(path.join(root, 'units'));
    stub('cp', KILL_SCRIPT);
    await expect(copySwarm(connection, MACHINE, { cold: true, signal: SIGNAL })).rejects.toThrow('Failed to copy');
    await expect.poll(units, { timeout: 60_000 }).toContain('start docker.socket docker');
  });

  test('only pauses an engine that has lost its quorum, despite --cold', async () => {
    renameSync(path.join(root, 'bin/docker'), path.join(root, 'bin/client'));
    stub('docker', '[ "$1" != node ] && client "$@"');
    stub('systemctl', `[ "$1" = show ] && echo ${daemon.pid} || echo "$*" >>"$ROOT/units"`);

    await checkFolder((await copySwarm(connection, MACHINE, { cold: true, signal: SIGNAL })).folder, 'copy');
    expect(existsSync(path.join(root, 'units'))).toBe(false);
  });

  test('is refused if the engine is not a manager', async () => {
    rmSync(path.join(root, 'swarm/raft'), { recursive: true });
    await expect(copySwarm(connection, MACHINE, FROZEN)).rejects.toThrow('Docker is not a Swarm manager');
  });
});

describe('a restore', () => {
  test('installs the directory, removes other managers, rotates the tokens, and is idempotent', async () => {
    const { folder } = await copySwarm(connection, MACHINE, FROZEN);
    rmSync(path.join(root, 'swarm'), { recursive: true });
    const options = { folder, address: '10.0.0.2', gone: ['w1', 'w2'] };
    expect(await putSwarm(connection, MACHINE, options, SIGNAL)).toEqual(['abcdefghijklmnopqrstuvwxy']);
    expect(existsSync(path.join(root, 'swarm/raft/wal-v3-encrypted/0.wal'))).toBe(true);
    const output = readFileSync(path.join(root, 'calls'), 'utf8');
    expect(output.split('\n').filter((line) => !/^info|^events|^node update self|^$/.test(line))).toEqual([
      'swarm init --force-new-cluster --advertise-addr 10.0.0.2',
      'node update --availability drain self',
      'node ls -q --filter role=manager',
      'node rm --force old1',
      'node rm --force w1',
      'node rm --force w2',
      'swarm join-token --rotate -q worker',
      'swarm join-token --rotate -q manager',
      'node ls -q',
    ]);
    writeFileSync(path.join(root, 'calls'), '');
    await putSwarm(connection, MACHINE, options, SIGNAL);
    expect(readFileSync(path.join(root, 'calls'), 'utf8')).not.toContain('init');
  });

  test('stops the running services that are pinned to a doubtful copy', async () => {
    const { folder } = await copySwarm(connection, MACHINE, FROZEN);
    const doubtful = [{ volume: "/srv/bob's $files", node: 'node1' }];
    const placement = JSON.stringify({ Constraints: [pinConstraint(doubtful[0].volume)] });
    writeFileSync(path.join(root, 'placements'), `db ${placement}\nidle ${placement}\nweb {}\n`);
    renameSync(path.join(root, 'bin/docker'), path.join(root, 'bin/client'));
    stub(
      'docker',
      `case "$1 $2" in
  'service ls') printf 'db 0/1 (max 1 per node)\\nidle 0/0\\nweb 1/1\\n' ;;
  'service inspect') shift 4; for id; do grep "^$id " "$ROOT/placements"; done ;;
  'service update') printf '%s\\n' "$@" >>"$ROOT/updates" ;;
  *) client "$@" ;;
esac`,
    );

    await putSwarm(connection, MACHINE, { folder, address: '10.0.0.2', gone: [], doubtful }, SIGNAL);
    expect(readFileSync(path.join(root, 'updates'), 'utf8').trim().split('\n')).toEqual([
      ...'service update --detach --replicas 0 --label-add'.split(' '),
      `belt.stopped=${JSON.stringify({ version: 1, replicas: 1, from: null, awaits: doubtful })}`,
      'db',
    ]);
  });

  test("repeats updates that conflict with the new leader's own", async () => {
    const { folder } = await copySwarm(connection, MACHINE, FROZEN);
    renameSync(path.join(root, 'bin/docker'), path.join(root, 'bin/client'));
    const once = 'mkdir "$ROOT/tried $*" 2>/dev/null && echo "update out of sequence" >&2 && exit 1';
    stub('docker', `client "$@"; case "$*" in 'swarm '* | 'node update'*) ${once} ;; esac; exit 0`);
    await putSwarm(connection, MACHINE, { folder, address: '10.0.0.2', gone: [] }, SIGNAL);
    const output = readFileSync(path.join(root, 'calls'), 'utf8');
    expect([/swarm init/g, /drain/g, /--rotate/g].map((command) => output.match(command)?.length)).toEqual([1, 2, 4]);
  });

  test('assigns the mesh address before the swarm starts, and listens only on it', async () => {
    const { folder } = await copySwarm(connection, MACHINE, FROZEN);
    for (const program of ['ip', 'systemctl']) stub(program, `echo "${program} $*" >>"$ROOT/calls"`);
    const options = { folder, address: '100.64.0.2', subnet: '100.64.0.0/16', gone: [] };
    await putSwarm(connection, MACHINE, options, SIGNAL);
    const output = readFileSync(path.join(root, 'calls'), 'utf8').split('\n');
    expect(output.filter((line) => /^ip (address add|link set)|^systemctl start|^swarm init/.test(line))).toEqual([
      'ip address add 100.64.0.2/16 dev belt0',
      'ip link set dev belt0 up',
      'swarm init --force-new-cluster --advertise-addr 100.64.0.2 --listen-addr 100.64.0.2 --data-path-addr 100.64.0.2',
    ]);
  });

  test('resumes a killed attempt by restarting the engine without the directory', async () => {
    const { folder } = await copySwarm(connection, MACHINE, FROZEN);
    const name = createHash('sha256').update(folder).digest('hex').slice(0, 32);
    writeFileSync(path.join(root, 'swarm/belt-restored'), `begun ${name}\n`);
    writeFileSync(path.join(root, 'state'), 'error');
    stub('systemctl', `[ "$1" != start ] || echo "start $(ls "$ROOT" | grep -c swarm)" >>"$ROOT/calls"`);
    await putSwarm(connection, MACHINE, { folder, address: '10.0.0.2', gone: [] }, SIGNAL);
    const output = readFileSync(path.join(root, 'calls'), 'utf8').split('\n');
    expect(output.filter((line) => /^(start|swarm init)/.test(line))).toEqual([
      'start 0',
      'swarm init --force-new-cluster --advertise-addr 10.0.0.2',
    ]);
    expect(existsSync(path.join(root, 'swarm/raft/wal-v3-encrypted/0.wal'))).toBe(true);
  });

  test('is refused for an engine in another swarm, whose state is kept', async () => {
    writeFileSync(path.join(root, 'state'), 'active');
    const options = { folder: Buffer.from(''), address: '10.0.0.2', gone: [] };
    await expect(putSwarm(connection, MACHINE, options, SIGNAL)).rejects.toThrow('already part of a swarm (active)');
    expect(existsSync(path.join(root, 'swarm/raft'))).toBe(true);
  });
});

describe('an engine whose certificate expired while it was off', () => {
  /** An engine that fails if the directory exists at startup, and accepts a forced init only after a clean start. */
  function stubExpiredEngine(): void {
    const swarm = '[ -d "$ROOT/swarm" ]';
    const starts = `{ ${swarm} && echo error || echo inactive; } >"$ROOT/state"; echo start >>"$ROOT/calls"`;
    stub('systemctl', `[ "$1" != start ] || { ${starts}; }`);
    renameSync(path.join(root, 'bin/docker'), path.join(root, 'bin/client'));
    const printError = `grep -q error "$ROOT/state" && echo 'Swarm certificates have expired.'`;
    const forced = `grep -q inactive "$ROOT/state" && ${swarm} && echo active >"$ROOT/state"`;
    stub(
      'docker',
      `case "$*" in *Swarm.Error*) ${printError} ;; 'swarm init'*) client "$@"; ${forced} ;; *) client "$@" ;; esac`,
    );
    writeFileSync(path.join(root, 'state'), 'error');
    const addresses = { ListenAddr: '0.0.0.0:2377', AdvertiseAddr: '10.0.0.2:2377', DataPathAddr: '' };
    writeFileSync(path.join(root, 'swarm/docker-state.json'), JSON.stringify(addresses));
  }
  const init = 'swarm init --force-new-cluster --advertise-addr 10.0.0.2:2377 --listen-addr 0.0.0.0:2377';
  const output = (): string[] =>
    readFileSync(path.join(root, 'calls'), 'utf8')
      .split('\n')
      .filter((line) => /^(start|swarm)/.test(line));

  test('recovers from its own directory, once', async () => {
    stubExpiredEngine();
    await recoverExpiredSwarm(connection, MACHINE, SIGNAL);
    await recoverExpiredSwarm(connection, MACHINE, SIGNAL);
    expect(output()).toEqual(['start', init]);
    expect(existsSync(path.join(root, 'swarm/raft/wal-v3-encrypted/0.wal'))).toBe(true);
  });

  test("recovers at systemd's start limit", async () => {
    stubExpiredEngine();
    renameSync(path.join(root, 'bin/systemctl'), path.join(root, 'bin/unlimited'));
    stub('systemctl', 'case $1 in reset-failed) : >"$0.reset" ;; start) [ -e "$0.reset" ] && unlimited "$@" ;; esac');

    await recoverExpiredSwarm(connection, MACHINE, SIGNAL);
    expect(output()).toEqual(['start', init]);
  });

  test.each(['mv', 'rm'])('recovers after an attempt that was killed during %s', async (program) => {
    stubExpiredEngine();
    stub(program, 'kill -9 $PPID');
    await expect(recoverExpiredSwarm(connection, MACHINE, SIGNAL)).rejects.toThrow('Failed to recover');
    rmSync(path.join(root, 'bin', program));
    await recoverExpiredSwarm(connection, MACHINE, SIGNAL);
    expect(output().at(-1)).toBe(init);
    expect(readFileSync(path.join(root, 'state'), 'utf8')).toBe('active\n');
    expect(existsSync(path.join(root, 'swarm/raft/wal-v3-encrypted/0.wal'))).toBe(true);
  });
});
