/** New nodes whose overlay traffic is blocked, or whose cloud-init has failed. db has one row on node1, as in its backup. */
import * as story from './steps.ts';

const { CREATE, HEALTHY, assume, declare, lose, ok, run, setUp, start, wait } = story;

const BACKED_UP = [...start('db'), ...setUp(CREATE, wait(15))];
const PORTS = '7946/tcp, 7946/udp, 4789/udp';
const OPENED = assume({ filtered: [], unrouted: [] });

const drained = (names) => setUp(wait(5), { do: 'expect-drained', names });
const destroy = (...nodes) => [...nodes.map((node) => ({ do: 'destroy', node })), wait(40)];
const SERVING = [...drained(''), ...setUp(wait(30), HEALTHY, { do: 'expect-rows', count: 1 })];

/** The next machines with these names fail their first boot. */
const failingBoots = (...failedBoots) =>
  setUp(
    assume({ failedBoots }),
    { do: 'write-file', file: 'alice/shop/boot.yaml', text: '#cloud-config\nruncmd: [mount /data]\n' },
    declare({ more: 'cloud_init: boot.yaml\ninstall_at_boot: false\n' }),
    'cluster config --trust',
    'apply',
  );
const accepts = (range) => `next: belt bootstrap --accept-cloud-init ${range} && belt swarm activate ${range}`;

export const DEFECT_STORIES = {
  'apply fails for as long as the overlay traffic of a new node is blocked': [
    assume({ filtered: ['node4'] }),
    declare({ workers: 4 }),
    run('apply', 3, `mg0 cannot reach node4 on ${PORTS}`, 'next: belt exec node4 .*--dport 4789', '!matches'),
    drained('node4'),
    run('apply', 3, `mg0 cannot reach node4 on ${PORTS}`),
    run('swarm join mg0 node4', 1, PORTS),
    ok('doctor', 'node4 stays drained'),
    OPENED,
    ok('apply'),
    drained(''),
  ],
  'the controller activates a node once its overlay traffic gets through': [
    assume({ unrouted: ['node2'] }),
    destroy('node2'),
    wait(400),
    { belt: 'keep --once', prints: ['the packets do not arrive'] },
    drained('node2'),
    OPENED,
    ok('keep --once'),
    drained(''),
  ],
  'activation accepts a node whose overlay traffic is blocked': [
    assume({ filtered: ['node4'] }),
    declare({ workers: 4 }),
    setUp(run('apply', 3)),
    ok('swarm activate node4'),
    ok('apply'),
    setUp('swarm drain node4', OPENED),
    ok('apply'),
    drained('node4'),
  ],
  'apply tests a node whose join was killed before the test': [
    assume({ filtered: ['node4'] }),
    declare({ workers: 4 }),
    { ...run('apply', 'killed'), during: { change: 13, step: { do: 'kill' } } },
    wait(130),
    run('apply', 3, PORTS, '!join node4'),
    drained('node4'),
    setUp('swarm activate node4'),
    ok('apply'),
    drained(''),
  ],
  'an update keeps the old nodes while a replacement is drained': [
    assume({ filtered: ['node4'] }),
    declare({ size: '2gb' }),
    run('apply', 5, PORTS),
    drained('node4'),
    OPENED,
    setUp('group resume workers'),
    ok('apply'),
    drained(''),
  ],
  'the successor of a drained node does not inherit its defect': [
    assume({ filtered: ['node4'] }),
    declare({ workers: 4 }),
    setUp(run('apply', 3), destroy('node4'), OPENED),
    ok('recover'),
    drained(''),
    assume({ filtered: ['node5'] }),
    declare({ workers: 5 }),
    setUp(run('apply', 3), destroy('node5'), OPENED),
    ok('apply'),
    drained(''),
  ],
  'recover restores data beside a node whose overlay traffic is blocked': [
    BACKED_UP,
    destroy('node1'),
    assume({ filtered: ['node1'] }),
    run('recover --allow-data-loss', 3, 'stay drained: node1', PORTS, 'copy node2', 'next: belt swarm activate node1'),
    drained('node1'),
    run('recover', 3, PORTS, 'next: belt swarm activate node1'),
    OPENED,
    ok('recover'),
    SERVING,
  ],
  'recover finishes although every new worker stays drained': [
    BACKED_UP,
    destroy('node1', 'node2', 'node3'),
    assume({ filtered: ['node1', 'node2', 'node3'] }),
    run('recover --allow-data-loss', 3, 'restore volume shop_data', '!was not restored', 'next: belt swarm activate'),
    ok('swarm activate node1,node2,node3'),
    SERVING,
  ],
  'a restore keeps its first manager drained if cloud-init has failed': [
    failingBoots('mg0', 'node1'),
    BACKED_UP,
    lose({ keepsFolder: true }),
    run('backup restore latest --create', 3, 'cloud-init failed on mg0', 'node1: restored', accepts("'?mg0,node1'?")),
    drained('mg0 node1'),
    run('recover', 3, accepts("'?mg0,node1'?")),
    ok('bootstrap --accept-cloud-init mg0,node1'),
    ok('swarm activate mg0,node1'),
    SERVING,
  ],
};

export const REGIONAL_DEFECT_STORIES = {
  'a rebuild joins its new managers drained': [
    failingBoots('mg1'),
    BACKED_UP,
    destroy('mg1', 'mg2'),
    assume({ filtered: ['mg2'] }),
    run('swarm rebuild --create', 3, PORTS, 'next: belt bootstrap --accept-cloud-init mg1 && belt swarm activate .*mg'),
    drained('mg1 mg2'),
    ok('swarm status', '3 of 3|3/3'),
  ],
  'a relocation finishes although no new node passes': [
    BACKED_UP,
    { do: 'lose-regions', regions: ['a'] },
    wait(40),
    assume({ unrouted: ['mg0', 'node1'] }),
    run('swarm replace --relocate a=d --allow-data-loss', 3, 'node1: restored', 'next: belt swarm activate mg0,node1'),
    drained('mg0 node1'),
    ok('swarm activate mg0,node1'),
    setUp(wait(30), { do: 'expect-rows', count: 1 }),
  ],
};
