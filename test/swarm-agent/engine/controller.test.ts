import { randomBytes } from 'node:crypto';

import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import type { RaftGroup } from '../../../src/swarm-agent/member/group.ts';
import { nodeRows } from '../../../src/swarm-agent/control/view.ts';
import { EngineController } from '../../../src/swarm-agent/engine/controller.ts';
import { EngineFollower } from '../../../src/swarm-agent/engine/follower.ts';
import { refreshNodes } from '../../../src/swarm-agent/engine/overlay-mtu.ts';
import {
  AGREED_SETTING,
  LOCKED_BY,
  changeRole,
  removeNode,
  leaveBehind,
} from '../../../src/swarm-agent/store/engine-settings.ts';
import type { RaftStatus } from '../../../src/swarm-agent/raft/types.ts';
import { type Change, command } from '../../../src/swarm-agent/store/commands.ts';
import { createSealer } from '../../../src/swarm-agent/store/sealer.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';
import { ManualClock } from '../../clock.ts';
import { EngineWorld, type FakeEngine } from '../../fakes/engine-swarm.ts';

const PLACE = { 'belt.driver': 'docker', 'belt.datacenter': 'docker:x', 'belt.region': 'x', 'belt.size': '1gb' };
const idOf = (name: string): string =>
  name
    .padEnd(32, '0')
    .replace(/[^0-9a-f]/g, (c) => c.charCodeAt(0).toString(16))
    .slice(0, 32);

/** A cluster plane without Raft under it: writes are applied at once. */
class Cluster {
  readonly time = new ManualClock(Date.now());
  readonly world = new EngineWorld();
  readonly state = new ReplicatedState();
  readonly engines = new Map<string, FakeEngine>();
  readonly followers = new Map<string, EngineFollower>();
  readonly saved: string[] = [];
  /** Whether each node last heard that the swarm is healthy. */
  readonly healthy: Record<string, boolean> = {};
  readonly logs: string[] = [];
  readonly #sealer = createSealer(randomBytes(32));
  epoch = 0;
  desk!: EngineController;
  leader = '';
  #index = 0;

  constructor() {
    this.write({ type: 'cluster.init', clusterId: 'c', name: 'c' });
  }

  write(change: Change): void {
    this.#index += 1;
    const result = this.state.apply(this.#index, command(randomBytes(16).toString('hex'), this.time.now(), change));
    if (!result.ok) throw new Error(result.message);
  }

  add(name: string, role: 'manager' | 'worker', { follow = true } = {}): FakeEngine {
    const engine = this.world.engine(name);
    this.engines.set(name, engine);
    this.write({
      type: 'node.add',
      node: {
        id: idOf(name),
        name,
        role,
        address: `${name}:2378`,
        publicIpv4: null,
        privateIpv4: null,
        network: null,
        driver: 'docker',
        datacenter: 'docker:x',
        region: 'x',
        size: '1gb',
        engine: 'docker',
        dockerId: null,
        agentVersion: '1',
        certificate: null,
      },
    });
    if (follow) this.follow(name);
    return engine;
  }

  follow(name: string): void {
    this.followers.set(
      name,
      new EngineFollower({
        engine: this.engines.get(name)!,
        advertise: () => name,
        clock: this.time,
        log: (line) => this.logs.push(`${name} ${line}`),
        self: () => ({ cluster: 'c', node: idOf(name) }),
        onHealth: async ({ isHealthy }) => {
          this.healthy[name] = isHealthy;
        },
        report: async (report) => this.desk.report(idOf(name), report, { from: name }),
      }),
    );
  }

  /** `name` leads from now on, with a desk that remembers nothing. */
  lead(name: string): void {
    this.leader = name;
    const cluster = this;
    const group = {
      id: idOf(name),
      state: this.state,
      get epoch() {
        return cluster.epoch;
      },
      write: (_id: string, change: Change) => {
        this.write(change);
        return Promise.resolve(this.#index);
      },
      status: () => ({
        membership: {
          members: [...this.state.tables.nodes.values()]
            .filter((node) => node.role === 'manager')
            .map(({ id }) => ({ id, voter: true })),
        },
      }),
      transfer: (target: string) => {
        this.lead(this.state.node(target)?.name ?? '');
        return Promise.resolve();
      },
    } as unknown as RaftGroup;
    this.desk = new EngineController({
      group,
      engine: this.engines.get(name)!,
      advertise: () => name,
      mayJoin: () => true,
      sealer: () => this.#sealer,
      ready: () => (id) => [...this.engines.values()].some((engine) => idOf(engine.name) === id && engine.running),
      clock: this.time,
      log: (line) => this.logs.push(line),
      sealed: () => Promise.resolve(this.engines.get(name)?.swarm?.autolock === true),
      saveSwarm: () => {
        this.saved.push(name);
        return Promise.resolve();
      },
    });
  }

  /** Lets time pass with the leader looking every half second. */
  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 500) {
      await this.time.pass(500);
      await this.desk.work(new AbortController().signal);
    }
  }

  /** hostname → role, reachability, availability as Docker's list shows it. */
  shown(): Record<string, string> {
    const list = [...this.engines.values()].flatMap((engine) => engine.seen() ?? []);
    return Object.fromEntries(
      list.map((node) => [
        node.hostname,
        `${node.role}/${node.reachability === null ? '-' : 'member'}/${node.availability}`,
      ]),
    );
  }

  async stop(): Promise<void> {
    for (const follower of this.followers.values()) await follower.stop();
  }
}

let cluster: Cluster;
beforeEach(() => {
  cluster = new Cluster();
});
afterEach(() => cluster.stop());

function formed(): void {
  for (const name of ['m0', 'm1', 'm2']) cluster.add(name, 'manager');
  for (const name of ['w0', 'w1']) cluster.add(name, 'worker');
  cluster.lead('m0');
}

const FORMED = {
  m0: 'manager/member/active',
  m1: 'manager/member/active',
  m2: 'manager/member/active',
  w0: 'worker/-/active',
  w1: 'worker/-/active',
};

test('nodes hear that the swarm is healthy only while every manager is', async () => {
  formed();
  await cluster.run(40_000);
  expect(cluster.healthy).toEqual({ m0: true, m1: true, m2: true, w0: true, w1: true });

  cluster.engines.get('w1').running = false;
  await cluster.run(30_000);
  expect(cluster.healthy).toMatchObject({ m0: true, w0: true, w1: false });

  cluster.engines.get('m2').running = false;
  await cluster.run(30_000);
  expect(Object.values(cluster.healthy)).not.toContain(true);
});

test("keeps the only manager's recorded ID when its engine founds another swarm", async () => {
  const m0 = cluster.add('m0', 'manager');
  cluster.lead('m0');
  await cluster.run(120_000);
  const recordedIds = () => [...cluster.state.tables.nodes.values()].map(({ dockerId }) => dockerId);
  const { dockerId } = m0;
  expect(recordedIds()).toEqual([dockerId]);

  await m0.leave();
  await m0.init({ advertise: 'm0', availability: 'active', forceNew: false });
  await cluster.run(120_000);
  expect(recordedIds()).toEqual([dockerId]);
});

test('only an engine that awaits its promotion gets the reachable managers', async () => {
  formed();
  await cluster.run(20_000);
  cluster.engines.get('m2').running = false;
  cluster.world.slowness = 60;
  cluster.write({ type: 'node.role', node: idOf('w0'), role: 'manager' });
  await cluster.run(20_000);
  const relayed = () => ['m1', 'w0', 'w1'].map((name) => cluster.engines.get(name).promotedThrough);
  expect(relayed()).toEqual([[], ['m0', 'm1'], []]);
  await cluster.run(20_000);
  expect(relayed()).toEqual([[], [], []]);
});

test('each node changes after the ingress network is replaced, and ends with its own labels', async () => {
  formed();
  await cluster.run(20_000);
  const [leader, unmanaged] = [cluster.engines.get('m0'), cluster.world.engine('x')];
  const { worker: token } = await leader.tokens();
  await unmanaged.join({ advertise: 'x', token, managers: ['m0'], availability: 'active' });
  const refreshed = refreshNodes({ group: cluster, engine: leader, clock: cluster.time }, new AbortController().signal);
  await cluster.time.pass(1_000);
  await refreshed;
  expect(unmanaged.seen().labels).toEqual({});
  for (const engine of cluster.engines.values()) expect(engine.seen().labels).toHaveProperty(['belt.refresh']);
  await cluster.run(2_000);
  for (const engine of cluster.engines.values()) expect(engine.seen().labels).toEqual(PLACE);
  for (const node of cluster.state.tables.nodes.values()) expect(node.labels).toEqual({});
});

const warningsOf = ({ desk }) => desk.warnings().map(({ message }) => message);

describe('forming', () => {
  test('the agents’ roles become Docker’s, labelled before they take work, one manager at a time', async () => {
    formed();
    await cluster.run(20_000);
    expect(cluster.shown()).toEqual(FORMED);
    expect(cluster.world.roleChanges).toEqual(['m1 manager', 'm2 manager']);
    for (const engine of cluster.engines.values()) expect(engine.seen()?.labels).toEqual(PLACE);
    expect(cluster.state.tables.swarm?.workerToken).not.toContain('worker-');
    expect(warningsOf(cluster)).toEqual([]);
    expect(await cluster.desk.work(new AbortController().signal)).toBe(false);
  });

  test('a leader that dies between forming the swarm and writing it down does not lead to a second swarm', async () => {
    formed();
    await cluster.time.pass(100);
    await cluster.desk.work(new AbortController().signal);
    const founder = cluster.engines.get('m0')!;
    while (founder.swarm === null) await cluster.time.pass(100);
    expect(cluster.state.tables.swarm).toBeNull();
    cluster.lead('m1');
    // The next leader hears of its own engine first.
    await cluster.desk.report(
      idOf('m1'),
      {
        version: '20.10',
        swarm: 'inactive',
        dockerId: null,
        isManager: false,
        tokens: null,
        proof: null,
      },
      { from: null },
    );
    await cluster.desk.work(new AbortController().signal);
    await cluster.run(20_000);
    expect(new Set([...cluster.engines.values()].map((engine) => engine.swarm?.id)).size).toBe(1);
    expect(cluster.shown()).toEqual(FORMED);
    expect(cluster.leader).toBe('m0');
  });

  test.each([
    [true, 'leaves and joins'],
    [false, 'is left where it is: it may be somebody’s'],
  ])('an engine in another swarm, left behind there: %s; it %s', async (left) => {
    const other = cluster.world.engine('other');
    await other.init({ advertise: 'other', availability: 'active', forceNew: false });
    formed();
    const w0 = cluster.engines.get('w0')!;
    await w0.join({
      managers: ['other'],
      token: (await other.tokens()).worker,
      advertise: 'w0',
      availability: 'active',
    });
    other.running = false;
    if (left) cluster.write(leaveBehind(w0.dockerId!));
    await cluster.run(20_000);
    expect(w0.swarm === other.swarm).toBe(!left);
    if (left) expect(cluster.shown()).toEqual(FORMED);
    else expect(cluster.followers.get('w0')!.stands).toContain('Swarm managers do not list the node');
  });

  test('an engine that dies over its join is not where it belongs until it has come back and joined', async () => {
    formed();
    const w0 = cluster.engines.get('w0')!;
    w0.running = false;
    await cluster.run(20_000);
    expect(cluster.followers.get('w0')!.settled).toBe(false);
    expect(cluster.followers.get('w0')!.problem()).toContain('is not responding');
    w0.running = true;
    await cluster.run(2_000);
    expect(cluster.followers.get('w0')!.settled).toBe(true);
    expect(w0.swarm).not.toBeNull();
  });

  test('a founder whose engine is gone is replaced', async () => {
    formed();
    cluster.engines.get('m0')!.running = false;
    await cluster.run(20_000);
    expect(cluster.engines.get('m1')!.swarm).not.toBeNull();
  });

  test('a swarm made by hand is adopted: its tokens, its managers', async () => {
    for (const name of ['m0', 'w0', 'w1']) cluster.add(name, name === 'm0' ? 'manager' : 'worker', { follow: false });
    cluster.lead('m0');
    const first = cluster.engines.get('m0')!;
    const { manager } = await first.init({ advertise: 'm0', availability: 'active', forceNew: false });
    await cluster.engines
      .get('w0')!
      .join({ managers: ['m0'], token: manager, advertise: 'w0', availability: 'active' });
    for (const name of ['m0', 'w0', 'w1']) cluster.follow(name);
    await cluster.run(20_000);
    expect(cluster.shown()).toEqual({
      m0: 'manager/member/active',
      w0: 'manager/member/active',
      w1: 'worker/-/active',
    });
    expect(cluster.state.node('w0')?.role).toBe('manager');
    expect(cluster.world.roleChanges).toEqual([]);
  });

  test('beside a locked engine no second swarm is formed: it may be the manager of the first', async () => {
    formed();
    const m1 = cluster.engines.get('m1')!;
    await m1.init({ advertise: 'm1', availability: 'active', forceNew: false });
    m1.locked = true;
    await cluster.run(20_000);
    expect([...cluster.engines.values()].filter(({ swarm }) => swarm !== null)).toEqual([m1]);
    expect(warningsOf(cluster)).toEqual([expect.stringContaining('belt --host m1 docker swarm unlock')]);
    m1.locked = false;
    await cluster.run(20_000);
    expect(new Set([...cluster.engines.values()].map((engine) => engine.swarm?.id))).toEqual(new Set([m1.swarm!.id]));
  });

  test('an engine in somebody else’s swarm stays there and is not taken for ours', async () => {
    formed();
    await cluster.engines.get('w1')!.init({ advertise: 'w1', availability: 'active', forceNew: false });
    await cluster.run(20_000);
    expect(cluster.state.node('w1')?.dockerId).toBeNull();
    expect(cluster.shown()).toMatchObject({ w0: 'worker/-/active' });
  });
});

describe('afterwards', () => {
  beforeEach(async () => {
    formed();
    await cluster.run(20_000);
  });

  test('labels and availability go both ways', async () => {
    cluster.write({ type: 'node.label', node: idOf('w0'), set: { disk: 'ssd' }, remove: [] });
    const w1 = cluster.engines.get('w1')!;
    await cluster.engines.get('m0')!.updateNode(w1.dockerId!, { availability: 'drain' });
    await cluster.run(5_000);
    expect(cluster.engines.get('w0')!.seen()?.labels).toEqual({ ...PLACE, disk: 'ssd' });
    expect(cluster.state.node('w1')?.availability).toBe('drain');
  });

  test('whose certificate ran out while it was off joins anew, and of all managers the one that wrote last goes on', async () => {
    const w0 = cluster.engines.get('w0')!;
    [w0.expired, cluster.engines.get('m2')!.expired] = [0, 5];
    await cluster.run(30_000);
    expect(cluster.shown()).toEqual(FORMED);
    expect(warningsOf(cluster)).toEqual([]);
    for (const [at, engine] of [...cluster.engines.values()].entries()) engine.expired = [5, 9, 7, 0, 0][at] ?? null;
    await cluster.run(20_000);
    expect(warningsOf(cluster)).toEqual([
      expect.stringMatching(/certificates expired.*belt swarm rebuild --from m1 --force$/),
    ]);
    // As `belt swarm rebuild` does.
    const m1 = cluster.engines.get('m1')!;
    m1.expired = null;
    await m1.init({ advertise: 'm1', availability: 'active', forceNew: true });
    cluster.epoch += 1;
    cluster.lead('m1');
    await cluster.run(60_000);
    expect(cluster.shown()).toEqual(FORMED);
    expect([warningsOf(cluster), m1.swarm?.nodes.size]).toEqual([[], 5]);
  });

  test('a join token that a user has rotated is given to the engine that joins next', async () => {
    for (const engine of cluster.engines.values()) {
      const tokens = engine.tokens.bind(engine);
      engine.tokens = async () => ({ ...(await tokens()), worker: 'rotated' });
    }
    await cluster.run(20_000);
    const asked: string[] = [];
    cluster.add('w2', 'worker').join = async ({ token }) => void asked.push(token);
    await cluster.run(2_000);
    expect(asked[0]).toBe('rotated');
  });

  test('each change of the unlock key is recorded without the key', async () => {
    const { swarm } = cluster.engines.get('m0')!;
    const seen = new Set([cluster.state.tables.settings.get(LOCKED_BY)?.value]);
    swarm!.autolock = true;
    for (const key of ['first', 'second']) {
      swarm!.unlockKey = key;
      await cluster.run(40_000);
      seen.add(cluster.state.tables.settings.get(LOCKED_BY)?.value);
    }
    expect(seen.size).toBe(3);
    expect(JSON.stringify([...cluster.state.tables.settings.values()])).not.toContain('second');
  });

  test('a manager steps down in Docker first, and only where the quorum is kept', async () => {
    await Promise.all([
      cluster.desk.stepDown(idOf('m2'), { force: false, signal: new AbortController().signal }),
      cluster.time.pass(10_000),
    ]);
    expect(cluster.engines.get('m2')!.seen()).toMatchObject({ role: 'worker', reachability: null });
    cluster.engines.get('m1')!.running = false;
    // Two members, one gone: no quorum at all, and Docker answers nothing.
    await expect(
      cluster.desk.stepDown(idOf('m1'), { force: false, signal: new AbortController().signal }),
    ).rejects.toMatchObject({ code: 'engine' });
    await cluster.desk.stepDown(idOf('m1'), { force: true, signal: new AbortController().signal });
  });

  function becoming() {
    const managers = [...cluster.state.tables.nodes.values()].filter(({ role }) => role === 'manager');
    const raft = {
      role: 'leader',
      leader: idOf('m0'),
      peers: [],
      membership: { members: managers.map(({ id }) => ({ id, address: '', voter: true })) },
    } as unknown as RaftStatus;
    return nodeRows({
      self: idOf('m0'),
      state: cluster.state,
      raft,
      epoch: 0,
      disk: { logBytes: 0, snapshotAgeMs: 0 },
      alive: () => 'ready',
      silentMs: () => 0,
    }).find(({ name }) => name === 'w0')?.becoming;
  }

  test('a node is on its way to its role until Docker has come to it too', async () => {
    cluster.world.slowness = 5;
    cluster.write({ type: 'node.role', node: idOf('w0'), role: 'manager' });
    await cluster.run(1_000);
    expect([becoming(), cluster.shown()['w0']]).toEqual(['manager', 'manager/-/active']);
    await cluster.run(10_000);
    expect([becoming(), cluster.shown()['w0']]).toEqual([null, 'manager/member/active']);
  });

  test('a worker that is promoted, and demoted while Docker is still at it, is a worker on both sides', async () => {
    cluster.world.slowness = 5;
    cluster.write({ type: 'node.role', node: idOf('w0'), role: 'manager' });
    while (!cluster.world.roleChanges.includes('w0 manager')) await cluster.run(500);
    // The reconciler looks again between Docker's demotion and belt's own.
    const demote = cluster.desk
      .stepDown(idOf('w0'), { force: false, signal: new AbortController().signal })
      .then(() => cluster.write({ type: 'node.role', node: idOf('w0'), role: 'worker' }));
    await cluster.time.pass(0);
    await cluster.desk.work(new AbortController().signal);
    await Promise.all([demote, cluster.run(3_000)]);
    expect(cluster.world.roleChanges.slice(-2)).toEqual(['w0 manager', 'w0 worker']);
    await cluster.run(20_000);
    expect([cluster.state.node('w0')?.role, cluster.shown(), warningsOf(cluster)]).toEqual(['worker', FORMED, []]);
    // It may become one again at once.
    cluster.world.slowness = 0;
    cluster.write({ type: 'node.role', node: idOf('w0'), role: 'manager' });
    await cluster.run(3_000);
    expect(cluster.shown()).toEqual({ ...FORMED, w0: 'manager/member/active' });
  });

  test("a leader whose engine has another manager's ID leaves that demotion to a third manager", async () => {
    cluster.engines.get('m0').info = () => cluster.engines.get('m1').info();
    await expect(
      cluster.desk.stepDown(idOf('m1'), { force: false, signal: new AbortController().signal }),
    ).rejects.toMatchObject({ code: 'no_quorum' });
    expect(cluster.leader).toBe('m2');
  });

  describe('a leader whose engine has no Docker leader', () => {
    async function cutOff(...names) {
      for (const engine of names.map((name) => cluster.engines.get(name))) {
        const info = { ...(await engine.info()), swarmId: null };
        engine.info = async () => info;
        engine.nodes = () => Promise.reject(new Error('The swarm does not have a leader'));
        engine.tokens = engine.nodes;
      }
    }

    test('transfers leadership, so that a node can join', async () => {
      await cutOff('m0');
      cluster.add('w2', 'worker');
      await cluster.run(60_000);
      expect(cluster.leader).not.toBe('m0');
      expect(cluster.shown().w2).toBe('worker/-/active');
    });

    test('skips a manager whose engine has taken its ID', async () => {
      const info = await cluster.engines.get('m0').info();
      cluster.engines.get('m1').info = async () => info;
      await cutOff('m0');
      await cluster.run(60_000);
      expect(cluster.leader).toBe('m2');
    });

    test('stays and suggests a rebuild if the others notice the lost quorum later', async () => {
      await cutOff('m0');
      await cluster.run(20_000);
      await cutOff('m1', 'm2');
      await cluster.run(60_000);
      expect(cluster.leader).toBe('m0');
      expect(warningsOf(cluster).join()).toContain('belt swarm rebuild');
    });
  });

  describe('a worker that dies during its promotion', () => {
    beforeEach(async () => {
      cluster.world.slowness = 5;
      cluster.write({ type: 'node.role', node: idOf('w0'), role: 'manager' });
      while (!cluster.world.roleChanges.includes('w0 manager')) await cluster.run(500);
      cluster.engines.get('w0').running = false;
      await cluster.desk.stepDown(idOf('w0'), { force: false, signal: new AbortController().signal });
      cluster.write({ type: 'all', changes: changeRole(cluster.state, cluster.state.node('w0'), 'worker') });
      await cluster.run(20_000);
    });

    test.each([0, 50])('is demoted, and returns as a worker (slowness %i)', async (slowness) => {
      expect(becoming()).toBeNull();
      cluster.world.slowness = slowness;
      cluster.engines.get('w0').running = true;
      await cluster.run(90_000);
      expect([cluster.state.node('w0').role, cluster.shown(), warningsOf(cluster)]).toEqual(['worker', FORMED, []]);
    });

    test('is removed from Docker too', async () => {
      await cluster.followers.get('w0').stop();
      cluster.write(removeNode(cluster.state, cluster.state.node('w0')));
      await cluster.run(20_000);
      expect((await cluster.engines.get('m0').nodes()).map(({ hostname }) => hostname)).not.toContain('w0');
    });
  });

  test('a manager that is demoted and promoted again before the next look is one on both sides', async () => {
    const become = (role: 'manager' | 'worker'): void =>
      cluster.write({ type: 'all', changes: changeRole(cluster.state, cluster.state.node('m2')!, role) });
    await cluster.run(1_000);
    const demoted = cluster.desk.stepDown(idOf('m2'), { force: false, signal: new AbortController().signal });
    await cluster.time.pass(1_000);
    await demoted;
    become('worker');
    become('manager');
    await cluster.run(20_000);
    expect([cluster.state.node('m2')?.role, cluster.shown(), warningsOf(cluster)]).toEqual(['manager', FORMED, []]);
  });

  test('a step down that would leave too few reachable managers is refused, not asked for', async () => {
    cluster.engines.get('m2')!.running = false;
    await expect(
      cluster.desk.stepDown(idOf('m1'), { force: false, signal: new AbortController().signal }),
    ).rejects.toMatchObject({ code: 'refused' });
    expect(cluster.world.roleChanges).toEqual(['m1 manager', 'm2 manager']);
  });

  test('a node that leaves the cluster leaves no ghost in Docker', async () => {
    const id = cluster.engines.get('w1')!.dockerId!;
    await cluster.followers.get('w1')!.stop();
    cluster.write({ type: 'node.remove', node: idOf('w1') });
    await cluster.engines.get('w1')!.leave();
    await cluster.run(5_000);
    expect((await cluster.engines.get('m0')!.nodes()).map((node) => node.id)).not.toContain(id);
    expect([...cluster.state.tables.settings.keys()].filter((key) => key.includes(idOf('w1')))).toEqual([]);
  });

  test('a node that leaves in the second after it joined, before anything was agreed on, leaves no ghost either', async () => {
    const w9 = cluster.add('w9', 'worker');
    while (cluster.state.node('w9')?.dockerId == null) await cluster.time.pass(100);
    expect(cluster.state.tables.settings.has(AGREED_SETTING + idOf('w9'))).toBe(false);
    const id = w9.dockerId!;
    await cluster.followers.get('w9')!.stop();
    cluster.write(removeNode(cluster.state, cluster.state.node('w9')!));
    await w9.leave();
    await cluster.run(5_000);
    expect((await cluster.engines.get('m0')!.nodes()).map((node) => node.id)).not.toContain(id);
    expect(cluster.state.tables.settings.has(AGREED_SETTING + idOf('w9'))).toBe(false);
  });

  test('an engine that stayed in the swarm when its node was removed leaves and joins again', async () => {
    const w1 = cluster.engines.get('w1')!;
    const before = w1.dockerId!;
    await cluster.followers.get('w1')!.stop();
    cluster.write({ type: 'node.remove', node: idOf('w1') });
    await cluster.run(5_000);
    cluster.add('w1', 'worker', { follow: false });
    cluster.engines.set('w1', w1);
    cluster.follow('w1');
    await cluster.run(20_000);
    expect(w1.dockerId).not.toBe(before);
    expect(cluster.shown()).toEqual(FORMED);
    expect(warningsOf(cluster)).toEqual([]);
  });

  test('what the leader’s engine lists of a swarm made by hand meanwhile says nothing of ours', async () => {
    const m0 = cluster.engines.get('m0')!;
    await m0.leave();
    await m0.init({ advertise: 'm0', availability: 'active', forceNew: false });
    cluster.logs.length = 0;
    await cluster.run(30_000);
    expect(cluster.leader).not.toBe('m0');
    expect(cluster.logs.filter((line) => line.includes('engine: leave'))).toEqual([]);
    expect(['m1', 'm2', 'w0', 'w1'].map((name) => cluster.engines.get(name)!.swarm?.id)).toEqual([
      'swarm1',
      'swarm1',
      'swarm1',
      'swarm1',
    ]);
  });

  test('removed by hand with docker, it joins again', async () => {
    const w1 = cluster.engines.get('w1')!;
    const before = w1.dockerId;
    await w1.leave();
    await cluster.engines.get('m0')!.removeNode(before!);
    await cluster.run(60_000);
    expect(w1.dockerId).not.toBeNull();
    expect(w1.dockerId).not.toBe(before);
    expect(cluster.shown()).toEqual(FORMED);
  });

  test('rebuild: the survivor goes on alone with its directory saved, the managers that come back join again, labels stay', async () => {
    cluster.write({ type: 'node.label', node: idOf('m1'), set: { disk: 'ssd' }, remove: [] });
    await cluster.run(5_000);
    const [m0, m1, m2] = ['m0', 'm1', 'm2'].map((name) => cluster.engines.get(name)!) as [
      FakeEngine,
      FakeEngine,
      FakeEngine,
    ];
    m0.running = false;
    m1.running = false;
    cluster.epoch = 1;
    cluster.write({ type: 'node.remove', node: idOf('m0') });
    cluster.lead('m2');
    await cluster.run(40_000);
    expect(cluster.saved).toEqual(['m2']);
    expect((await m2.nodes()).filter((node) => node.reachability !== null).map((node) => node.hostname)).toEqual([
      'm2',
    ]);
    const before = m1.dockerId;
    m1.running = true;
    await cluster.run(60_000);
    expect(m1.dockerId).not.toBe(before);
    const list = await m2.nodes();
    expect(list.find((node) => node.id === m1.dockerId)).toMatchObject({
      role: 'manager',
      labels: { ...PLACE, disk: 'ssd' },
    });
    expect(list.map((node) => node.id)).not.toContain(before);
    expect(cluster.saved).toEqual(['m2']);
  });

  test('rebuild: no engine leaves because of a state that ends before the survivor joined', async () => {
    const [m0, m1, m2] = ['m0', 'm1', 'm2'].map((name) => cluster.engines.get(name));
    const ids = () => [...cluster.engines.values()].map(({ dockerId }) => dockerId);
    const before = ids();
    const list = m2.nodes.bind(m2);
    m2.nodes = async () => (await list()).filter(({ hostname }) => hostname === 'm0');
    m0.running = false;
    m1.running = false;
    cluster.epoch = 1;
    cluster.lead('m2');
    await cluster.run(60_000);
    m0.running = true;
    await cluster.run(60_000);

    expect(ids()).toEqual(before);
    expect(cluster.logs.filter((line) => line.endsWith('engine: leave'))).toEqual([]);
    expect(warningsOf(cluster)).toEqual([expect.stringContaining('incomplete')]);
  });

  test('rebuild: an engine that is back in Docker’s Raft before its agent leaves it without taking the lead along', async () => {
    const [m1, m2] = ['m1', 'm2'].map((name) => cluster.engines.get(name)!) as [FakeEngine, FakeEngine];
    cluster.engines.get('m0')!.running = m1.running = false;
    cluster.epoch = 1;
    cluster.lead('m2');
    await cluster.run(40_000);
    const before = m1.dockerId!;
    // As swarmkit does half a minute after the engine has started.
    m1.swarm = m2.swarm;
    m2.swarm!.members.add(before);
    m1.running = true;
    for (let passed = 0; passed < 60_000; passed += 500) {
      await cluster.run(500);
      expect(await m2.nodes()).toContainEqual(expect.objectContaining({ hostname: 'm2', reachability: 'leader' }));
    }
    expect(m1.dockerId).not.toBe(before);
    expect(cluster.shown()).toMatchObject({ m1: FORMED.m1, m2: FORMED.m2 });
  });

  test('rebuild: a survivor that was Docker’s leader and still answers for a while as if nobody were gone goes on alone all the same', async () => {
    const m2 = cluster.engines.get('m2')!;
    const nodes = m2.nodes.bind(m2);
    const stale = (await nodes()).map((node) =>
      node.reachability === null
        ? node
        : { ...node, reachability: node.hostname === 'm2' ? ('leader' as const) : ('reachable' as const) },
    );
    const stepsDown = cluster.time.monotonic() + 19_000;
    m2.nodes = () => (cluster.time.monotonic() < stepsDown ? Promise.resolve(stale) : nodes());
    for (const name of ['m0', 'm1']) cluster.engines.get(name)!.running = false;
    cluster.epoch = 1;
    cluster.write({ type: 'node.remove', node: idOf('m0') });
    cluster.lead('m2');
    expect([cluster.desk.rebuilding, warningsOf(cluster)]).toEqual([true, ["rebuilding Docker's Swarm state"]]);
    while (cluster.desk.rebuilding) await cluster.run(500);
    expect(warningsOf(cluster)).toEqual([]);
    await cluster.run(60_000);
    expect(cluster.saved).toEqual(['m2']);
    expect((await nodes()).filter((node) => node.reachability !== null).map((node) => node.hostname)).toEqual(['m2']);
    expect(cluster.world.roleChanges).not.toContain('m0 worker');
  });

  test('rebuild: Docker’s managers that choose a leader meanwhile keep their swarm', async () => {
    const m2 = cluster.engines.get('m2')!;
    const nodes = m2.nodes.bind(m2);
    const elected = cluster.time.monotonic() + 19_000;
    m2.nodes = () =>
      cluster.time.monotonic() < elected ? Promise.reject(new Error('The swarm does not have a leader.')) : nodes();
    cluster.epoch = 1;
    cluster.lead('m2');
    await cluster.run(60_000);
    expect(cluster.saved).toEqual([]);
    expect(cluster.shown()).toEqual(FORMED);
    expect(warningsOf(cluster)).toEqual([]);
  });

  test('rebuild: however often the engine fails to go on alone, its directory is saved once, as it was', async () => {
    const m2 = cluster.engines.get('m2')!;
    const init = m2.init.bind(m2);
    let failures = 5;
    m2.init = (options) => (failures-- > 0 ? Promise.reject(new Error('the engine took too long')) : init(options));
    for (const name of ['m0', 'm1']) cluster.engines.get(name)!.running = false;
    cluster.epoch = 1;
    cluster.lead('m2');
    await cluster.run(120_000);
    expect(failures).toBeLessThan(0);
    expect(cluster.saved).toEqual(['m2']);
  });

  test('a node that died over its join before it had a name is removed after a minute', async () => {
    const { swarm } = cluster.engines.get('m0')!;
    const known = [...swarm!.nodes.values()][0]!;
    swarm!.nodes.set('ghost', { ...known, id: 'ghost', hostname: '', role: 'worker', labels: {} });
    await cluster.run(50_000);
    expect([swarm!.nodes.has('ghost'), warningsOf(cluster)]).toEqual([true, []]);
    await cluster.run(20_000);
    expect(swarm!.nodes.has('ghost')).toBe(false);
  });

  test('without a quorum no engine is told to join: that would end what its disk still holds of the swarm', async () => {
    const [m0, m1, m2] = ['m0', 'm1', 'm2'].map((name) => cluster.engines.get(name)!) as [
      FakeEngine,
      FakeEngine,
      FakeEngine,
    ];
    m1.running = m2.running = false;
    await cluster.run(20_000);
    m0.swarm = m0.dockerId = null;
    cluster.logs.length = 0;
    await cluster.run(20_000);
    expect(cluster.logs.filter((line) => line.includes('engine: join'))).toEqual([]);
  });

  test('nor by a leader whose own engine still manages: it has nobody to join', async () => {
    for (const name of ['m0', 'm1']) cluster.engines.get(name)!.running = false;
    cluster.lead('m2');
    await cluster.run(20_000);
    const m1 = cluster.engines.get('m1')!;
    [m1.running, m1.swarm, m1.dockerId] = [true, null, null];
    cluster.logs.length = 0;
    await cluster.run(20_000);
    expect(cluster.logs.filter((line) => line.includes('engine: join'))).toEqual([]);
  });

  test('Docker’s quorum lost for good while the agents kept theirs: after a minute the way out is told', async () => {
    for (const name of ['m0', 'm1']) cluster.engines.get(name)!.swarm = cluster.engines.get(name)!.dockerId = null;
    await cluster.run(30_000);
    expect(warningsOf(cluster)).toEqual([expect.not.stringContaining('rebuild')]);
    await cluster.run(60_000);
    expect(warningsOf(cluster)).toEqual([
      expect.stringMatching(/cannot read Docker's Swarm state.*belt swarm rebuild$/),
    ]);
    cluster.epoch = 1;
    cluster.lead('m2');
    await cluster.run(120_000);
    expect([warningsOf(cluster), cluster.shown()]).toEqual([[], FORMED]);
  });

  describe('under autolock', () => {
    beforeEach(async () => {
      cluster.engines.get('m0')!.swarm!.autolock = true;
      await cluster.run(20_000);
    });

    test('is told, and a manager that restarts is named until it is unlocked; nothing is done to it', async () => {
      expect(warningsOf(cluster)).toEqual([expect.stringContaining('autolock is enabled')]);
      const m1 = cluster.engines.get('m1')!;
      const before = m1.dockerId;
      m1.locked = true;
      await cluster.run(20_000);
      expect(warningsOf(cluster)[0]).toContain('belt --host m1 docker swarm unlock');
      expect(cluster.followers.get('m1')).toMatchObject({ locked: true, settled: false });
      expect(cluster.followers.get('m1')!.problem()).toContain('docker swarm unlock');
      m1.locked = false;
      await cluster.run(20_000);
      expect(warningsOf(cluster)).toEqual([expect.stringContaining('autolock is enabled')]);
      expect(cluster.followers.get('m1')).toMatchObject({ locked: false, settled: true });
      expect(m1.dockerId).toBe(before);
    });

    test('the leader whose own engine is locked hands over', async () => {
      cluster.engines.get('m0')!.locked = true;
      await cluster.run(20_000);
      expect(cluster.leader).not.toBe('m0');
      expect(warningsOf(cluster)[0]).toContain('belt --host m0 docker swarm unlock');
    });

    test('a rebuild does not touch the engine of the survivor, and says what is needed; with the managers unlocked all is as before', async () => {
      const [m0, m1, m2] = ['m0', 'm1', 'm2'].map((name) => cluster.engines.get(name)!) as [
        FakeEngine,
        FakeEngine,
        FakeEngine,
      ];
      const ids = [m0, m1, m2].map(({ dockerId }) => dockerId);
      m0.running = m1.running = false;
      cluster.epoch = 1;
      cluster.lead('m2');
      await cluster.run(40_000);
      expect(m2.swarm).not.toBeNull();
      expect(cluster.saved).toEqual([]);
      expect(warningsOf(cluster)[0]).toMatch(/lost quorum.*autolock.*unlock each/);
      m0.running = m1.running = m0.locked = m1.locked = true;
      await cluster.run(20_000);
      m0.locked = m1.locked = false;
      await cluster.run(40_000);
      expect([m0, m1, m2].map(({ dockerId }) => dockerId)).toEqual(ids);
      expect(warningsOf(cluster)).toEqual([expect.stringContaining('autolock is enabled')]);
      expect(cluster.shown()).toEqual(FORMED);
    });
  });

  test('a leader that dies between forcing the new cluster and writing it down leaves nobody behind for good', async () => {
    const [m0, m1, m2] = ['m0', 'm1', 'm2'].map((name) => cluster.engines.get(name)!) as [
      FakeEngine,
      FakeEngine,
      FakeEngine,
    ];
    const before = m1.dockerId;
    m0.running = m1.running = false;
    cluster.epoch = 1;
    cluster.write({ type: 'node.remove', node: idOf('m0') });
    await m2.init({ advertise: 'm2', availability: 'active', forceNew: true });
    cluster.lead('m2');
    await cluster.run(20_000);
    m1.running = true;
    await cluster.run(60_000);
    expect(m1.dockerId).not.toBe(before);
    expect(
      (await m2.nodes())
        .filter(({ reachability }) => reachability !== null)
        .map(({ hostname }) => hostname)
        .sort(),
    ).toEqual(['m1', 'm2']);
  });

  test('rebuild: a leader whose engine is new to the swarm leaves it to one whose engine managed it', async () => {
    const [m0, m1, m2] = ['m0', 'm1', 'm2'].map((name) => cluster.engines.get(name)!);
    // Another machine of its name: what was on the disk is gone.
    await m1!.leave();
    m0!.running = false;
    cluster.epoch = 1;
    cluster.write({ type: 'node.remove', node: idOf('m0') });
    cluster.lead('m1');
    await cluster.run(90_000);
    expect(cluster.leader).toBe('m2');
    const managers = (await m2!.nodes()).filter(({ reachability }) => reachability !== null);
    expect(managers.map(({ hostname }) => hostname).sort()).toEqual(['m1', 'm2']);
  });

  test('rebuild of the agents where Docker kept its quorum: the swarm is left as it is', async () => {
    cluster.epoch = 1;
    await cluster.run(40_000);
    expect(cluster.saved).toEqual([]);
    expect(cluster.shown()).toEqual(FORMED);
  });
});
