/** `belt recover` after each fault and each pair of faults. db has two rows on node1 in region a, and its backup has one. */
import * as story from './stories/steps.ts';
import { storageOf } from './world/disks.ts';
import { swarmLeader } from './world/membership.ts';

const { CREATE, DEPLOY, FROM, WRITE, edit, engineState, ok, setUp, start, wait } = story;

const TOPOLOGIES = {
  '1/1': { managers: 1, regions: ['a'] },
  '3/3': { managers: 3, regions: ['a', 'b', 'c'] },
  '5/3': { managers: 5, regions: ['a', 'b', 'c'] },
  '6/4': { managers: 6, regions: ['a', 'b', 'c', 'd'] },
};
const WORKERS = ['node1', 'node2', 'node3'];
/** The commands that one recovery may print. */
const COMMANDS_MAX = 3;

const managersOf = ({ managers }) => Array.from({ length: managers }, (_, at) => `mg${at}`);
const majority = (shape) => managersOf(shape).slice(0, Math.ceil(shape.managers / 2));
const last = (shape) => managersOf(shape).slice(-1);
const each = (event, nodes) => nodes.map((node) => ({ do: event, node }));
const broken = (state, nodes) => nodes.map((node) => ({ ...engineState(node, state), do: 'engine-state-if-running' }));

/** In a pair, the earlier fault happens first. A fault that `isRefused` requires work that only an operator can do. */
const FAULTS = {
  'an operator has stopped a worker': () => setUp('stop node2'),
  'every engine of a manager is stopped': (shape) => broken('stopped', managersOf(shape)),
  "a manager's Raft log is damaged": (shape) => broken('unreadable', last(shape)),
  'a manager has left': (shape) => broken('left', majority(shape).slice(-1)),
  "the database's engine hangs": () => broken('hanging', ['node1']),
  'a worker was removed from Docker': () => broken('removed', ['node3']),
  "the database's disk is not mounted": () => broken('empty disk', ['node1']),
  'a manager is off': (shape) => each('power-off', last(shape)),
  'everything is off': (shape) => each('power-off', [...managersOf(shape), ...WORKERS]),
  'a worker is unreachable': () => each('isolate', ['node2']),
  'a manager is gone': (shape) => each('destroy', last(shape)),
  'most managers are gone': (shape) => each('destroy', majority(shape)),
  'all managers are gone': (shape) => each('destroy', managersOf(shape)),
  "the database's machine is gone": () => each('destroy', ['node1']),
  'everything is gone': () => [story.lose({ keepsFolder: true })],
  'a region is down': () => [{ do: 'lose-regions', regions: ['a'] }],
  'two regions are down': ({ regions }) => [{ do: 'lose-regions', regions: regions.slice(0, 2) }],
  'the managers do not admit the operator': (shape) => each('cut-off', managersOf(shape)),
  'the folder is lost': () => [{ do: 'lose-folder' }],
  'the recovery was killed early': () => [wait(40), { do: 'begin-recover', change: 4 }],
  'the recovery was killed late': () => [wait(40), { do: 'begin-recover', change: 23 }],
};

/** What the refusal must name after these faults. Any other history must end with a healthy cluster. */
const REFUSALS = {
  "the database's disk is not mounted": /another data directory/,
  'a worker is unreachable': /node2 is unreachable|node\[?2.* unreachable/,
  'the managers do not admit the operator': /unreachable/,
};

const firstCommand = ({ world }) => `recover ${world.state.isFolderLost ? FROM : ''}`.trim();
const printedCommand = ({ output }) =>
  /^next: belt (recover.*)/m.exec(output)?.[1].replaceAll("'", '').replace(' --yes', '');

/** The rows of db that a recovery can reach without a backup. */
function survivingRows({ machines, state }) {
  const isReachable = ({ listed }) => !state.downRegions?.includes(listed.region);
  const copies = machines.filter(isReachable).flatMap(({ volumes }) => volumes.shop_data?.data?.rows.length ?? []);
  return Math.max(1, ...copies);
}

async function useCluster(simulation, { rows, shape }) {
  const { world, ledger } = simulation;
  const writers = world.running().filter(({ mounts, machine }) => mounts.length > 0 && !machine.wasInLostRegion);
  const found = writers.map(({ machine, mounts }) => storageOf(machine, mounts[0]).data.rows.length);
  if (String(found) !== String(rows))
    ledger.fail('wrong-rows', `Expected one writer with ${rows} rows, but found [${found}]`);

  const { managers } = shape;
  const status = ok('swarm status', `Managers: ${managers} of ${managers}`, 'Workers: 3 of 3', 'Services: 1 of 1');
  const healthy = { ...ok('recover', 'is healthy'), isReadOnly: true };
  for (const step of [status, healthy, WRITE, edit('db', { version: 2 }), ok(DEPLOY), ok(CREATE)])
    if (ledger.violation === null) await simulation.step(step);
}

export const RECOVER_EVENTS = {
  'engine-state-if-running': async (simulation, { machine, node, state }) => {
    const { world } = simulation;
    const isUsable = machine.engineFault === undefined && (state !== 'removed' || Boolean(swarmLeader(world)));
    if (isUsable) await simulation.step(engineState(node, state), 0);
  },
  'lose-folder': async (simulation) => {
    if (simulation.world.state.isFolderLost) return;
    simulation.world.state.isFolderLost = true;
    await simulation.step(story.lose({ survivors: simulation.world.machines.map(({ name }) => name) }));
  },
  /** Runs the command that a dry run prints, and kills it. */
  'begin-recover': async (simulation, { change }) => {
    const belt = printedCommand(await simulation.step({ belt: `${firstCommand(simulation)} --dry-run` }));
    if (belt !== undefined) await simulation.step({ belt, during: { change, step: { do: 'kill' } } }, 100_000);
  },
  /** Runs `belt recover`, and each command of that name that it prints. */
  'follow-recover': async (simulation, { refusals, shape }) => {
    const { world, ledger } = simulation;
    const rows = survivingRows(world);
    const commands = [firstCommand(simulation)];
    let result = await simulation.step({ belt: commands[0] });

    for (let next = printedCommand(result); next !== undefined && result.exit !== 0; next = printedCommand(result)) {
      if (commands.includes(next) || commands.length > COMMANDS_MAX)
        return ledger.fail('stuck', `The advice repeats belt ${next}:\n${result.output}`);
      commands.push(next);
      result = await simulation.step({ belt: next });
    }

    if (result.exit === 0) return useCluster(simulation, { rows, shape });
    const isNamed = [3, 5].includes(result.exit) && refusals.some((name) => REFUSALS[name].test(result.output));
    if (!isNamed) ledger.fail('stuck', `belt recover exited with ${result.exit}:\n${result.output}`);
  },
};

function* faultSets() {
  const names = Object.keys(FAULTS);
  for (const [at, name] of names.entries()) {
    yield [name];
    for (const other of names.slice(at + 1)) yield [name, other];
  }
}

/** Every `stride`th history. */
export function* recoverHistories(stride) {
  let index = 0;
  for (const [topology, shape] of Object.entries(TOPOLOGIES))
    for (const faults of faultSets()) {
      if (index++ % stride !== 0) continue;

      const steps = [
        ...start('db'),
        ...setUp(CREATE, WRITE, wait(15)),
        ...faults.flatMap((name) => FAULTS[name](shape)),
        wait(40),
        { do: 'follow-recover', refusals: faults.filter((name) => name in REFUSALS), shape },
      ];
      yield [`${topology}: ${faults.join(', and ')}`, { ...shape, steps }];
    }
}
