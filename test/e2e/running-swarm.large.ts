/**
 * Changes a running swarm under continuous requests: drains, manager replacement, engine upgrades and downgrades,
 * reboots, recreated machines and a total power loss. BELT_E2E_SIZE sets the size (default 3/3+3). Each test begins
 * and ends with a healthy swarm, so a subset can run alone: `-t 'dead manager|restart'`.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { addUpgradeRepository } from './upgrade-packages.ts';
import { Session } from './session.ts';
import { sh, skipReason, until } from './stage.ts';
import { Client, serveImages, taskNodes as runs, WEB_SERVER } from './web-load.ts';

const MINUTES = 60_000;
const [TOPOLOGY = '', COUNT = ''] = (process.env['BELT_E2E_SIZE'] ?? '3/3+3').split('+');
const [MANAGERS, WORKERS] = [Number(TOPOLOGY.split('/')[0]), Number(COUNT)];
const numberedNames = (prefix: string, first: number, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${prefix}${first + at}`);
const [MG, NODES] = [numberedNames('mg', 0, MANAGERS), numberedNames('node', 1, WORKERS)];
const ALL = `'mg[0:${MANAGERS - 1}],node[1:${WORKERS}]'`;

/** Seconds after which successive runs are killed: two points per node, spread over the duration of its upgrade. */
const KILL_DELAYS = Array.from({ length: 2 * (MANAGERS + WORKERS) - 2 }, (_, at) => 8 + ((at * 7) % 20));

interface Entry {
  readonly action: string;
  readonly subject: string;
  readonly intendedAt: string;
  readonly endedAt: string | null;
}

describe.skipIf(skipReason !== null)(`a running swarm of ${TOPOLOGY}+${COUNT}`, { timeout: 20 * MINUTES }, () => {
  const session = new Session('living');
  const belt = session.belt.bind(session);

  // The clients run on a dedicated node, which is never changed.
  const clients = ['web', 'everywhere'].map((service) => new Client(session, { node: 'eye', service }));
  const whereRuns = (service: string): Promise<string[]> => runs(session, service);
  const swarm = async (): Promise<{ term: number; leader: string }> =>
    JSON.parse((await session.tried('swarm status --json')).stdout) as { term: number; leader: string };
  const namesOf = async (role: string): Promise<string[]> =>
    (await session.nodes()).flatMap((node) => (node.role === role && node.name !== 'eye' ? [node.name] : [])).sort();
  const engines = async (): Promise<string> =>
    (await session.docker('mg0', "node ls --format '{{.Hostname}} {{.EngineVersion}}'")).replaceAll('\n', ', ');
  let isDone = false;
  let serving = Promise.resolve();

  /** Sends kill -9 to the command and the leader's agent after `seconds`. Returns whether it was still running. */
  async function killAfter(command: string, seconds: number): Promise<boolean> {
    const child = session.begin(command);
    const ended = once(child, 'exit');
    await Promise.race([ended, sleep(seconds * 1000)]);
    if (child.exitCode !== null) return false;
    const { leader } = await swarm();
    child.kill('SIGKILL');
    await session.killAgent(leader);
    console.log(`killed after ${seconds} s, with the agent of ${leader}`);
    return true;
  }

  /**
   * Runs a command, prints the client statistics and each node's downtime, and expects no failed request. The command
   * is first started and killed once for each entry of `killDelays`, after that many seconds.
   */
  async function runWithoutDowntime(command: string, killDelays: readonly number[] = []): Promise<void> {
    for (const client of clients) await client.readStats();
    const [before, started] = [await swarm(), Date.now()];
    const leaders = new Set<string>();
    const managers = await namesOf('manager');
    // Poll one manager at a time, because each poll costs this host as much as several requests.
    let polls = 0;
    const watch = setInterval(() => {
      const container = session.container(managers[(polls += 1) % managers.length] ?? '');
      void sh('docker', ['exec', container, 'docker', 'node', 'ls', '--format', '{{.Hostname}} {{.ManagerStatus}}'])
        .then(({ stdout }) => /^(\S+) Leader$/m.exec(stdout)?.[1])
        .then((leader) => leader !== undefined && leaders.add(leader));
    }, 5_000);
    try {
      for (const seconds of killDelays) if (!(await killAfter(command, seconds))) break;
      await belt(command);
    } finally {
      clearInterval(watch);
      const entries = JSON.parse((await session.tried('swarm journal --json -n 1000')).stdout) as Entry[];
      for (const { action, subject, intendedAt, endedAt } of entries)
        if (Date.parse(intendedAt) >= started)
          console.log(
            `  ${intendedAt.slice(11, 19)} ${((Date.parse(endedAt ?? '') - Date.parse(intendedAt)) / 1000).toFixed(1)} s ${action} ${subject}`,
          );
      const after = await swarm();
      console.log(
        `agents' leaders elected: ${after.term - before.term}; Docker's leaders seen: ${[...leaders].join(' ')}; engines: ${await engines()}`,
      );
    }
    expect(await failures()).toEqual([]);
  }

  /** Prints the client statistics since the last call, and returns the failed requests. */
  async function failures(): Promise<string[]> {
    const clientResults = await Promise.all(clients.map((client) => client.readStats()));
    for (const { summary, failed } of clientResults) console.log([summary, ...failed.slice(0, 20)].join('\n  '));
    return clientResults.flatMap(({ failed }) => failed);
  }

  beforeAll(async () => {
    await belt('cluster new --driver docker living');
    await belt(`create 1gb ${ALL} eye --region a,b,c --image debian-12`);
    serving = serveImages(session, () => isDone);
    // Bootstrap all machines in parallel, because installing packages is the slow part.
    await belt(`bootstrap ${ALL} eye`);
    await belt(`swarm form ${TOPOLOGY} ${MG.join(' ')}`);
    await belt(`swarm join mg0 ${NODES.join(' ')} eye`);
    await addUpgradeRepository(session, [...MG, ...NODES]);
    await session.docker('mg0', 'network create -d overlay --attachable web-net');
    const create = 'service create --detach --no-resolve-image --endpoint-mode dnsrr --network web-net';
    const serve = `--constraint node.hostname!=eye ${WEB_SERVER}`;
    await session.docker('mg0', `${create} --name web --replicas 2 ${serve}`);
    await session.docker('mg0', `${create} --name everywhere --mode global ${serve}`);
    await until(
      'both services run',
      3 * MINUTES,
      async () =>
        (await whereRuns('web')).length === 2 && (await whereRuns('everywhere')).length === MANAGERS + WORKERS,
    );
    for (const client of clients) {
      await client.start();
      await until('the client gets a response', MINUTES, async () => (await client.readResults()).includes('ok'));
    }
  }, 20 * MINUTES);
  afterAll(async () => {
    isDone = true;
    await serving.catch(() => undefined);
    await session.close();
  }, 3 * MINUTES);

  test('reports an unschedulable service and exits with 4', async () => {
    const create = 'service create --detach --no-resolve-image --name db --constraint node.hostname==node1';
    await session.docker('mg0', `${create} web:1 sleep 100000`);
    await until('db runs', MINUTES, async () => (await whereRuns('db')).length === 1);
    const output = await session.tried('swarm drain node1');
    console.log(`$ belt swarm drain node1\n${output.stderr}→ ${output.code}`);
    expect(output).toMatchObject({ code: 4 });
    expect(output.stderr).toMatch(
      /node1 is drained, but service db has 0\/1 tasks running \(Docker reported: "no suitable node/,
    );
    await belt('swarm activate node1');
    await session.docker('mg0', 'service rm db');
  });

  test('promotes a worker in the same datacenter when a manager leaves', async () => {
    const [before, nodes] = [await namesOf('manager'), await session.nodes()];
    const leaving = before.find((name) => name !== 'mg0') ?? '';
    await runWithoutDowntime(`swarm remove --yes ${leaving} --promote auto`);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS);
    const [next = ''] = (await namesOf('manager')).filter((name) => !before.includes(name));
    const placeOf = (name: string): unknown => nodes.find((node) => node.name === name)?.datacenter;
    expect(placeOf(next)).toBe(placeOf(leaving));
    await belt(`swarm join mg0 ${leaving}`);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS + 1);
  });

  test('replaces a dead manager without exceeding the manager count', async () => {
    const dead = (await namesOf('manager')).find((name) => name !== 'mg0') ?? '';
    await belt(`kill ${dead}`);
    await until('the manager is reported as unreachable', MINUTES, async () =>
      new RegExp(`^${dead} +unreachable`, 'm').test((await session.tried('swarm status')).stdout),
    );
    const peaks: number[] = [];
    const watch = setInterval(() => {
      const rows = sh('docker', [
        'exec',
        session.container('mg0'),
        'docker',
        'node',
        'ls',
        '--format',
        '{{.ManagerStatus}}',
      ]);
      void rows.then(({ stdout }) => peaks.push(stdout.split('\n').filter((row) => row.trim() !== '').length));
    }, 1_000);
    // A concurrent Docker command must not block.
    const versionCheck = sleep(3_000).then(() => session.docker('mg0', 'version'));
    await belt(`swarm replace --yes ${dead}`).finally(() => clearInterval(watch));
    await versionCheck;
    expect(Math.max(...peaks)).toBe(MANAGERS);
    expect((await session.dockerNodes('mg0')).filter((row) => / (Leader|Reachable)$/.test(row))).toHaveLength(MANAGERS);
    await belt(`start ${dead}`);
    await until('doctor reports the lost node', 2 * MINUTES, async () =>
      new RegExp(`lost node +${dead}`).test((await session.tried('doctor')).stdout),
    );
    await belt(`swarm leave --yes --force ${dead}`);
    await belt(`swarm join mg0 ${dead}`);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS + 1);
  });

  test('recovers unattended from a total power loss with autolock enabled', async () => {
    await session.docker('mg0', 'swarm update --autolock=true');
    await belt('swarm unlock-key --keep');
    await belt(`kill --yes --force ${ALL}`);
    await belt(`start ${ALL}`);
    await session.stable('mg0', MANAGERS, MANAGERS + WORKERS + 1, 5 * MINUTES);
    expect((await session.tried('swarm status')).stderr).not.toMatch(/locked/);
    // For a while, Docker's DNS still returns tasks that died with their machines.
    await until('no request fails any more', 3 * MINUTES, async () => {
      await sleep(10_000);
      return (await failures()).length === 0;
    });
  });

  test('upgrades OS packages, and restarts a machine that requires it', async () => {
    await session.on('node2', 'touch /run/reboot-required');
    await runWithoutDowntime('swarm upgrade --os --surge mg2 node2');
    for (const name of ['mg2', 'node2'])
      expect(await session.on(name, "dpkg-query -W -f='${Version}' belt-sample; ls /run/reboot-required || :")).toMatch(
        /^2\s*$/,
      );
  });

  test('restarts all machines even if the command and the leader are killed', async () => {
    await runWithoutDowntime(`swarm upgrade --reboot --surge --parallel 2 ${ALL}`, [7, 12, 17, 22, 27, 32]);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS + 1);
  });

  test('rejects an unavailable engine version and lists the available ones', async () => {
    const output = await session.tried(`swarm upgrade --engine 27 ${ALL}`);
    expect(output).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/docker.io 27 not found .*available: 26\.1\S+, 20\.10/),
    });
  });

  test('all engines become newer even if the command and the leader are killed', async () => {
    await belt(`swarm upgrade --engine 26.1 --dry-run ${ALL}`);
    await runWithoutDowntime(`swarm upgrade --engine 26.1 --surge --parallel ${WORKERS} ${ALL}`, KILL_DELAYS);
    expect((await engines()).match(/ 26\.1/g)).toHaveLength(MANAGERS + WORKERS);
    expect(await belt(`swarm upgrade --engine 26.1 ${ALL}`)).toMatch(/^Nothing to do\n/);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS + 1);
  });

  test('downgrades the engines of a worker and a manager', async () => {
    await runWithoutDowntime('swarm upgrade --engine 20.10 --surge node1 mg1');
    expect((await engines()).match(/(node1|mg1) 20\.10/g)).toHaveLength(2);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS + 1);
  });

  test('replaces Debian’s engine packages with Docker CE, and keeps the images', async () => {
    const images = (name: string): Promise<string> => session.on(name, 'docker images -q web:1');
    const before = await images('node1');
    await belt('cluster update engine=docker-ce');
    const plan = await belt('swarm upgrade --engine 26.1 --dry-run node1 mg1');
    expect(plan).toMatch(/replace .*docker\.io.* with docker-ce 26\.1/);
    await runWithoutDowntime('swarm upgrade --engine 26.1 --surge node1 mg1').finally(() =>
      belt('cluster update engine=docker'),
    );
    for (const name of ['node1', 'mg1'])
      expect(await session.on(name, "dpkg-query -W -f='${Status}' docker-ce")).toMatch(/^install ok installed$/m);
    expect(await images('node1')).toBe(before);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS + 1);
  });

  test.each(['worker', 'manager'])('recreates each %s from another image', async (role) => {
    const addresses = async (): Promise<string> =>
      session.docker('mg0', `node inspect -f '{{.Description.Hostname}} {{.Status.Addr}}' ${MG.join(' ')}`);
    const [before, names] = [await addresses(), await namesOf(role)];
    await runWithoutDowntime(`swarm upgrade --image debian-13 --yes --surge --parallel ${WORKERS} ${names.join(' ')}`);
    expect(await addresses()).toBe(before);
    for (const name of names) expect(await session.on(name, 'cat /etc/debian_version')).toMatch(/^13/);
    await session.shown('mg0', MANAGERS, MANAGERS + WORKERS + 1);
  });
});
