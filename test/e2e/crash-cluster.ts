/** Three managers and three spare machines, on which a test kills Docker or an agent at a chosen moment. */
import { afterAll, beforeAll, expect } from 'vitest';

import { restoreAfterFailure } from '../restore-after-failure.ts';
import { Session } from './session.ts';
import { until } from './stage.ts';

export const MINUTES = 60_000;
export const MANAGERS = ['mg0', 'mg1', 'mg2'];
export const SWARM_FOLDER = '/var/lib/docker/swarm';

/** What dies: a process of a machine, by the name systemd knows it under. */
export const DOCKERD = { unit: 'docker.service', what: 'dockerd' } as const;
export const AGENT = { unit: 'belt-agent.service', what: 'the agent' } as const;
type Victim = typeof DOCKERD | typeof AGENT;

/** Shell that ends with 0 when the moment has come. */
export const MOMENT = {
  asked: `[ -e ${SWARM_FOLDER}/docker-state.json ]`,
  certified: `[ -e ${SWARM_FOLDER}/certificates/swarm-node.crt ]`,
  in: `grep -q JoinInProgress.:false ${SWARM_FOLDER}/docker-state.json`,
  now: 'true',
  out: `! [ -e ${SWARM_FOLDER}/docker-state.json ]`,
  manages: `[ -e ${SWARM_FOLDER}/raft ]`,
  worksOnly: '[ "$(docker info --format {{.Swarm.ControlAvailable}})" = false ]',
  agentManages: '[ -e /var/lib/belt/raft ]',
} as const;

/**
 * Call this in a suite. It creates the cluster before the tests, recreates it after a failed one, and removes it at the
 * end. Each test starts with the three managers and `workers` in the swarm.
 */
export function useCrashCluster(name, { workers: initialWorkers = [] } = {}) {
  const session = new Session(name);
  const belt = session.belt.bind(session);

  async function create() {
    await belt(`cluster new --driver docker ${name}`);
    await belt('cluster update image=debian-13-docker');
    await belt("create 1gb 'mg[0:2]' --region a,b,c");
    await belt("create 512mb 'node[1:3]' --region a,b,c");
    await belt("swarm form 3/3 'mg[0:2]'");
    await belt("bootstrap 'node[1:3]'");
    for (const worker of initialWorkers) await belt(`swarm join mg0 ${worker}`);
  }

  beforeAll(create, 10 * MINUTES);
  restoreAfterFailure(async () => {
    await belt(`cluster rm --yes --allow-data-loss ${name}`);
    await create();
  }, 12 * MINUTES);
  afterAll(() => session.close(), 2 * MINUTES);

  /** Lies in wait on a machine; resolves when it waits. What it killed and when is written to /run/killed there. */
  async function lieInWait(machine: string, victim: Victim, moment: string): Promise<void> {
    const script = `touch /run/waits; until ${moment}; do sleep 0.01; done; systemctl kill --signal=KILL --kill-who=main ${victim.unit} && touch /run/killed`;
    await session.on(
      machine,
      [
        `rm -f /run/killed /run/waits; systemctl reset-failed ${DOCKERD.unit} || true`,
        `echo ${Buffer.from(script).toString('base64')} | base64 -d > /run/lie-in-wait; systemd-run --quiet --collect sh /run/lie-in-wait`,
        'until [ -e /run/waits ]; do sleep 0.05; done',
      ].join('\n'),
    );
  }

  /** Both planes name these and nobody else, all well. */
  async function agreed(managers: readonly string[], workers: readonly string[]): Promise<void> {
    await session.shown('mg0', managers.length, managers.length + workers.length, 2 * MINUTES);
    const rows = await until('the agents agree', MINUTES, async () => {
      const found = await session.nodes();
      return found.every(({ status, dockerId }) => status === 'ready' && dockerId !== null) && found;
    });
    const named = (role: string): string[] =>
      rows
        .filter((row) => row.role === role)
        .map(({ name }) => name)
        .sort();
    expect({ managers: named('manager'), workers: named('worker') }).toEqual({
      managers: [...managers],
      workers: [...workers],
    });
    const listed = (
      await session.docker(
        'mg0',
        'node inspect --format \'{{.ID}} {{index .Spec.Labels "belt.datacenter"}}\' $(docker node ls -q)',
      )
    )
      .trim()
      .split('\n')
      .sort();
    expect(listed.map((row) => row.split(' ')[0])).toEqual(rows.map(({ dockerId }) => dockerId).sort());
    for (const row of listed) expect(row).toMatch(/ docker:[abc]$/);
    // What there is to say of four managers may be said.
    expect((await session.tried('swarm status')).stderr).not.toMatch(/engine|Docker|in the swarm/);
  }

  /** Like `agreed`, after a manager has returned. An election can follow the first healthy answer. */
  async function agreedAfterHealing(managers: readonly string[], workers: readonly string[]): Promise<void> {
    await session.stable('mg0', managers.length, managers.length + workers.length);
    await agreed(managers, workers);
  }

  /** Runs the line with somebody in wait; says how the first try ended. The second must end well. */
  async function killedDuring(line: string, machine: string, victim: Victim, moment: string, repair?): Promise<void> {
    await lieInWait(machine, victim, moment);
    const started = Date.now();
    const first = await session.tried(line);
    const took = ((Date.now() - started) / 1000).toFixed(1);
    console.log(
      `${line}; ${victim.what} of ${machine} killed when ${moment}: exit ${first.code} after ${took} s ${first.stderr.trim()}`,
    );
    const killed = await session.tried(
      `exec ${machine} -- timeout 20 sh -c "until [ -e /run/killed ]; do sleep 0.1; done"`,
    );
    if (killed.code !== 0)
      console.log(
        (
          await session.tried(
            `exec ${machine} -- sh -c "systemctl status ${victim.unit}; journalctl -n 60 --no-pager -u ${victim.unit}; ls /var/lib/docker/swarm"`,
          )
        ).stdout,
      );
    expect(killed.code, `${victim.unit} of ${machine} was not there to be killed`).toBe(0);
    await repair?.(first);
    await belt(line);
  }

  return { session, belt, agreed, agreedAfterHealing, killedDuring };
}
