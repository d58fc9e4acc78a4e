/** `--verdicts`: every view reports a breakage alike, and no failed request turns a verdict into "fine". */
import {
  ALWAYS,
  assume,
  breaks,
  CREATE,
  DEPLOY,
  edit,
  engineState,
  ok,
  REPAIR,
  run,
  start,
  wait,
} from '../stories/steps.ts';

const set = (node, values) => ({ do: 'set-machine', node, set: values });
const FOLLOW = { do: 'follow-advice' };
const KEEP = { belt: 'keep --once' };
const DATABASE = ['critical data/shop_data', 'critical service/shop_db'];
const CONTROLLER = [ok('controller install --no-heal'), { do: 'listen' }];
const DAY = 86_400;

/** Each row has the steps that break something, the problems with their cause first, and the repair. */
const ofNode = (node, outage) => [
  [
    set(node, { engineFault: 'stopped' }),
    [`warning engine/${node}`, ...outage],
    [ok('swarm status', '!belt start'), FOLLOW],
  ],
  [set(node, { engineFault: 'hanging' }), [`warning engine/${node}`, ...outage], FOLLOW],
  [assume({ stoppedAgent: node }), [`warning node/${node}`], FOLLOW],
  [{ do: 'power-off', node }, [`warning node/${node}`, ...outage], FOLLOW],
  [
    { do: 'fill-disk', node },
    [`warning disk/${node}`],
    [ok('doctor --fail-on critical', 'volumes 1\\d.* images', `belt volume ls --all ${node}`), { do: 'free-disks' }],
  ],
  [set(node, { clockOffsetMs: 600_000 }), [`warning clock/${node}`], FOLLOW],
];

const OF_ONLY_MANAGER = [
  [set('mg0', { engineFault: 'stopped' }), ['critical docker'], FOLLOW],
  [set('mg0', { engineFault: 'hanging' }), ['critical docker'], FOLLOW],
  [engineState('mg0', 'dead member'), ['critical docker'], [run('swarm status', 3, 'Run: belt recover$'), FOLLOW]],
];

const STUCK_TASK = [
  [engineState('node1', 'stuck task'), wait(30)],
  ['critical service/shop_db'],
  [ok('swarm status', 'stuck in the state accepted on node1'), FOLLOW],
];
const FLUSHED_RULES = [
  engineState('node1', 'rules flushed'),
  ['warning engine/node1'],
  [ok('swarm status', 'firewall rules on node1'), { ...run('doctor --fix', 5), lacksYes: true }, FOLLOW],
];
/** The agents repair these by themselves. */
const selfHealing = (node) => ['left', 'expired'].map((state) => [engineState(node, state), [], []]);

const OF_WORKER_ENGINE = [
  ...selfHealing('node1'),
  [engineState('node1', 'unreadable'), ['warning engine/node1', ...DATABASE], FOLLOW],
  [engineState('node1', 'old address'), ['warning engine/node1'], FOLLOW],
  [
    engineState('node1', 'cannot start'),
    ['warning engine/node1', ...DATABASE],
    [run('doctor --fix', 3, 'daemon.json'), engineState('node1', 'can start'), ok('doctor --fix')],
  ],
  [
    [ok(CREATE), engineState('node1', 'empty disk')],
    ['warning engine/node1', 'critical service/shop_db'],
    [ok('swarm status', 'another data directory.*shop_data'), engineState('node1', 'disk back')],
  ],
  // The disk is lost.
  [
    [ok(CREATE), engineState('node1', 'empty disk')],
    ['warning engine/node1', 'critical service/shop_db'],
    ok('backup restore latest --from @bucket --volume shop_data'),
  ],
];

const OF_THREE_ENGINES = [
  ...selfHealing('mg2'),
  [
    engineState('mg2', 'unreadable'),
    ['warning engine/mg2'],
    [ok('swarm status', 'Fault tolerance: 0', 'irreparable WAL error'), run('stop mg1 --dry-run', 5), FOLLOW],
  ],
  [[engineState('mg2', 'empty disk'), wait(40), engineState('mg2', 'disk back')], [], []],
  [
    ['mg0', 'mg1', 'mg2'].map((node) => engineState(node, 'stopped')),
    ['critical docker'],
    [run('swarm status', 3, 'not running on mg\\[0:2\\]'), FOLLOW],
  ],
  [['mg1', 'mg2'].map((node) => engineState(node, 'unreadable')), ['critical docker'], FOLLOW],
];

const OF_ONLY_ENGINE = [
  [engineState('mg0', 'old address'), ['warning engine/mg0'], FOLLOW],
  [engineState('mg0', 'expired'), ['critical docker'], FOLLOW],
  ...['unreadable', 'left'].map((state) => [
    [ok(CREATE), engineState('mg0', state)],
    ['critical docker'],
    [
      run('swarm rebuild', 5, 'No manager has a usable'),
      run('swarm status', 3, 'Run: belt recover$'),
      run('recover', 5, 'next: belt recover --allow-data-loss'),
      ok('recover --allow-data-loss'),
      ok('apply'),
    ],
  ]),
];

const CRASH_LOOP = [
  { do: 'crash-loop', service: 'shop_db' },
  ['critical service/shop_db'],
  [
    ...Array(8).fill(ok('service ls', 'unhealthy')),
    run('doctor --fail-on critical', 1, 'crash loop'),
    ok('service logs db --since 1d', 'may be incomplete before'),
    ok('service logs db --since 10s', '!may be incomplete'),
    assume({ crashLoop: null }),
  ],
];
const FAILING_BACKUPS = [
  [
    ok('backup schedule --every 1h --to @bucket --timeout 1s'),
    KEEP,
    breaks('bucket', 'Denied', ALWAYS),
    // Each failure doubles the wait before the next attempt.
    ...Array(5)
      .fill([wait(3_700), KEEP])
      .flat(),
  ],
  ['warning backup/failing'],
  // A backup from this computer does not prove that the controller can take one.
  [
    run('doctor --strict', 1),
    REPAIR,
    run('backup verify', 1, 'scheduled every 1h'),
    ok('backup verify @newest'),
    FOLLOW,
    KEEP,
    ok('backup verify'),
  ],
];
const INACTIVE_CONTROLLER = [[{ do: 'stop-controller' }, wait(600)], ['warning controller/inactive'], FOLLOW];
const EXPIRING_CERTIFICATE = [wait(85 * DAY), ['warning certificate/operator'], FOLLOW];

const expectation = (problems) => (problems.length === 0 ? [] : { do: 'expect-problems', problems });
const stepsOf = ([breakage, problems, repair]) =>
  [breakage, wait(40), expectation(problems), repair, wait(70), { do: 'expect-resolved' }].flat();
const table = (rows, ...setup) => [...start('db'), ok(CREATE), ...setup, ...rows.flatMap(stepsOf)];

const failingEach = (rows) => rows.map(([command, code, fact]) => ({ do: 'fail-each-request', command, code, fact }));

export const VERDICTS = {
  'a worker, without a controller': { steps: table(ofNode('node1', DATABASE)) },
  'a worker, with notifications': { steps: table(ofNode('node1', DATABASE).slice(0, 1), ...CONTROLLER) },
  'one of three managers': { managers: 3, steps: table(ofNode('mg2', []), ...CONTROLLER) },
  'the only manager': { steps: table(OF_ONLY_MANAGER, ...CONTROLLER) },
  'a stuck task': { steps: table([STUCK_TASK]) },
  'flushed firewall rules': { steps: table([FLUSHED_RULES]) },
  "a worker's engine": { steps: table(OF_WORKER_ENGINE) },
  'the engines of three managers': {
    managers: 3,
    steps: [
      ...table(OF_THREE_ENGINES),
      engineState('mg0', 'dead member'),
      wait(40),
      ok('swarm status', 'Fault tolerance: 0', 'run: belt doctor --fix'),
      ok('doctor --fix'),
      ok('swarm status', 'Fault tolerance: 1'),
    ],
  },
  "the only manager's engine": { steps: table(OF_ONLY_ENGINE) },
  'a crash loop': { steps: table([CRASH_LOOP], ...CONTROLLER) },
  'failing backups': { steps: table([FAILING_BACKUPS], ...CONTROLLER) },
  'an inactive controller': { steps: table([INACTIVE_CONTROLLER], CONTROLLER[0]) },
  'an expiring certificate': { steps: table([EXPIRING_CERTIFICATE]) },
  'a bind mount without a backup': {
    steps: [
      ...start('files'),
      ok('swarm status', 'shop_files has no backup'),
      run('doctor --fail-on warning', 1, 'shop_files has no backup'),
      ok('metrics', 'backup/none'),
      ok(CREATE),
      ok('swarm status', '!has no backup'),
    ],
  },
  'a verdict on some machines': { steps: [run('doctor node1 --fail-on warning', 2, 'whole cluster')] },
  'lost quorum': {
    managers: 3,
    steps: [
      assume({ refusesConnections: true }),
      ...['mg1', 'mg2'].map((node) => ({ do: 'power-off', node })),
      wait(30),
      ...[
        'swarm status',
        'swarm label node1 never=seen',
        'swarm token worker',
        'swarm promote node1',
        'swarm join mg0 node2',
        'swarm nodes',
        'certs ls',
      ].map((command) => ({ do: 'expect-prompt-refusal', command })),
    ],
  },
  'a stopped agent is not a stopped engine': {
    steps: [
      assume({ stoppedAgent: 'node3' }),
      edit('db'),
      run(DEPLOY, 5, 'runs under Compose on node3'),
      ok('swarm remove node3 --dry-run', 'drain'),
    ],
  },
  'failed requests of verdicts': {
    steps: [
      ...start('db'),
      ok(CREATE),
      { do: 'flip-object', matching: '/data/' },
      ...failingEach([['backup verify --read-data', 1, 'damaged']]),
      { do: 'fill-disk', node: 'node2' },
      set('node1', { engineFault: 'stopped' }),
      wait(40),
      ...failingEach([
        ['doctor --fail-on critical', 1, 'shop_db'],
        ['swarm status', 0, '(?=[^]*shop_db: 0/1)(?=[^]*disk of node2 is)(?=[^]*Docker .* on node1)'],
        ['service ls', 0, 'unhealthy'],
        ['volume ls', 0, 'shop_data'],
      ]),
    ],
  },
  'failed requests of removals': {
    steps: [
      ...start('db'),
      wait(15),
      ...failingEach(
        ['rm node1', 'swarm remove node1 --destroy', 'volume rm shop_data --node node1'].map((belt) => [
          belt,
          5,
          'shop_d',
        ]),
      ),
    ],
  },
};
