/** Unreachable machines that keep running, while their cloud answers. db has two rows on node1, and its backup has one. */
import { LAG_MS } from '../world/world.ts';
import * as story from './steps.ts';

const { ALWAYS, CREATE, REPAIR, WRITE, assume, breaks, byBob, ok, refused, run, setUp, start, wait } = story;

const BACKED_UP = [...start('db'), ...setUp(CREATE, WRITE, wait(15))];
const FAIL_OVER = 'backup restore --volume shop_data --node node2';
const REBUILD = 'swarm rebuild --allow-split-brain';
const API_DOWN = assume({ outage: { provider: 'docker', form: 'errors' } });
const API_UP = assume({ outage: undefined });

const rows = (count) => setUp(wait(10), { do: 'expect-rows', count });
const isolate = (...nodes) => [...nodes.map((node) => ({ do: 'isolate', node })), wait(40)];
/** The machines that have no power, and those that have the tag of a generation. */
const off = (names) => ({ do: 'expect-off', names, isSetup: true });
const marked = (names) => ({ do: 'expect-marked', names, isSetup: true });
const owners = (count) => ({ do: 'expect-objects', matching: '/owners/', count, isSetup: true });
/** Someone starts the machine in the cloud's console. It stays unreachable unless `isReachable` is set. */
const startInCloud = (node, { isReachable = false } = {}) => [{ do: 'start-in-cloud', node, isReachable }, wait(30)];

export const FENCE_EVENTS = {
  'start-in-cloud': ({ world }, { node, isReachable }) => {
    const machine = world.machines.find(({ name, isOn, isIsolated }) => name === node && !isOn && !isIsolated);
    world.setPower(machine, true);
    if (!isReachable) world.isolate(machine);
  },
  'note-failure': ({ world }) => {
    world.state.failedAt = Date.now();
  },
  'expect-early-order': ({ world }, { region }) => {
    const created = world.machines.filter(({ listed }) => listed.region === region);
    const delays = created.map(({ listed }) => Date.parse(listed.createdAt) - world.state.failedAt);
    if (delays.length === 0 || !delays.every((ms) => ms < LAG_MS.down))
      throw new Error(`The machines were ordered ${delays} ms after the failure`);
  },
  /** The cloud rejects every change of the machine's power. */
  'jam-power': (_, { machine }) => {
    machine.isPowerJammed = true;
  },
  'expect-off': ({ world, ledger }, { names }) => {
    const found = world.machines.filter(({ isOn, isIsolated }) => !isOn && !isIsolated).map(({ name }) => name);
    if (found.sort().join(' ') !== names) ledger.fail('wrong-machine', `Expected [${names}] to be off, not [${found}]`);
  },
  'expect-marked': ({ world, ledger }, { names }) => {
    const found = world.machines.filter(({ listed }) => listed.tags['belt.generation']).map(({ name }) => name);
    if (found.sort().join(' ') !== names) ledger.fail('wrong-machine', `Expected marks on [${names}], not [${found}]`);
  },
  /** Leaves the cloud's mark of a rebuild that this cluster knows nothing of. */
  'mark-successor': (_, { machine }) => {
    const tags = { ...machine.listed.tags, 'belt.generation': String(Math.floor(Date.now() / 1000)) };
    machine.listed = { ...machine.listed, tags };
  },
  /** The controller on this manager is in the middle of a check. */
  'hold-lease': ({ world }, { node }) => {
    const { text, revision } = world.belt.notes.lease;
    const held = { who: `controller.${node}`, command: 'keep', computer: 'other', renewedAt: Date.now(), free: false };
    world.belt.notes.lease = { text: JSON.stringify({ ...JSON.parse(text), ...held }), revision: revision + 1 };
  },
};

export const FENCE_STORIES = {
  'a rebuild fences managers that are running with a quorum': [
    BACKED_UP,
    isolate('mg0', 'mg1'),
    ok('swarm rebuild --dry-run', 'Power off mg\\[0:1\\]', 'running with a quorum'),
    refused('swarm rebuild', 5, 'next: belt swarm rebuild --allow-split-brain'),
    [off(''), marked(''), owners(1)],
    ok(REBUILD, 'Powered off mg\\[0:1\\]'),
    [off('mg0 mg1'), marked('mg2'), owners(2)],
    byBob(ok('start mg0 mg1')),
    setUp(wait(60), byBob(ok('stop node3', '!replaced')), CREATE, ok('swarm status', '!fenced|not marked')),
    off('node3'),
    rows(2),
  ],
  'a rebuild powers off a running minority without a second question': [
    BACKED_UP,
    [{ do: 'destroy', node: 'mg0' }, ...isolate('mg1')],
    ok('swarm rebuild', 'Powered off mg1', '!quorum, and may'),
    [off('mg1'), marked('mg2')],
  ],
  'a manager in a region whose API is down counts as running': [
    BACKED_UP,
    isolate('mg0', 'mg1'),
    assume({ downRegions: ['b'] }),
    refused('swarm rebuild', 5, 'the state of mg1 is unknown', 'next: belt swarm rebuild --allow-split-brain'),
    refused('stop mg0', 5, 'may lose quorum', '--allow-quorum-loss'),
    off(''),
    ok(REBUILD, 'Powered off mg0', 'Cannot power off mg1'),
  ],
  'a restore does not reuse former managers whose state is unknown': [
    BACKED_UP,
    isolate('mg0', 'mg1', 'mg2'),
    assume({ downRegions: ['a', 'b'] }),
    refused('backup restore latest --managers mg1', 5, 'may be running with a quorum', '--allow-split-brain'),
  ],
  'a recovery exits with 3 while a fenced manager runs': [
    BACKED_UP,
    [...isolate('mg0', 'mg1'), { do: 'jam-power', node: 'mg1' }],
    run(REBUILD, 3, 'Rebuilt the swarm', 'lists them as running: mg1', 'next: belt network apply'),
  ],
  'a restore of a volume exits with 3 while its former machine runs': [
    BACKED_UP,
    [...isolate('node1'), { do: 'jam-power', node: 'node1' }],
    run(`${FAIL_OVER} --allow-data-loss`, 3, 'shop_data: restored on node2', 'lists them as running: node1'),
  ],
  'recover requires the same consent for a running quorum': [
    BACKED_UP,
    isolate('mg0', 'mg1'),
    ok('recover --dry-run', 'Power off mg\\[0:1\\]', 'next: belt recover --allow-split-brain'),
    refused('recover', 5, 'Power off mg\\[0:1\\]', 'next: belt recover --allow-split-brain'),
    off(''),
    ok('recover --allow-split-brain', 'Powered off mg\\[0:1\\]'),
    rows(2),
  ],
  'a rebuild without its cloud and its store finishes the fence later': [
    BACKED_UP,
    isolate('mg0', 'mg1'),
    [API_DOWN, breaks('owners', 'Access Denied', ALWAYS)],
    ok('swarm rebuild', 'Cannot power off mg\\[0:1\\]', 'No mark can be written', 'mark the recovery in the backup'),
    [off(''), marked(''), owners(1)],
    ok('swarm status', 'not marked in docker and the backup destination', 'mg0 has a successor'),
    [API_UP, REPAIR],
    run('network apply', 3, 'Powered off mg\\[0:1\\]'),
    [off('mg0 mg1'), marked('mg2'), owners(2)],
    ok('swarm status', '!not marked|has a successor'),
  ],
  'a manager that has rejoined before its cloud answers stays on': [
    BACKED_UP,
    isolate('mg0', 'mg1'),
    setUp(API_DOWN, 'swarm rebuild', { do: 'power-on' }, wait(60), API_UP),
    ok('network apply', '!Powered off'),
    off(''),
  ],
  "the cloud's mark alone stops a former cluster": [
    BACKED_UP,
    { do: 'mark-successor', node: 'mg2' },
    ['stop node3', 'rm node3', 'keep --once'].map((belt) => run(belt, 5, 'A recovery has replaced')),
    run(CREATE, 5, 'A recovery has replaced'),
    off(''),
  ],
  "the destination's mark alone stops a former cluster": [
    BACKED_UP,
    { do: 'take-over-destination' },
    ['stop node3', 'rm node3'].map((belt) => run(belt, 5, 'A recovery has replaced')),
    off(''),
  ],
  'a restore fences former managers that are running with a quorum': [
    BACKED_UP,
    isolate('mg0', 'mg1', 'mg2'),
    refused('backup restore latest --create --relocate all=d,e,f', 5, 'running with a quorum', '--allow-split-brain'),
    off(''),
    ok('backup restore latest --create --relocate all=d,e,f --allow-split-brain', 'Powered off mg\\[0:2\\]'),
    off('mg0 mg1 mg2'),
    rows(2),
  ],
  'a restore does not reuse former managers that are running with a quorum': [
    BACKED_UP,
    isolate('mg0', 'mg1', 'mg2'),
    refused('backup restore latest --create', 5, 'running with a quorum', 'next: belt recover'),
    refused('backup restore latest --create --allow-from 203.0.113.9', 5, 'running with a quorum'),
    off(''),
  ],
  'managers that return while a rebuild writes its marks keep their swarm': [
    BACKED_UP,
    [{ do: 'lose-regions', regions: ['a', 'b'] }, wait(40)],
    {
      ...run('swarm rebuild', 5, 'mg2 reported a running leader'),
      during: { change: 1, step: { do: 'return-regions' } },
    },
    [wait(30), ...rows(2)],
    ok('swarm status', '!mark'),
    setUp(WRITE, CREATE, 'keep --once'),
    byBob(ok('rm node2')),
  ],
  'recover names the fence of a rebuild that follows the start of a worker': [
    BACKED_UP,
    setUp('stop node2'),
    isolate('mg0', 'mg1'),
    refused('recover', 5, 'power off the unreachable machines', 'next: .*--allow-split-brain'),
    off('node2'),
  ],
  'a relocation requires consent to copy the data of a machine that it cannot power off': [
    BACKED_UP,
    [{ do: 'lose-regions', regions: ['a'] }, wait(30)],
    refused('swarm replace --relocate a=d', 5, 'Cannot power off', 'next: .*--relocate a=d --allow-data-loss'),
    refused('backup restore --volume shop_data --node node2', 5, 'Two copies', '--allow-data-loss'),
  ],
  'a relocation asks for that consent if the promised power-off fails': [
    BACKED_UP,
    [...isolate('mg0', 'node1'), { do: 'jam-power', node: 'node1' }],
    run('swarm replace --relocate a=d', 3, 'Powered off mg0', 'Cannot power off node1', '--allow-data-loss'),
    ok('swarm replace --relocate a=d --allow-data-loss', 'shop_data on node1: restored'),
  ],
  'a relocation orders its machines before the managers have noticed the failure': [
    BACKED_UP,
    [
      { do: 'isolate', node: 'mg0' },
      { do: 'isolate', node: 'node1' },
      { do: 'note-failure', isSetup: true },
    ],
    ok('swarm replace --relocate a=d', 'shop_data on node1: restored'),
    { do: 'expect-early-order', region: 'd', isSetup: true },
  ],
  'a relocation does not wait for the lease of a lost controller': [
    BACKED_UP,
    [{ do: 'hold-lease', node: 'mg0' }, { do: 'lose-regions', regions: ['a'] }, wait(5)],
    ok('swarm replace --relocate a=d --allow-data-loss', '!Waiting for the cluster lease'),
  ],
  'a lost machine that is powered on again is reported and powered off': [
    BACKED_UP,
    setUp({ do: 'lose-regions', regions: ['a'] }, wait(30), 'swarm replace --relocate a=d --allow-data-loss'),
    setUp({ do: 'return-regions' }, 'network apply', off('mg0 node1')),
    startInCloud('node1'),
    run('doctor --fail-on critical', 1, 'node1-lost has been powered on again', '!are off and still billed.*node1'),
    ok('network apply', 'Powered off node1-lost'),
    off('mg0 node1'),
    startInCloud('node1'),
    ok('keep --once'),
    off('mg0 node1'),
    startInCloud('node1'),
    ok('recover', 'Powered off node1-lost'),
    off('mg0 node1'),
  ],
  'a restore on another node fences the running machine until it is taken back': [
    BACKED_UP,
    isolate('node1'),
    ok(`${FAIL_OVER} --dry-run`, 'Power off node1'),
    refused(FAIL_OVER, 5, 'may still serve volume shop_data', 'next: .*--node node2 --allow-data-loss'),
    off(''),
    ok(`${FAIL_OVER} --allow-data-loss`, 'Powered off node1'),
    [off('node1'), rows(1)].flat(),
    startInCloud('node1'),
    run('doctor --fail-on critical', 1, 'node1 is running outside the swarm with a superseded copy of shop_data'),
    ok('keep --once'),
    off('node1'),
    ok('start node1', 'is no longer fenced'),
    setUp(wait(60), 'keep --once', off('')),
    ok('volume ls --all', 'shop_data.superseded'),
  ],
  'healing does not destroy a machine that has superseded data': [
    BACKED_UP,
    isolate('node1'),
    setUp(`${FAIL_OVER} --allow-data-loss`, wait(600)),
    run('keep --once', 5, 'create node4', 'holds a superseded copy', '!destroy node1'),
    off('node1'),
  ],
  'healing powers off an unreachable machine that it keeps, but not the only writer': [
    BACKED_UP,
    setUp('cluster update protected=true'),
    [...isolate('node3'), wait(600)],
    run('keep --once', 5, 'Powered off node3', 'create node4'),
    off('node3'),
    [...isolate('node1'), wait(3600)],
    run('keep --once', 5, 'node1 is unhealthy and gets a replacement', '!Powered off'),
    off('node3'),
  ],
};
