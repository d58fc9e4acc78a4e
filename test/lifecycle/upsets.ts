/** `--upsets STRIDE`: each request of a command to Docker loses its answer, or meets 3 s without a leader. */
import { clock } from './runtime/clock.ts';
import { begin } from './simulation.ts';
import { CREATE, DEPLOY, edit, engineState, lose, ok, RESTORE, setUp, start, WRITE, wait } from './stories/steps.ts';
import { PIPELINE } from './tokens.ts';

const DB = start('db');
const UPDATED = [DB, edit('db', { version: 2 })];
const BACKED_UP = [DB, setUp(CREATE, WRITE, wait(15))];
const SITE = setUp(edit('web', { domain: 'shop.example.test' }), DEPLOY);
const ON_DISK = setUp(edit('db', { disk: 10 }), DEPLOY, WRITE);
const DRAINED = [DB, setUp('swarm drain node2')];
const SPARE = [DB, setUp('create 1gb --region a spare')];
const THREE = { managers: 3 };

const onDb = (...commands) => Object.fromEntries(commands.map((command) => [command, [DB, command]]));

/** The history before each command, the command, and the cluster. Every command must succeed. */
const UPSET_COMMANDS = {
  'first deployment': [[edit('db'), edit('wiki')], DEPLOY],
  update: [UPDATED, DEPLOY],
  'deployment of a domain': [[edit('web', { domain: 'shop.example.test' })], DEPLOY],
  'deployment of a disk': [[DB, edit('db', { disk: 10 })], DEPLOY],
  'deployment with a token': [[UPDATED, { do: 'issue-token' }], { ...ok(DEPLOY), by: PIPELINE }],
  takeover: [[edit('db'), { do: 'compose-up', node: 'node2' }, WRITE, wait(15)], DEPLOY],
  rollback: [[UPDATED, setUp(DEPLOY)], 'stack rollback shop --healthy-for 2s'],
  ...onDb('stack rm shop', 'stack ls', 'stack ps shop', 'stack history shop', 'stack config'),
  ...onDb('stack env --stack shop set MODE=live', 'stack env --stack shop ls', 'stack token ci --stack shop'),
  ...onDb('service ls', 'service ps', 'service logs db', 'service restart shop_db', 'service run db'),
  ...onDb('volume ls', 'volume move shop_data node3', 'image prune'),
  'volume rm': [[DB, setUp('stack rm shop', wait(15))], 'volume rm shop_data --node node1 --allow-data-loss'],
  'disk ls': [[ON_DISK], 'disk ls'],
  'disk move': [[ON_DISK], 'volume move shop_data node3'],
  'disk use': [[ON_DISK], 'disk use @disk node2'],
  'domain ls': [[SITE], 'domain ls'],
  'proxy enable': [[DB], 'proxy enable'],
  'proxy disable': [[DB, setUp('proxy enable')], 'proxy disable'],
  ...onDb(CREATE, 'backup schedule --every 1h --to @bucket'),
  'restore of a volume': [BACKED_UP, 'backup restore latest --from @bucket --volume shop_data --overwrite'],
  'cluster restore': [[BACKED_UP, lose()], `${RESTORE} --create`],
  ...onDb('swarm status', 'swarm nodes', 'doctor', 'doctor --fix', 'metrics', 'plan'),
  ...onDb('swarm drain node2', 'swarm promote node2 node3', 'swarm rebalance'),
  ...onDb('swarm remove node3 --destroy', 'swarm leave node3', 'swarm upgrade --reboot node2 --healthy-for 1s'),
  ...onDb('stop node3', 'restart node3', 'rm node3', 'cluster detach'),
  ...onDb('group scale workers=2'),
  start: [[DB, setUp('stop node3')], 'start node3'],
  'doctor --fix of a stopped engine': [[DB, engineState('node1', 'stopped'), wait(40)], 'doctor --fix'],
  'doctor --fix of a damaged log': [[DB, engineState('mg2', 'unreadable'), wait(40)], 'doctor --fix', THREE],
  'doctor --fix of a dead member': [[DB, engineState('mg0', 'dead member'), wait(40)], 'doctor --fix', THREE],
  'cluster rm': [[start('web')], 'cluster rm life1'],
  'swarm activate': [DRAINED, 'swarm activate node2'],
  'swarm join': [SPARE, 'swarm join mg0 spare'],
  'swarm replace': [SPARE, 'swarm replace node3 spare'],
  'swarm demote': [[DB], 'swarm demote mg1 mg2', THREE],
  'swarm lead': [[DB], 'swarm lead mg1', THREE],
  'swarm rebuild': [
    [DB, { do: 'destroy', node: 'mg0' }, { do: 'destroy', node: 'mg1' }, wait(20)],
    'swarm rebuild --create',
    THREE,
  ],
  'swarm adopt': [[DB, setUp('cluster detach'), { do: 'forget-detached' }], 'swarm adopt @login'],
  apply: [[DB, { do: 'resize', set: { workers: 2 } }], 'apply'],
  keep: [[DB, { do: 'destroy', node: 'node3' }, wait(600)], 'keep --once'],
};

/** What a command leaves in Docker, without the IDs and the names that are derived from them. */
function objectsIn({ docker: { services, networks, configs, secrets } }) {
  const names = [...services.map(({ Spec }) => Spec.Name), ...networks.map(({ Name }) => Name)];
  return `${names.toSorted().join(', ')}, ${configs.length} configs and ${secrets.length} secrets`;
}

async function runUpset(copy, command, upset) {
  const simulation = copy();
  simulation.world.state.upset = upset;
  const entry = await clock.run(simulation.step(typeof command === 'string' ? ok(command) : command));
  if (entry === undefined) simulation.ledger.fail('simulator', 'The command was skipped');
  return simulation;
}

/** Calls `onResult` with a name and the simulation after each run. A disturbed run must end like an undisturbed one. */
export async function upsetEachRequest({ stride, only, onResult }) {
  const rows = Object.entries(UPSET_COMMANDS).filter(([name]) => new RegExp(only).test(name));
  for (const [at, [name, [before, command, cluster]]] of rows.entries()) {
    const original = await begin(cluster);
    for (const step of before.flat(4)) await clock.run(original.step(step));
    const copy = await original.snapshot();

    const counter = { skips: -1 };
    const undisturbed = await runUpset(copy, command, counter);
    const requests = -1 - counter.skips;
    const expected = objectsIn(undisturbed.world);
    onResult([name, `${requests} requests`], undisturbed);
    if (undisturbed.ledger.violation !== null) continue;

    for (const [half, kind] of ['lost answer', 'election'].entries())
      for (let skips = (at + half * (stride >> 1)) % stride; skips < requests; skips += stride) {
        const upset = { kind, skips };
        const simulation = await runUpset(copy, command, upset);
        const found = objectsIn(simulation.world);
        if (found !== expected) simulation.ledger.fail('untrue', `Docker has ${found} instead of ${expected}`);
        onResult([name, `${kind} at request ${skips + 1} (${upset.request ?? 'none'})`], simulation);
      }
  }
}
