/** Stories about how tasks are replaced: the update order, tasks that Docker interrupts, and a stopped agent. */
import { PIPELINE } from '../tokens.ts';
import { ALWAYS, assume, breaks, DEPLOY, edit, HEALTHY, ok, REPAIR, run, setUp, start, WRITE } from './steps.ts';

const order = 'start-first';
const LABEL = 'belt.data=shared';
const RESTART = 'service restart shop_db --healthy-for 2s';
const AS_IN_0_6 = { do: 'start-first' };
const editAll = (set) => ['db', 'files', 'queue', 'search', 'logs'].map((name) => edit(name, set));
const stopAgent = (node) => [
  assume({ stoppedAgent: node }),
  breaks(`${node} (engine|agent)`, 'Connection refused', { code: 'unreachable', ...ALWAYS }),
];

const SLOW_STOP = { hostPort: 8080, replicas: 1, constraint: 'node.hostname==node1' };

export const UPDATE_STORIES = {
  'a new task waits for the host port of an old one that stops slowly': [
    setUp(edit('web', { ...SLOW_STOP, stopSeconds: 25 }), DEPLOY),
    edit('web', { version: 1, stopSeconds: 100 }),
    ok(DEPLOY, 'Deployed release'),
    ok('service restart shop_web --healthy-for 2s'),
    edit('web', { crashes: true }),
    run(DEPLOY, 1, 'Rolled back to release', '!cannot be scheduled'),
  ],
  'a rename and its rollback wait for the host port of a service that stops slowly': [
    setUp(edit('db', { ...SLOW_STOP, stopSeconds: 40 }), DEPLOY),
    edit('db', { isRenamed: true }),
    ok(DEPLOY, 'First, stop', 'Deployed release'),
    edit('db', { isRenamed: false }),
    edit('web', { crashes: true }),
    run(DEPLOY, 1, 'Rolled back to release', '!already allocated'),
  ],
  'a grace period that is longer than the default timeout fails no update': [
    setUp(edit('web', { replicas: 1, stopSeconds: 700 }), DEPLOY),
    edit('web', { version: 1 }),
    ok(DEPLOY, 'Deployed release'),
  ],
  'an update or rollback starts no second writer on any kind of mount': [
    setUp(editAll({ order }), edit('wiki', { order, disk: 10 }), edit('web', { order }), DEPLOY, WRITE),
    setUp(editAll({ version: 1 }), edit('wiki', { version: 1 }), AS_IN_0_6),
    ok(DEPLOY, LABEL, 'write to /srv/files', 'shop_search uses stop-first', '!shop_web uses'),
    setUp(AS_IN_0_6, ok('stack rollback shop --healthy-for 2s', LABEL)),
    setUp(AS_IN_0_6, ok(RESTART, LABEL)),
    setUp(AS_IN_0_6, edit('files', { crashes: true }), run(DEPLOY, 1, 'Rolled back to')),
    setUp(AS_IN_0_6, edit('files', { crashes: false }), { do: 'issue-token' }, { ...ok(DEPLOY, LABEL), by: PIPELINE }),
  ],
  'an update of the order alone restarts nothing': [
    setUp(edit('files', { order }), DEPLOY, AS_IN_0_6, { do: 'remember-tasks' }),
    ok(DEPLOY, LABEL, 'without a restart'),
    { do: 'expect-order', order: 'stop-first' },
    ok(DEPLOY, LABEL, '!without a restart'),
    edit('files', { labels: { 'belt.data': 'shared' } }),
    ok(DEPLOY, '!stop-first'),
    { do: 'expect-order', order },
  ],
  'an update of an adopted service stops first': [
    setUp(edit('db', { order }), edit('search', { order })),
    { ...ok(DEPLOY, LABEL), adopts: true },
    setUp(edit('db', { version: 1 }), edit('search', { version: 1 }), DEPLOY),
    ok('stack rollback shop 1 --healthy-for 2s'),
  ],
  'an update that Docker interrupts is resumed': [
    start('db'),
    edit('db', { version: 1 }),
    assume({ interruptions: 2 }),
    ok(DEPLOY, 'Resumed the update'),
    assume({ interruptions: 1 }),
    ok(RESTART, 'Resumed the update'),
    edit('db', { version: 2 }),
    assume({ interruptions: 6 }),
    run(DEPLOY, 1, 'context canceled', 'Rolled back to'),
    HEALTHY,
  ],
  'an update or removal keeps the anonymous volume behind a stopped agent': [
    edit('queue', { constraint: 'node.hostname==node1' }),
    { ...ok('stack ls'), adopts: true },
    stopAgent('node1'),
    edit('queue', { version: 1 }),
    ['stack rm shop', DEPLOY, 'service restart shop_queue'].map((belt) => run(belt, 5, 'anonymous volume on node1')),
    REPAIR,
    assume({ stoppedAgent: null }),
    ok('stack rm shop', 'is kept in volume'),
  ],
};
