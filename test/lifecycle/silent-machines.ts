/** How long a recovery waits for machines that do not answer, in virtual time. */
import { clock } from './runtime/clock.ts';
import { BACKED_UP, loseRegions, rows } from './lost-regions.ts';
import * as story from './stories/steps.ts';

const { ok, run, setUp, wait } = story;

/** The time that an overloaded agent has for its answer, s. */
const ALLOWANCE = 30;

export const SILENCE_EVENTS = {
  /** These agents accept connections, and answer nothing for `seconds`. */
  'stall-agents': ({ world }, { regions, seconds = Number.POSITIVE_INFINITY }) => {
    for (const machine of world.machines.filter(({ listed }) => regions.includes(listed.region)))
      machine.stalledUntil = clock.now + seconds * 1000;
  },
  'return-machine': ({ world }, { node }) => world.setPower(world.named(node), true),
  /** The timer starts with the next command's first request. */
  'start-timer': ({ world }) => {
    world.state.timerStartedAt = undefined;
    world.state.firstIrreversibleAt = undefined;
  },
  /** The seconds until the first order, and until the first rebuild, restore or removal of a node. */
  'expect-waits': ({ world, ledger }, { ordersWithin, commitsAfter = 0, commitsWithin = Number.POSITIVE_INFINITY }) => {
    const { timerStartedAt, firstIrreversibleAt } = world.state;
    const creations = world.machines.map(({ listed }) => Date.parse(listed.createdAt));
    const ordered = (Math.min(...creations.filter((at) => at >= timerStartedAt)) - timerStartedAt) / 1000;
    const committed = (firstIrreversibleAt - timerStartedAt) / 1000;
    if (!(ordered <= ordersWithin && committed >= commitsAfter && committed <= commitsWithin))
      ledger.fail('waits', `The first order came after ${ordered} s, and the first commitment after ${committed} s`);
  },
  'expect-machine-count': ({ world, ledger }, { count }) => {
    if (world.machines.length !== count)
      ledger.fail('wrong-machine', `Expected ${count} machines, but found ${world.machines.map(({ name }) => name)}`);
  },
};

const stall = (regions, seconds) => ({ do: 'stall-agents', regions, seconds });
const timed = (command, limits) => setUp({ do: 'start-timer' }, command, { do: 'expect-waits', ...limits });

const MAJORITY = 'swarm rebuild --create --relocate a,b=d,e --allow-data-loss';
const EVERYTHING = 'backup restore latest --create --relocate all=d,e,f --allow-data-loss';
const RELOCATIONS = {
  'a replacement': [['a'], 'swarm replace --relocate a=d --allow-data-loss'],
  'a rebuild': [['a', 'b'], MAJORITY],
  'a restore': [['a', 'b', 'c'], EVERYTHING],
  'recover with a survivor': [['a', 'b'], 'recover --relocate a,b=d,e --allow-data-loss'],
  'recover without a survivor': [['a', 'b', 'c'], 'recover --relocate all=d,e,f --allow-data-loss'],
};

const relocationStories = Object.entries(RELOCATIONS).flatMap(([name, [lost, command]]) => [
  [
    `${name} waits once for unreachable machines`,
    [BACKED_UP, loseRegions(...lost), timed(command, { ordersWithin: 10 }), rows(1)],
  ],
  [
    `${name} orders its machines while it waits for frozen agents`,
    [
      BACKED_UP,
      loseRegions(...lost),
      stall(lost),
      timed(command, { ordersWithin: 10, commitsAfter: ALLOWANCE, commitsWithin: 1.8 * ALLOWANCE }),
      rows(1),
    ],
  ],
]);

export const SILENCE_STORIES = {
  ...Object.fromEntries(relocationStories),
  'a rebuild does not wait for managers that belt has destroyed': [
    setUp('rm mg0 mg1 --allow-quorum-loss', wait(30)),
    timed('swarm rebuild --create', { ordersWithin: 1, commitsWithin: 1 }),
  ],
  'a rebuild asks managers once that their cloud no longer lists': [
    setUp({ do: 'destroy', node: 'mg0' }, { do: 'destroy', node: 'mg1' }, wait(30)),
    timed('swarm rebuild --create', { ordersWithin: 3, commitsWithin: 3 }),
  ],
  'a replacement orders its machines while it waits for paused ones': [
    setUp({ do: 'power-off', node: 'mg0' }, { do: 'power-off', node: 'node1' }, wait(30)),
    stall(['a']),
    timed('swarm replace --relocate a=d --allow-data-loss', { ordersWithin: 10, commitsAfter: ALLOWANCE }),
  ],
  'recover destroys the replacements for a region that has returned': [
    BACKED_UP,
    loseRegions('a'),
    stall(['a'], 60),
    setUp({ belt: 'swarm replace --relocate a=d --allow-data-loss', killedAfter: 20 }),
    setUp({ do: 'expect-machine-count', count: 8 }, { do: 'return-regions' }, wait(100)),
    setUp('recover', { do: 'expect-machine-count', count: 8 }),
    ok('recover --relocate a=d --allow-data-loss', 'were never used'),
    { do: 'expect-machine-count', count: 6 },
    rows(2),
  ],
  'a majority that answers late keeps its swarm': [
    BACKED_UP,
    loseRegions('a', 'b'),
    stall(['a', 'b'], 25),
    { ...run(MAJORITY, 5, 'is not lost'), during: { change: 1, step: { do: 'return-regions' } } },
    { do: 'expect-machine-count', count: 6 },
    story.byBob(ok('create 1gb extra --region g')),
    rows(2),
  ],
  'a worker that answers late stays, and the other nodes move': [
    BACKED_UP,
    loseRegions('a'),
    stall(['a'], 25),
    {
      ...ok('swarm replace --relocate a=d --allow-data-loss', 'so they stay where they are: node1'),
      during: { change: 3, step: { do: 'return-machine', node: 'node1' } },
    },
    { do: 'expect-machine-count', count: 7 },
    rows(2),
  ],
};
