/**
 * `belt recover` on the smaller side of a split network. An hour later the network heals, and every old machine is
 * powered on. db is on node1, clients write to it on both sides, and a schedule backs it up.
 */
import { PartitionRules } from './partition-rules.ts';
import { clock } from './runtime/clock.ts';
import { files, ROOT, writeFile } from './runtime/files.ts';
import { setUp, start, WRITE, wait } from './stories/steps.ts';
import { activeManager } from './world/controller.ts';
import { FORMER, Partition } from './world/partition.ts';

const RECOVERED = 'controller';
const RELOCATE_ALL = 'recover --relocate all=d,e,f';
const CHECK = 'keep --once --drain-timeout 30s';
/** The real controller checks more often. Healing waits for five minutes, so most of those checks change nothing. */
const EVERY_MS = { write: 20_000, check: 330_000, dueBackup: 30_000 };
/** The commands that one recovery may print. */
const COMMANDS_MAX = 4;

const ABC = ['a', 'b', 'c'];
/** The managers on the operator's side. mg0 leads, and shares its region with the database. */
const SPLITS = [
  { managers: 3, regions: ABC, near: [] },
  { managers: 3, regions: ABC, near: ['mg0'] },
  { managers: 3, regions: ABC, near: ['mg1'] },
  { managers: 3, regions: ABC, near: ['mg2'] },
  { managers: 4, regions: ABC, near: ['mg1', 'mg2'] },
  { managers: 5, regions: ABC, near: ['mg2'] },
  { managers: 5, regions: ABC, near: ['mg0', 'mg3'] },
];
/** The workers on the operator's side. */
const WORKERS = { 'no worker': [], 'the database': ['node1'], 'the other workers': ['node2', 'node3'] };
const REACH = { both: ['cloud', 'bucket'], cloud: ['cloud'], bucket: ['bucket'], neither: [] };
const CONTROLLERS = { former: [FORMER], recovered: [RECOVERED], both: [FORMER, RECOVERED] };

function limitReach({ state }, reach) {
  if (!reach.includes('cloud')) state.outage = { provider: 'docker', form: 'errors' };
  state.downRegions = ABC.filter((region) => reach.includes(`not ${region}`));
  if (!reach.includes('bucket')) state.storeFault = 'down';
}

/** A copy of the first operator's cluster folder stands in for a controller's decrypted project. */
function copyFolder(operator) {
  for (const file of files.keys()) if (file.startsWith(`${ROOT}/${operator}/`)) files.delete(file);
  for (const [file, { text, bytes }] of [...files])
    if (file.startsWith(`${ROOT}/alice/`) && !/\/lock$|belt\.cluster\.yml|\/journal\//.test(file))
      writeFile(file.replace('/alice', `/${operator}`), bytes ?? text);
}

/** Repeats `act` beside the history's steps, until the history ends. */
async function repeat({ world }, everyMs, act) {
  for (await clock.sleep(everyMs); !world.partition.hasEnded; await clock.sleep(everyMs)) await act();
}

async function check(simulation, operator) {
  const world = simulation.worldOf(operator);
  if (world.leader === undefined || activeManager(world) === undefined) return;

  // A controller that was installed after the split has the recovered cluster's files.
  const { controller } = activeManager(world);
  if (operator === RECOVERED && controller !== world.partition.installation) copyFolder(operator);
  if (operator === RECOVERED) world.partition.installation = controller;
  await simulation.interrupt(undefined, { belt: CHECK, by: operator });
}

function runController(simulation, operator) {
  const { belt } = simulation.worldOf(operator);
  let checkedAt = clock.now;
  // `belt recover` can wait for a backup that it has made due.
  const isAwaited = () =>
    operator === RECOVERED &&
    simulation.world.partition.isRecovering &&
    JSON.parse(belt.notes.backups?.text ?? '{}').dueAt <= clock.now;

  void repeat(simulation, EVERY_MS.dueBackup, async () => {
    if (clock.now - checkedAt < EVERY_MS.check && !isAwaited()) return;
    await check(simulation, operator);
    checkedAt = clock.now;
  });
}

const printedCommand = ({ output }) =>
  /^next: belt ((recover|swarm rebuild|backup restore).*)/m.exec(output)?.[1].replaceAll("'", '').replace(' --yes', '');

/** A restore leaves a group paused if its machines differ from the backup's. Only `belt apply` may change them. */
const hasEnded = ({ exit, output }) =>
  exit === 0 || (exit === 3 && /not protected yet:\n( .*restored from a backup.*\n)+(?! )/.test(output));

/** Runs a command, and each recovery command that belt then prints. Returns the last result. */
async function follow(simulation, first) {
  const commands = [first];
  let result = await simulation.step({ belt: first });

  for (let next = printedCommand(result); next !== undefined && result.exit !== 0; next = printedCommand(result)) {
    if (commands.includes(next) || commands.length > COMMANDS_MAX) break;
    commands.push(next);
    result = await simulation.step({ belt: next });
  }
  return result;
}

export const PARTITION_EVENTS = {
  split: (simulation, { near, reach, controllers }) => {
    const { world, ledger } = simulation;
    const rules = new PartitionRules(simulation);
    const partition = new Partition(world, ({ name }) => near.includes(name), rules);
    ledger.hasBranches = true;
    limitReach(world, reach.near);
    limitReach(partition.former, reach.former);

    copyFolder(FORMER);
    void repeat(simulation, EVERY_MS.write, () => rules.write());
    for (const operator of controllers) runController(simulation, operator);
  },
  /** With `mustEnd`, the cluster must be recovered afterwards. */
  'recover-side': async (simulation, { mustEnd }) => {
    const { world } = simulation;
    const { partition } = world;
    partition.isRecovering = true;
    const result = await follow(simulation, 'recover');
    // If belt leaves the decision to the operator, the operator insists on a swarm of their own.
    const hasManager = world.managers.some((node) => world.hostOf(node));
    if (!mustEnd && !partition.hasSuccessor) await follow(simulation, hasManager ? 'swarm rebuild' : RELOCATE_ALL);
    partition.isRecovering = false;

    // belt has warned that the former side could destroy machines, and has no repair for two swarms that are mixed.
    if (mustEnd && !hasEnded(result) && !partition.rules.wasDamaged)
      simulation.ledger.fail('stuck', `belt ${result.belt} exited with ${result.exit}:\n${result.output}`);
  },
  'start-controller': (simulation) => runController(simulation, RECOVERED),
  heal: ({ world }) => world.partition.heal(),
  'power-on-old': ({ world }) => {
    world.partition.rules.notePowerOn();
    for (const machine of world.machines) world.setPower(machine, true);
  },
  'expect-acknowledged': ({ world: { partition } }) => {
    partition.hasEnded = true;
    partition.rules.checkRows();
  },
};

function historyOf({ near: managers, ...shape }, workers, reach, controllers) {
  const steps = [
    ...start('db'),
    ...setUp('backup schedule --every 20m --to @bucket --keep last=1,daily=0,weekly=0 --timeout 1s'),
    ...setUp('keep --once', WRITE, wait(15)),
    { do: 'split', near: [...managers, ...workers], reach, controllers },
    wait(40),
    { do: 'recover-side' },
    wait(3_600),
    { do: 'heal' },
    wait(60),
    { do: 'power-on-old' },
    wait(400),
    ...(controllers.includes(RECOVERED) ? [] : [{ do: 'start-controller' }]),
    { do: 'recover-side', mustEnd: true },
    { belt: 'swarm status' },
    { do: 'expect-acknowledged' },
  ];
  return { ...shape, steps };
}

function* allHistories() {
  for (const split of SPLITS)
    for (const [workers, names] of Object.entries(WORKERS))
      for (const near of Object.keys(REACH))
        for (const former of Object.keys(REACH))
          for (const [controller, operators] of Object.entries(CONTROLLERS)) {
            // Without a controller, nothing on the former side uses the cloud or the bucket.
            if (!operators.includes(FORMER) && former !== 'both') continue;

            const side = `${split.near.join('+') || 'none'} of ${split.managers} with ${workers}`;
            const name = `${side}, reaches ${near}, former reaches ${former}, controller ${controller}`;
            yield [name, historyOf(split, names, { near: REACH[near], former: REACH[former] }, operators)];
          }
}

/** The operator has a manager, and cannot learn the state of a part of the former side. */
function* partlyKnownHistories() {
  for (const split of SPLITS.filter(({ near }) => near.length > 0))
    for (const [workers, names] of Object.entries(WORKERS)) {
      const side = `${split.near.join('+')} of ${split.managers} with ${workers}`;
      const history = (shape, near) => historyOf(shape, names, { near, former: REACH.both }, CONTROLLERS.both);

      for (const region of ABC)
        yield [`${side}, the API of ${region} is down`, history(split, [...REACH.both, `not ${region}`])];
      if (split.managers === 3 && !split.near.includes('mg1'))
        yield [`${side}, mg1 is an existing server`, history({ ...split, ownServer: 'mg1' }, REACH.both)];
    }
}

/** Every `stride`th history. */
export const partitionHistories = (stride) =>
  Iterator.concat(allHistories(), partlyKnownHistories()).filter((_history, index) => index % stride === 0);
