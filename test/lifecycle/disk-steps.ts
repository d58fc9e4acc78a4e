/** Puts the volumes of a history on cloud disks, and adds their operations and faults. */
import { Random } from '../sim/random.ts';
import { PIPELINE } from './tokens.ts';
import { disksIn, holderOf, loseDisk } from './world/cloud-disks.ts';

const DEPLOY = 'deploy --healthy-for 2s --timeout 90s';
const KEEP = 'keep --once --drain-timeout 30s';
const APPLY = 'apply --timeout 3m --drain-timeout 30s';
const MOVE = 'volume move %db @spare --timeout 30s';
const FAULTS = ['lost-replies', 'late-devices', 'stuck-detaches', 'stuck-power', 'no-answer'];

const WRITE = { do: 'write' };
const wait = (seconds) => ({ do: 'wait', seconds });
const label = (disk, service = 'db') => ({ do: 'edit', service, set: { disk } });
const fault = (name) => ({ do: 'disk-fault', fault: name });
const killedAt = (change) => ({ during: { change, step: { do: 'kill' } } });

export function withDiskSteps(seed, history) {
  const random = new Random(seed, 'disks');
  // A token's disks wait for the controller, whose process is not simulated. A detached cluster has no cloud.
  const steps = history.steps.map(({ by, ...step }) => (by === PIPELINE || !by ? step : { ...step, by }));
  if (steps.some(({ belt }) => /adopt|detach/.test(belt))) return history;

  const services = ['db', 'wiki'].filter((name) => name === 'db' || steps.some(({ service }) => service === name));
  const risky = (belt) => ({ belt, ...(random.chance(0.4) && killedAt(random.int(1, 25))) });
  const failOver = () => [
    { do: random.pick(['isolate', 'isolate', 'power-off', 'destroy']), node: `@${random.pick(services)}` },
    wait(100),
    WRITE,
    risky(KEEP),
  ];
  let sizeGb = 10;
  const operation = () =>
    random.pick([
      failOver,
      failOver,
      () => [label((sizeGb += 1), random.pick(services)), risky(DEPLOY)],
      () => [label(null, random.pick(services)), risky(DEPLOY)],
      () => [fault(random.pick(FAULTS)), ...random.pick([failOver(), [risky(MOVE)]]), fault(null)],
      () => [{ do: 'resize', set: { zones: 'a, b', workers: 4 } }, { belt: APPLY }, risky('volume move %db node4')],
      () => [{ belt: random.pick(['disk ls', 'disk rm %db']) }],
      () => [risky('disk use @formerDisk @db --timeout 30s')],
    ])();

  const first = services.flatMap((service) => (random.chance(0.7) ? label(sizeGb, service) : []));
  const end = steps.findLastIndex((step) => step.do === 'recover');
  const isExtended = (step, at) => step.do === 'write' && (end < 0 || at < end) && random.chance(0.5);
  return {
    ...history,
    steps: [...first, ...steps.flatMap((step, at) => (isExtended(step, at) ? [step, ...operation()] : step))],
  };
}

export const DISK_EVENTS = {
  'disk-fault': ({ world }, step) => {
    world.state.diskFault = step.fault;
  },
  'lose-disks': ({ world }, { key }) => {
    for (const disk of disksIn(world))
      if (!holderOf(world, disk) && disk.key === (key ?? disk.key)) loseDisk(world, disk);
  },
  /** The ledger has already checked the rows that the database started with. */
  'expect-disk': ({ world, ledger }, { runs = true, off }) => {
    const isOnDisk = ({ machine, service }) => service === 'shop_db' && machine.volumes.shop_data.key !== undefined;
    const poweredOff = world.machines.filter(({ isOn, isIsolated }) => !isOn && !isIsolated).length;
    if (world.running().some(isOnDisk) !== runs)
      ledger.fail('exit', `Expected the database to ${runs ? 'run' : 'wait'}`);
    if (poweredOff !== (off ?? poweredOff)) ledger.fail('exit', `${poweredOff} machines are off, not ${off}`);
  },
};

const ok = (belt, prints) => ({ belt, exit: 0, prints });
const expectDisk = (expected) => [wait(10), { do: 'expect-disk', ...expected }, WRITE];
const RUNNING = [label(10), ok(DEPLOY, '1.00 a month'), WRITE].map((step) => ({ ...step, isSetup: true }));
const CUT_OFF = [...RUNNING, { do: 'isolate', node: '@db' }, wait(100), WRITE];
const BACK_UP = ok('backup create --to @bucket');

/** Each command after its preparation, with the most changes that it makes. */
const OPERATIONS = {
  creation: [[label(10)], DEPLOY, 22],
  conversion: [[label(null), ok(DEPLOY), WRITE, label(10)], DEPLOY, 44],
  growth: [[...RUNNING, label(20)], DEPLOY, 22],
  move: [RUNNING, MOVE, 24],
  copy: [[...RUNNING, { do: 'resize', set: { zones: 'a, b', workers: 4 } }, ok(APPLY)], 'volume move %db node4', 46],
  failover: [CUT_OFF, KEEP, 26],
  restore: [[...RUNNING, BACK_UP, WRITE], 'backup restore --volume shop_data --overwrite', 40],
};

function* interruptions(stride) {
  for (const [name, [before, belt, changes]] of Object.entries(OPERATIONS)) {
    for (let change = stride; change <= changes; change += stride)
      yield [
        `a ${name} that is killed at change ${change}`,
        [...before, { belt, ...killedAt(change) }, wait(100), WRITE, ok(belt), ...expectDisk()],
      ];
    for (const one of stride === 1 || name === 'failover' ? FAULTS : [])
      yield [
        `a ${name} with ${one}`,
        [...before, fault(one), { belt }, WRITE, { belt }, fault(null), ok(belt), ...expectDisk()],
      ];
  }
}

/** The database's machine is cut off at each moment of a deployment with a migration. The next one runs that again. */
function* failoversDuringMigration(stride) {
  const migration = { do: 'edit', service: 'db', set: { migration: { schema: 2, seconds: 40 } } };
  const isolate = { do: 'isolate', node: '@db' };
  for (let change = 1; change <= 8; change += Math.min(stride, 2))
    for (const killedAfter of [undefined, 20])
      yield [
        `a failover at change ${change} of a migration${killedAfter ? ' whose deployment is killed' : ''}`,
        [
          ...RUNNING,
          migration,
          { belt: DEPLOY, killedAfter, during: { change, step: isolate } },
          isolate,
          wait(130),
          { belt: KEEP },
          ok(DEPLOY),
          ...expectDisk(),
        ],
      ];
}

export const DISK_STORIES = {
  'a partition powers off nothing': [
    ...RUNNING,
    { do: 'isolate', node: '@spare' },
    { do: 'isolate', node: '@db' },
    wait(100),
    { belt: KEEP, prints: 'run belt kill' },
    ...expectDisk({ runs: false, off: 0 }),
  ],
  'a short outage causes no failover': [
    ...CUT_OFF.slice(0, -2),
    wait(40),
    ok(KEEP),
    ...expectDisk({ runs: false, off: 0 }),
  ],
  'a planned stop causes no failover': [
    ...RUNNING,
    ok('stop @db'),
    wait(150),
    ok(KEEP),
    ...expectDisk({ runs: false }),
  ],
  'an operator fails over only after the machine is off': [
    ...CUT_OFF,
    { belt: MOVE, exit: 5, prints: 'belt kill' },
    ok('kill @db'),
    ok(MOVE),
    ...expectDisk(),
  ],
  'a removed stack gets its disk back on another node': [
    ...RUNNING,
    ok('stack rm shop'),
    ok('rm @db'),
    ok(DEPLOY),
    ...expectDisk(),
  ],
  'the disk follows an update of its group': [
    ...RUNNING,
    { do: 'resize', set: { size: '2gb' } },
    ok(APPLY, '!copied'),
    ...expectDisk(),
  ],
  'a restored cluster warns if it cannot look for a newer disk': [
    label(null),
    ok(DEPLOY),
    WRITE,
    BACK_UP,
    { do: 'lose-cluster', keepsFolder: false, backup: 'latest' },
    fault('no-answer'),
    ok('backup restore --volume shop_data --as copy1', 'Failed to list the disks'),
  ],
  'rm gives the disk to another node': [...RUNNING, ok('rm @db', 'is now on'), ...expectDisk()],
  'the disk follows a replacement': [
    ...RUNNING,
    ok('create 1gb --region a extra'),
    ok('swarm replace @db extra'),
    ...expectDisk(),
  ],
  'a copy is restored next to a disk that has moved since its backup': [
    ...RUNNING,
    BACK_UP,
    ok('volume move shop_data node3', 'is now on node3'),
    ok('backup restore --volume shop_data --as copy', 'copy: restored on node3'),
  ],
  'a failover reports both disks of a service': [
    label(10, 'wiki'),
    ...RUNNING,
    { do: 'isolate', node: '@wiki' },
    wait(100),
    ok(KEEP, 'shop_(pages|uploads) is now on[^]*shop_(pages|uploads) is now on'),
  ],
  'apply gives the disk of a destroyed node to another': [
    ...RUNNING,
    { do: 'destroy', node: '@db' },
    wait(30),
    ok(APPLY),
    ...expectDisk(),
  ],
  'a deleted disk is restored to a new one': [
    ...RUNNING,
    BACK_UP,
    { do: 'destroy', node: '@db' },
    { do: 'lose-disks' },
    wait(100),
    { belt: MOVE, exit: 1, prints: 'was not found' },
    ok('backup restore --volume shop_data --overwrite --node @spare'),
    ...expectDisk(),
  ],
};

/** `stride`: kill each command at every nth change. */
export function* diskStories(stride) {
  for (const [name, steps] of [
    ...Object.entries(DISK_STORIES),
    ...failoversDuringMigration(stride),
    ...interruptions(stride),
  ])
    yield [name, { steps, isHarsh: true }];
}
