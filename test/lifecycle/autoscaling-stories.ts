/** Histories with known results, for what the commands promise about autoscaling. */
import { APPLY, DEPLOY, KEEP } from './autoscaling.ts';

const run = (belt, exit = 0) => ({ belt, exit });
const edit = (set, service = 'web') => ({ do: 'edit', service, set });
const sizes = (expected) => ({ do: 'expect-sizes', sizes: expected });
const load = (cores) => ({ do: 'load', cores });
const WAIT = { do: 'wait', seconds: 130 };
const checks = (count) => Array.from({ length: count }, () => [{ belt: KEEP }, WAIT]).flat();
const group = (min, max, more) => [
  { do: 'resize', set: { autoscale: { min, max, down_after: '1m' }, ...more } },
  run(APPLY),
];
const SCALED = [edit({ autoscale: { max: 9, down_after: '1m' } }), run(DEPLOY), load(2.7), ...checks(6)];

const STORIES = {
  'deployments and rollbacks keep the replica count': [
    ...SCALED,
    sizes({ replicas: 4 }),
    ...[
      [run(DEPLOY)],
      [edit({ version: 1 }), run(DEPLOY)],
      [run('stack rollback shop --healthy-for 2s')],
      [edit({ crashes: true, autoscale: { max: 2 } }), run(DEPLOY, 1)],
      [{ do: 'lose-metrics', is: true }, load(0), ...checks(3)],
    ].flatMap((steps) => [...steps, sizes({ replicas: 4 })]),
    edit({ crashes: false }),
    run(DEPLOY),
    sizes({ replicas: 2 }),
  ],
  'a deployment grows its group, and apply keeps the size': [
    ...group(1, 5),
    sizes({ workers: 3 }),
    edit({ replicas: 1, reservesMb: 4000 }),
    run(DEPLOY, 1),
    edit({ replicas: 6, reservesMb: 600 }),
    run(DEPLOY, 1),
    sizes({ workers: 3 }),
    edit({ replicas: 5, migration: { schema: 1, seconds: 1 } }),
    run(DEPLOY),
    { ...run(APPLY), by: 'bob' },
    ...checks(2),
    sizes({ workers: 5, used: 5 }),
  ],
  'a group shrinks to nothing and returns': [
    ...group(0, 5),
    ...checks(6),
    sizes({ workers: 0 }),
    edit({}),
    run(DEPLOY),
    sizes({ workers: 1, used: 1 }),
  ],
  'a restore keeps both counts': [
    ...group(1, 5),
    edit({ reservesMb: 600 }),
    ...SCALED,
    run('backup schedule --every 24h --to @bucket --timeout 1s'),
    run('backup create'),
    { do: 'disaster' },
    run(APPLY),
    run(DEPLOY),
    sizes({ workers: 4, replicas: 4, used: 4 }),
  ],
  'load moves to new nodes': [
    ...group(1, 5),
    edit({ replicas: 10 }),
    run(DEPLOY),
    load(6),
    ...checks(4),
    sizes({ workers: 5, used: 5, replicas: 10 }),
  ],
  'nodes with data stay, also without their services': [
    ...group(0, 5, { moveVolumes: true }),
    edit({}, 'db'),
    run(DEPLOY),
    { do: 'write' },
    run('stack rm shop'),
    run('swarm label @db belt.volume.%db-'),
    ...checks(7),
    sizes({ workers: 1, idle: 0 }),
  ],
  'an interrupted removal is taken back': [
    ...group(1, 5),
    ...checks(1),
    { belt: KEEP, during: { change: 10, step: { do: 'kill' } } },
    run(`${APPLY} --force`),
    sizes({ workers: 3, idle: 1 }),
    ...checks(1),
    sizes({ workers: 3, idle: 0 }),
  ],
  'all workers are evicted twice': [1, 2].flatMap(() => [
    ...['node1', 'node2', 'node3'].map((node) => ({ do: 'eviction-notice', node })),
    { do: 'destroy', node: 'node1' },
    { do: 'wait', seconds: 20 },
    run(KEEP),
    sizes({ workers: 3, idle: 0 }),
  ]),
};

export const autoscalingStories = () => Object.entries(STORIES).map(([name, steps]) => [name, { steps }]);
