/** Turns on `prepare` in some histories, so that prepared images meet every other operation and fault. */
import { Random } from '../sim/random.ts';

const APPLY = 'apply --timeout 3m --drain-timeout 30s';
const declare = (set) => ({ do: 'resize', set });

export function withImageSteps(seed, steps) {
  const random = new Random(seed, 'images');
  if (random.chance(0.85) || steps.some(({ belt }) => /adopt|detach/.test(belt))) return steps;

  const fault = () => ({
    change: random.int(1, 24),
    step: { do: random.pick(['kill', 'ctrl-c', 'lose-images', 'write']) },
  });
  const apply = () => ({
    belt: APPLY,
    by: random.pick(['alice', 'alice', 'bob']),
    ...(random.chance(0.4) && { during: fault() }),
  });
  const change = () =>
    random.pick([
      [apply()],
      [{ do: 'age-images' }, apply()],
      [{ do: 'lose-images' }],
      [declare({ prepare: random.chance(0.5) }), apply()],
    ]);
  return [
    declare({ prepare: true }),
    apply(),
    // The lease of a killed command would keep belt from taking over a stack that Docker has deployed.
    ...(steps.some(({ adopts }) => adopts) ? [{ do: 'wait', seconds: 130 }] : []),
    ...steps.flatMap((step) => (step.do === 'write' && random.chance(0.2) ? [step, ...change()] : step)),
  ];
}

export const IMAGE_EVENTS = {
  'lose-images': ({ world }) => {
    world.state.snapshots = [];
  },
  'age-images': ({ world }) => {
    for (const one of world.state.snapshots ?? []) one.createdAt = new Date(Date.now() - 31 * 86_400_000).toISOString();
  },
  'expect-images': ({ world, ledger }, { count, usedBy = [] }) => {
    const found = {
      count: world.state.snapshots?.length ?? 0,
      usedBy: world.machines.flatMap(({ name, listed }) => (listed.image.startsWith('snap-') ? name : [])).sort(),
      builders: world.machines.filter(({ name }) => name.includes('builder')).length,
    };
    const [actual, expected] = [found, { count, usedBy, builders: 0 }].map((one) => JSON.stringify(one));
    if (actual !== expected) ledger.fail('image', `Expected ${expected}, but found ${actual}`);
  },
};

const belt = (line, more = {}) => ({ belt: line, exit: 0, ...more });
const expectImages = (count, ...usedBy) => ({ do: 'expect-images', count, usedBy });
const heal = (node) => [{ do: 'destroy', node }, { do: 'wait', seconds: 400 }, belt('keep --once', { by: 'bob' })];
const ENABLE = [declare({ prepare: true }), belt(APPLY, { prints: ['Built prepared image', '!destroy'] })];

export const IMAGE_STORIES = {
  'another folder heals with the image, and a renewal replaces no machine': [
    ...ENABLE,
    ...heal('node1'),
    expectImages(1, 'node1'),
    { do: 'age-images' },
    belt(APPLY, { by: 'bob', prints: ['Built prepared image', '!destroy'] }),
    expectImages(1, 'node1'),
    belt('plan', { prints: 'matches the cluster file' }),
    declare({ prepare: false }),
    belt(APPLY),
    expectImages(0, 'node1'),
  ],
  'every command that replaces a node uses the image': [
    ...ENABLE,
    ...[
      ['node1', 'recover'],
      ['node2', APPLY],
      ['node3', 'keep --once'],
    ].flatMap(([node, command]) => [{ do: 'destroy', node }, { do: 'wait', seconds: 400 }, belt(command)]),
    expectImages(1, 'node1', 'node2', 'node3'),
  ],
  'a missing image delays no replacement': [...ENABLE, { do: 'lose-images' }, ...heal('node1'), expectImages(0)],
  'a size that the image does not fit uses the base image': [
    belt('snapshot prepare 2gb --region a'),
    declare({ prepare: true, workers: 4 }),
    belt(APPLY, { prints: 'Creating node4 without the prepared image' }),
    expectImages(1),
  ],
  'a rerun cleans up after a kill at any point': [
    ...ENABLE,
    ...Array.from({ length: 24 }, (_, at) => [
      { do: 'age-images' },
      { belt: APPLY, during: { change: at + 1, step: { do: 'kill' } } },
      { do: 'wait', seconds: 70 },
      belt(APPLY),
      expectImages(1),
    ]).flat(),
  ],
  'a restore uses the image, and also works after its removal': [
    ...ENABLE,
    ...[1, 0].flatMap((count) => [
      belt('backup create --to @bucket'),
      { do: 'lose-provider', provider: 'docker' },
      belt('backup restore latest --from @bucket --create'),
      count === 1 ? expectImages(1, 'mg0', 'node1', 'node2', 'node3') : expectImages(0),
      { do: 'lose-images' },
    ]),
  ],
};
