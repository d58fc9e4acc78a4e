import { describe, expect, test } from 'vitest';
import { checkConfig } from '../../src/swarm-agent/raft/config.ts';
import { RaftNode, foundingState } from '../../src/swarm-agent/raft/node.ts';
import { Checker } from './checker.ts';
import { Events } from './events.ts';
import { SimMember } from './member.ts';
import { ModelStorage } from './model-storage.ts';
import { Network } from './network.ts';
import { Random } from './random.ts';
import { RealStorage } from './real-storage.ts';

/** A cluster with the default configuration and one-way delays of `delayMs`, without any trouble. */
class Calm {
  readonly events = new Events();
  readonly members: SimMember[];
  /** Times at which somebody was elected. */
  readonly elections: number[] = [];

  constructor(seed: number, size: number, delayMs: readonly [number, number], syncMs, { realLog = false } = {}) {
    const faults = { loss: 0, doubling: 0, delayMs, late: 0, lateMs: 0 };
    const network: Network = new Network(this.events, new Random(seed, 'network'), faults, (message) =>
      this.members.find(({ id }) => id === message.to)?.receive(message),
    );
    const ids = Array.from({ length: size }, (_, at) => `n${at}`);
    const founding = foundingState({ members: ids.map((id) => ({ id, voter: true, address: `${id}:1` })) });
    const checker = new Checker();
    this.members = ids.map((id, at) => {
      const disk = { syncMs: typeof syncMs === 'function' ? syncMs(at) : syncMs, slowness: 1, failing: 0 };
      const chance = new Random(seed, `disk ${id}`);
      return new SimMember({
        id,
        config: checkConfig(),
        disk,
        node: RaftNode,
        events: this.events,
        random: new Random(seed, id),
        checker,
        mistakes: {},
        applyMs: 0,
        storage: realLog
          ? new RealStorage(this.events, chance, disk, founding)
          : new ModelStorage(this.events, chance, disk, {}, founding),
        send: (message) => network.send(message),
        elected: () => void this.elections.push(this.events.now),
        trace: () => {},
      });
    });
    for (const member of this.members) member.start();
  }

  run(ms: number): void {
    const until = this.events.now + ms;
    while (this.events.step(until));
    this.events.now = until;
  }

  /** Runs until a leader has committed an entry of its own term. Returns the time that took, ms. */
  untilCommit(limitMs: number): number {
    const began = this.events.now;
    const hasCommitted = (member) =>
      member.isLeader && member.node.status(0).commit === member.node.status(0).lastIndex;
    while (!this.members.some(hasCommitted)) if (!this.events.step(began + limitMs)) return Infinity;
    return this.events.now - began;
  }

  /** The leader dies, and `follows` happens; how long after its death another was elected, ms. */
  replaceAfter(follows: (dead: SimMember) => void): number {
    const before = this.elections.length;
    const leader = this.members.find((member) => member.isLeader)!;
    leader.crash();
    const killed = this.events.now;
    follows(leader);
    return (this.elections[before] ?? Infinity) - killed;
  }
}

function median(values: number[]): number {
  return values.sort((a, b) => a - b)[Math.floor(values.length / 2)]!;
}

describe('five managers across continents do not flap', () => {
  test.each([
    [60, 90],
    [110, 140],
    [120, 250],
  ] as const)('delays of %i to %i ms one way', (...delayMs) => {
    const calm = new Calm(delayMs[1], 5, delayMs, [1, 5]);
    calm.run(20_000);
    const before = calm.elections.length;
    expect(before).toBeGreaterThan(0);
    calm.run(600_000);
    expect(calm.elections.length).toBe(before);
  });
});

test.each([3, 5])('%i managers in one rack have a leader again within 0.4 s of a kill, in the median', (size) => {
  const pauses = Array.from({ length: 40 }, (_, seed) => {
    const calm = new Calm(seed, size, [0.1, 0.5], [0.2, 3]);
    calm.run(3_000 + seed * 7);
    const before = calm.elections.length;
    calm.members.find((member) => member.isLeader)!.crash();
    const killed = calm.events.now;
    calm.run(5_000);
    expect(calm.elections.length).toBeGreaterThan(before);
    return calm.elections[before]! - killed;
  });
  expect(median(pauses)).toBeLessThan(300);
  expect(Math.max(...pauses)).toBeLessThan(1_200);
});

describe.each([1, 3, 5])('%i managers on slow disks', (size) => {
  const DISKS = {
    '400 ms': [400, 400],
    '2 s': [2_000, 2_000],
    'up to 2 s': [0.2, 2_000],
    '2 s, except on one manager': (at) => (at === 0 ? [0.2, 3] : [2_000, 2_000]),
    '2 s on a majority': (at) => (at < Math.floor(size / 2) ? [0.2, 3] : [2_000, 2_000]),
  };

  test.each(Object.entries(DISKS))('elect, commit and recover with flushes of %s', (_name, syncMs) => {
    for (let seed = 0; seed < 30; seed += 1) {
      const calm = new Calm(seed, size, [0.1, 0.5], syncMs, { realLog: seed % 2 === 1 });
      const first = calm.untilCommit(60_000);

      // A rival that was already writing its vote can still depose the first leader.
      calm.run(20_000);
      const elected = calm.elections.length;
      calm.run(10_000);
      expect(calm.elections.length, `seed ${seed}`).toBe(elected);

      const leader = calm.members.find((member) => member.isLeader);
      leader?.crash();
      if (size === 1) leader?.start();
      const second = calm.untilCommit(60_000);
      expect(Math.max(first, second), `seed ${seed}`).toBeLessThan(60_000);
    }
  });
});

test('where elections are dear, a leader is replaced soon all the same when its machine says that it has ended', () => {
  const pauseAfter = (seed: number, isTold: boolean): number => {
    const calm = new Calm(seed, 5, [0.1, 0.5], [0.2, 3]);
    for (const member of calm.members) member.spare(2_000);
    calm.run(5_000);
    return calm.replaceAfter((leader) => {
      calm.run(20);
      if (isTold) for (const member of calm.members) if (member !== leader) member.ended(leader.id);
      calm.run(10_000);
    });
  };
  const pauses = (isTold: boolean): number[] => Array.from({ length: 20 }, (_, seed) => pauseAfter(seed, isTold));
  expect(Math.min(...pauses(false))).toBeGreaterThan(1_500);
  expect(median(pauses(true))).toBeLessThan(300);
});

test('a leader that dies and starts again at once is replaced as soon the tenth time', () => {
  const calm = new Calm(5, 3, [0.1, 0.5], [0.2, 3]);
  const pauses = Array.from({ length: 10 }, () => {
    calm.run(2_000);
    return calm.replaceAfter((leader) => {
      calm.run(500);
      leader.start();
      for (const member of calm.members) if (member !== leader) member.connected(leader.id);
      calm.run(5_000);
    });
  });
  expect(Math.max(...pauses)).toBeLessThan(600);
});

test('on a busy machine that holds its leader up every other second, managers cease to replace it', () => {
  const calm = new Calm(7, 5, [0.1, 0.5], [0.2, 3]);
  const holdUp = (seconds: number): number => {
    const before = calm.elections.length;
    for (let second = 0; second < seconds; second += 2) {
      calm.members.find((member) => member.isLeader)?.pause(450);
      calm.run(2_000);
    }
    return calm.elections.length - before;
  };
  calm.run(3_000);
  expect(holdUp(20)).toBeGreaterThan(0);
  expect(holdUp(240)).toBe(0);
  // One that dies is still replaced soon.
  const before = calm.elections.length;
  calm.members.find((member) => member.isLeader)!.crash();
  calm.run(3_000);
  expect(calm.elections.length).toBeGreaterThan(before);
});

test('managers that all stand still for a second have the leader they had', () => {
  const calm = new Calm(11, 5, [0.1, 0.5], [0.2, 3]);
  calm.run(3_000);
  const before = calm.elections.length;
  for (let time = 0; time < 20; time += 1) {
    for (const member of calm.members) member.pause(1_000);
    calm.run(3_000);
  }
  expect(calm.elections.length - before).toBe(0);
});
