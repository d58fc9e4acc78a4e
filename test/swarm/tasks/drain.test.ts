/** Drains nodes on an in-memory Docker: which tasks move, in which order, and what happens if they cannot. */
import { describe, expect, test } from 'vitest';

import type { Pace } from '../../../src/concurrency/clock.ts';
import { isBeltError } from '../../../src/errors.ts';
import { runDrain } from '../../../src/operations/tasks/drain.ts';
import { type DrainSwarm, readDrainPlan } from '../../../src/swarm/tasks/drain.ts';
import { revertAbandonedSurges } from '../../../src/swarm/tasks/surge.ts';
import { DockerServices } from '../../fakes/docker-services.ts';
import { seededRandom } from '../../planning/steps/swarm-cases.ts';
import { leasedWorkspace } from '../../workspace/leased.ts';

interface Fixture {
  readonly docker: DockerServices;
  readonly swarm: DrainSwarm;
  readonly pace: Pace;
  /** The journal entries, such as `drain a done`. */
  readonly journal: string[];
}

/** Adds a fake agent cluster that mirrors Docker immediately. Node IDs equal names. */
function createFixture(docker: DockerServices): Fixture {
  const journal: string[] = [];
  const entries = new Map<string, Record<string, string>>();
  const cluster = async (call: string, params: Record<string, string>): Promise<unknown> => {
    await Promise.resolve();
    if (call === 'cluster.nodes')
      return {
        nodes: [...docker.nodes.values()].map(({ id, availability }) => ({ name: id, dockerId: id, availability })),
      };
    if (call === 'nodes.availability') {
      const node = docker.nodes.get(params['node'] ?? '');
      const changed = node?.availability !== params['availability'];
      if (node !== undefined) node.availability = params['availability'] as 'drain';
      return { changed };
    }
    if (call === 'notes.read') return { text: null, revision: 0 };
    if (call === 'cluster.journal') return { entries: [...entries.values()] };
    const entry = entries.get(params['id'] ?? '') ?? { ...params, intendedAt: new Date(0).toISOString() };
    entries.set(params['id'] ?? '', { ...entry, state: params['state'] ?? 'intended' });
    if (call === 'journal.end' && entry['action'] !== 'surge')
      journal.push(`${entry['action']} ${entry['subject']} ${params['state']}`);
    return { changed: true };
  };
  const pace: Pace = {
    now: () => docker.now,
    sleep: (ms) => Promise.resolve(docker.advance(ms)),
  };
  const engine: DrainSwarm['engine'] = (request) => docker.engine(request);
  const census = () => Promise.resolve({ voters: [], reachable: [] });
  return { docker, swarm: { cluster, engine, census } as unknown as DrainSwarm, pace, journal };
}

async function drain(
  { swarm, pace }: Fixture,
  names: readonly string[],
  timeoutMs = 60_000,
  surge = false,
): Promise<void> {
  const plan = await readDrainPlan(swarm, names, surge);
  await runDrain(
    leasedWorkspace(),
    swarm,
    plan,
    { timeoutMs, surge, signal: new AbortController().signal, pace },
    () => undefined,
  );
}

const four = (): DockerServices => new DockerServices().node('a').node('b').node('c').node('d');

describe('a drain', () => {
  test('completes when the node is empty and its tasks run elsewhere', async () => {
    const fixture = createFixture(four().service('web', 4).service('everywhere', null));
    await drain(fixture, ['a']);
    expect(fixture.docker.on('a')).toEqual([]);
    expect(fixture.docker.running('web')).toBe(4);
    expect(fixture.journal).toEqual(['drain a done']);
  });

  test('of several nodes stops one task of a service at a time, and moves no task twice', async () => {
    const fixture = createFixture(four().service('web', 4));
    await drain(fixture, ['a', 'b', 'c']);
    expect(fixture.docker.minRunning.get('web')).toBe(3);
    expect(fixture.docker.on('d')).toEqual(['web', 'web', 'web', 'web']);
    // The four original tasks, plus one replacement for each drained task.
    expect(fixture.docker.tasks).toHaveLength(7);
    expect(fixture.journal).toEqual(['pause b,c done', 'drain a done', 'drain b done', 'drain c done']);
  });

  test('keeps a service available if all its replicas are on one node', async () => {
    const docker = new DockerServices().node('a').service('web', 4).node('b').node('c');
    const fixture = createFixture(docker);
    const { warnings } = await readDrainPlan(fixture.swarm, ['a']);
    expect(warnings).toEqual([expect.stringMatching(/^web .* docker service rollback cannot undo/)]);
    await drain(fixture, ['a']);
    expect([docker.minRunning.get('web'), docker.services.get('web')?.replicas, docker.on('a')]).toEqual([4, 4, []]);
    expect(fixture.journal).toEqual(['drain a done']);
  });

  test('still drains the node if the extra tasks do not start', async () => {
    const docker = new DockerServices().node('a').service('web', 2).node('b');
    docker.broken.add('web');
    await expect(drain(createFixture(docker), ['a'])).rejects.toMatchObject({ code: 'timeout' });
    expect([docker.nodes.get('a')?.availability, docker.services.get('web')?.replicas]).toEqual(['drain', 2]);
  });

  test('with a surge stops no healthy task when it lowers the replica count', async () => {
    const docker = new DockerServices().node('a').node('b').service('web', 3).node('c').node('d');
    const [lighter] = ['a', 'b'].filter((id) => docker.on(id).length === 1);
    await drain(createFixture(docker), [lighter], 60_000, true);
    docker.advance(10_000);
    expect([docker.minRunning.get('web'), docker.services.get('web')?.replicas]).toEqual([3, 3]);
  });

  test('names a running job in the plan, while it waits, and when it times out', async () => {
    const fixture = createFixture(four());
    const job = { ID: 'j', Spec: { Name: 'batch', Mode: { ReplicatedJob: {} }, TaskTemplate: {} } };
    const running = { ServiceID: 'j', NodeID: 'a', DesiredState: 'complete', Status: { State: 'running' } };
    const responses = { '/services': [job], '/tasks': [running] };
    const swarm = {
      ...fixture.swarm,
      engine: async (request) => responses[request.path] ?? fixture.swarm.engine(request),
    };
    const plan = await readDrainPlan(swarm, ['a']);
    expect(plan.warnings).toEqual([expect.stringMatching(/Job batch is running on a/)]);
    const notes = [];
    const options = { timeoutMs: 3_000, signal: new AbortController().signal, pace: fixture.pace };
    await expect(runDrain(leasedWorkspace(), swarm, plan, options, ({ note }) => notes.push(note))).rejects.toThrow(
      /job batch/,
    );
    expect(notes).toContain('a: waiting for 1 task of job batch to stop');
  });

  test('handles idle nodes in one batch', async () => {
    const fixture = createFixture(four().service('web', 1));
    const [busy = ''] = [...fixture.docker.nodes.keys()].filter((id) => fixture.docker.on(id).length > 0);
    const { waves } = await readDrainPlan(fixture.swarm, ['a', 'b', 'c']);
    expect(waves).toHaveLength(1);
    expect(waves[0]?.names).toContain(busy);
  });

  test('stops at an unschedulable service, reports it, and reactivates the other nodes', async () => {
    const docker = new DockerServices().node('a', { disk: 'ssd' }).node('b').node('c');
    docker.service('db', 1, { constraint: { key: 'disk', value: 'ssd' } }).service('web', 3);
    const fixture = createFixture(docker);
    const { warnings } = await readDrainPlan(fixture.swarm, ['a', 'b']);
    expect(warnings.join('\n')).toContain('0 of 1 tasks of service db fit');
    await expect(drain(fixture, ['a', 'b'])).rejects.toMatchObject({
      code: 'unplaced',
      exit: 4,
      message: expect.stringMatching(
        /^a is drained, but service db has 0\/1 tasks running \(Docker reported: "no suitable node/,
      ) as string,
      next: 'belt swarm activate a',
    });
    expect([...docker.nodes.values()].map(({ availability }) => availability)).toEqual(['drain', 'active', 'active']);
    // A rerun skips the unschedulable service and continues.
    await drain(fixture, ['a', 'b']);
    expect(docker.nodes.get('b')?.availability).toBe('drain');
    expect(fixture.docker.running('web')).toBe(3);
  });

  test('times out with Docker’s error if new tasks fail', async () => {
    const fixture = createFixture(four().service('web', 2));
    fixture.docker.broken.add('web');
    const [busy = ''] = [...fixture.docker.nodes.keys()].filter((id) => fixture.docker.on(id).length > 0);
    await expect(drain(fixture, [busy], 20_000)).rejects.toMatchObject({
      code: 'timeout',
      message: expect.stringContaining(
        'web has 1/2 tasks running (Docker reported: "task: non-zero exit (1)"',
      ) as string,
    });
  });

  test('does not wait for replicas that were already missing, or for a service that is removed meanwhile', async () => {
    const fixture = createFixture(four().service('web', 4).service('gone', 4));
    fixture.docker.scale('web', 6);
    fixture.docker.startMs = 1e9;
    const { sleep } = fixture.pace;
    const pace: Pace = {
      ...fixture.pace,
      sleep: (...args) => (fixture.docker.services.delete('gone'), sleep(...args)),
    };
    await drain({ ...fixture, pace }, ['a']);
    expect(fixture.docker.on('a')).toEqual([]);
  });

  test('waits for no task of a node that is down', async () => {
    const fixture = createFixture(four().service('web', 4));
    const node = fixture.docker.nodes.get('a');
    if (node !== undefined) node.up = false;
    fixture.docker.advance(5_000);
    await drain(fixture, ['a']);
    expect(fixture.docker.running('web')).toBe(4);
  });

  test('of an unknown node changes nothing', async () => {
    const fixture = createFixture(four());
    await expect(drain(fixture, ['a', 'nobody'])).rejects.toMatchObject({ code: 'unknown_machine' });
    expect(fixture.docker.nodes.get('a')?.availability).toBe('active');
  });
});

describe('a drain with --surge', () => {
  const surge = (fixture: Fixture, names: readonly string[], timeoutMs = 60_000): Promise<void> =>
    drain(fixture, names, timeoutMs, true);

  test('keeps every service at its desired replicas, and restores the replica counts', async () => {
    const fixture = createFixture(four().service('web', 4).service('api', 2));
    await surge(fixture, ['a', 'b']);
    expect([fixture.docker.minRunning.get('web'), fixture.docker.minRunning.get('api')]).toEqual([4, 2]);
    expect([fixture.docker.services.get('web')?.replicas, fixture.docker.services.get('api')?.replicas]).toEqual([
      4, 2,
    ]);
    expect([...fixture.docker.on('a'), ...fixture.docker.on('b')]).toEqual([]);
  });

  test.each([
    ['of one task', { labels: {} }, 1, 0],
    ['of one task with the label', { labels: { 'belt.surge': 'allow' } }, 1, 1],
    ['that writes to a volume', { writes: true }, 4, 3],
    ['that is being updated', { updating: true }, 4, 3],
  ])('a service %s', async (_name, options, replicas, minRunning) => {
    const fixture = createFixture(four().service('db', replicas, options));
    const busy = ['a', 'b', 'c', 'd'].find((node) => fixture.docker.on(node).length > 0) ?? '';
    await surge(fixture, [busy]);
    expect(fixture.docker.minRunning.get('db')).toBe(minRunning);
    expect(fixture.docker.services.get('db')?.replicas).toBe(replicas);
  });

  test('changes nothing if the extra tasks do not fit', async () => {
    const fixture = createFixture(four().service('web', 4, { hostPort: 80 }));
    await expect(surge(fixture, ['a'])).rejects.toMatchObject({
      code: 'unplaced',
      message: expect.stringMatching(
        /0 of 1 extra tasks of service web fit \(.*3 nodes: host port tcp\/80 in use/,
      ) as string,
    });
    expect(fixture.docker.running('web')).toBe(4);
    expect(fixture.docker.nodes.get('a')?.availability).toBe('active');
  });

  test('rolls back without stopping old tasks if the new tasks are not healthy in time', async () => {
    const fixture = createFixture(four().service('web', 4).service('api', 4));
    fixture.docker.broken.add('web');
    await expect(surge(fixture, ['a'], 20_000)).rejects.toMatchObject({
      code: 'unplaced',
      exit: 4,
      message: expect.stringContaining(
        'web has 4/5 tasks running (Docker reported: "task: non-zero exit (1)"',
      ) as string,
    });
    expect(fixture.docker.minRunning.get('web')).toBe(4);
    expect([...fixture.docker.services.values()].map(({ replicas }) => replicas)).toEqual([4, 4]);
    expect(fixture.docker.nodes.get('a')?.availability).toBe('active');
  });

  test('keeps a replica count that a user sets meanwhile', async () => {
    const fixture = createFixture(four().service('web', 4));
    const { sleep } = fixture.pace;
    let polls = 0;
    const pace: Pace = {
      ...fixture.pace,
      sleep: (...args) => {
        polls += 1;
        if (polls === 1) fixture.docker.scale('web', 7);
        return sleep(...args);
      },
    };
    await surge({ ...fixture, pace }, ['a']);
    expect(fixture.docker.services.get('web')?.replicas).toBe(7);
  });
});

/** What a user may do to a service at any moment. */
const USER_CHANGES: readonly ((docker: DockerServices, number: number) => void)[] = [
  (docker, number) => docker.scale('web', number),
  (docker) => docker.scale('web', docker.services.get('web')?.previous ?? 3),
  (docker) => void docker.services.delete('web'),
  (docker, number) => docker.scale('api', number),
];

test('keeps the user’s replica counts despite scaling, rollbacks, removals and killed runs', async () => {
  for (let seed = 1; seed <= 300; seed += 1) {
    const pick = seededRandom(seed);
    const fixture = createFixture(
      four()
        .service('web', 2 + pick(4))
        .service('api', 2 + pick(3)),
    );
    const [killAt, userChangeAt] = [1 + pick(12), 1 + pick(12)];
    const expectedReplicas = new Map([...fixture.docker.services].map(([name, { replicas }]) => [name, replicas]));
    let polls = 0;
    let isKilled = false;
    const sleep: Pace['sleep'] = (ms) => {
      polls += 1;
      if (polls === userChangeAt) {
        const before = new Map([...fixture.docker.services].map(([name, { version }]) => [name, version]));
        // Use counts that no surge reaches, because a count equal to the surge's would be mistaken for belt's own.
        USER_CHANGES[pick(USER_CHANGES.length)]?.(fixture.docker, 10 + pick(6));
        for (const [name, { version, replicas }] of fixture.docker.services)
          if (version !== before.get(name)) expectedReplicas.set(name, replicas);
      }
      isKilled = polls === killAt;
      return isKilled ? Promise.reject(new Error('killed')) : Promise.resolve(fixture.docker.advance(ms));
    };
    const names = ['a', 'b'].slice(0, 1 + pick(2));
    // A killed run cannot revert anything.
    const failWhenKilled = (action: DrainSwarm['cluster']): DrainSwarm['cluster'] =>
      ((...args: Parameters<typeof action>) =>
        isKilled ? Promise.reject(new Error('killed')) : action(...args)) as typeof action;
    const killed = {
      ...fixture,
      pace: { ...fixture.pace, sleep },
      swarm: { ...fixture.swarm, cluster: failWhenKilled(fixture.swarm.cluster) },
    };
    await drain(killed, names, 60_000, true).catch(() => undefined);
    isKilled = false;
    await revertAbandonedSurges(fixture.swarm, names, 0);
    await drain(fixture, names, 60_000, true).catch((error: unknown) => {
      if (!isBeltError(error, 'unplaced')) throw error;
    });
    for (const [name, { replicas }] of fixture.docker.services)
      expect([seed, name, replicas]).toEqual([seed, name, expectedReplicas.get(name)]);
  }
});
