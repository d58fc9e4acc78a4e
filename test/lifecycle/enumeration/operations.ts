/**
 * Every command and event that changes data, in twelve operations. An operation has variants with the same effect on
 * the data. A variant gets the simulation and the running database, and returns nothing if it does not apply. Otherwise
 * it returns its steps `before`, the `command` that a history may kill, its steps `after`, and the `rows` that the
 * database must then have.
 */
import { CREATE, DEPLOY, edit, lose, POWER_ON, RESTORE, wait } from '../stories/steps.ts';
import { backupsOf, earlierCopy, latestRows, spareNode, VOLUME } from './database.ts';

export const APPLY = 'apply --timeout 3m --drain-timeout 30s';
const ALLOW = '--allow-data-loss';
export const REPLACE = `--volume ${VOLUME} --overwrite`;
export const RESTORE_CLUSTER = `${RESTORE} --create --timeout 30s`;

const isAllOn = ({ world }) => world.machines.every(({ isOn }) => isOn);
const hasFullBackup = ({ ledger }) => ledger.backups.catalog().length > 0;
const turnOff = ({ machine }) => [{ do: 'power-off', node: machine.name }, wait(100)];

/** A node that is off and has data makes a backup partial. */
const backUp =
  (belt) =>
  (_, { rows }) => ({ command: { belt }, rows });

const restoreLatest = (command) => (simulation, current) => {
  const rows = latestRows(simulation, current.rows);
  return rows && { command, rows };
};

const moveBy = (stepsOf) => (simulation, current) => {
  const spare = spareNode(simulation, current);
  const steps = spare && stepsOf(current.machine.name, spare, simulation, current);
  return steps && { ...steps, rows: current.rows };
};

const failOver = (takeOver) => (simulation, current) => {
  const spare = spareNode(simulation, current);
  if (spare === undefined) return undefined;
  if (current.disk) return { before: turnOff(current), command: takeOver(spare), rows: current.rows };

  const rows = latestRows(simulation, current.rows);
  return rows && { before: turnOff(current), command: `backup restore ${REPLACE} --node ${spare}`, rows };
};

/** A deployment that may lose data prefers a node with an outdated copy to an empty one. */
function startOver(simulation, current, before) {
  const { machine, rows } = earlierCopy(simulation, current) ?? {};
  return { before, command: `${DEPLOY} ${ALLOW}`, rows: [], orRows: machine?.isOn ? rows : undefined, isFresh: true };
}

export const OPERATIONS = {
  'back up': [
    backUp(CREATE),
    (simulation, current) =>
      isAllOn(simulation) && hasFullBackup(simulation) && backUp(`${DEPLOY} --backup`)(simulation, current),
  ],
  archive: [backUp(`old archives ${VOLUME} --to @bucket`)],
  'restore the oldest': [
    (simulation) => {
      const [oldest] = backupsOf(simulation, { withArchives: false });
      return oldest && { command: `backup restore ${oldest.id} ${REPLACE}`, rows: oldest.data.rows };
    },
  ],
  'restore latest': [restoreLatest(`backup restore ${REPLACE}`)],
  move: [
    moveBy((_, spare) => ({ command: `volume move ${VOLUME} ${spare}` })),
    moveBy((node) => ({ command: `swarm drain ${node} --move-volumes`, after: [`swarm activate ${node}`] })),
    moveBy((node, spare, simulation) => {
      const command = `swarm remove ${node} --destroy --move-volumes`;
      return isAllOn(simulation) && spare && { command, after: [APPLY] };
    }),
    moveBy((node, _, simulation, { disk, machine }) => {
      // belt refuses to remove a node that has other data.
      const hasOnlyDisk = disk && Object.keys(machine.volumes).every((name) => name === VOLUME);
      return hasOnlyDisk && isAllOn(simulation) && { command: `rm ${node}`, after: [APPLY] };
    }),
  ],
  'fail over': [
    // The controller also reports the nodes that it does not replace, so it may exit with an error.
    failOver(() => ({ belt: 'keep --once --drain-timeout 30s' })),
    failOver((spare) => `volume move ${VOLUME} ${spare}`),
  ],
  'go back': [
    (simulation, current) => {
      const { disk, machine, rows } = earlierCopy(simulation, current) ?? {};
      if (machine && !current.disk)
        return { before: POWER_ON, command: `swarm label ${machine.name} belt.volume.${VOLUME}=true`, rows };
      if (disk === undefined) return undefined;

      const isNear = ({ name, isOn, listed }) => isOn && name.startsWith('node') && listed.region === disk.region;
      const node = [current.machine, ...simulation.world.machines].find(isNear);
      return node && { command: `disk use ${disk.key.slice(0, 8)} ${node.name} --volume ${VOLUME}`, rows };
    },
  ],
  'start over': [
    (simulation, current) => {
      const { machine, disk } = current;
      const remove = disk ? `disk rm ${disk.key.slice(0, 8)}` : `volume rm ${VOLUME} --node ${machine.name}`;
      return startOver(simulation, current, ['stack rm shop', wait(10), `${remove} ${ALLOW}`]);
    },
    (simulation, current) =>
      !current.disk && spareNode(simulation, current) && startOver(simulation, current, turnOff(current)),
  ],
  redeploy: [
    (_, { rows }) => ({ before: ['stack rm shop'], command: DEPLOY, rows }),
    (_, { rows }) => ({ command: 'service restart db --healthy-for 2s', rows }),
    (_, { machine, rows }) => ({ command: `restart ${machine.name}`, after: [wait(30)], rows }),
    ({ trace }, { rows }) => ({
      before: [edit('db', { version: trace.length }), DEPLOY],
      command: 'stack rollback shop --healthy-for 2s',
      rows,
    }),
  ],
  'copy to a new disk': [
    ({ world }, { disk, rows }) => {
      if (!disk) return { before: [edit('db', { disk: 10 })], command: DEPLOY, rows };

      const isFar = ({ name, isOn, listed }) => isOn && name.startsWith('node') && listed.region !== disk.region;
      const node = world.machines.find(isFar);
      return node && { command: `volume move ${VOLUME} ${node.name}`, rows };
    },
  ],
  'lose the managers': [
    (simulation, { rows }) => {
      const survivors = simulation.world.machines.map(({ name }) => name).filter((name) => name.startsWith('node'));
      const before = [lose({ survivors, keepsFolder: true }), ...POWER_ON];
      return hasFullBackup(simulation) && { before, command: RESTORE_CLUSTER, rows };
    },
  ],
  'remove backups': [
    (simulation, { rows }) =>
      simulation.ledger.backups.catalog().length > 1 && {
        command: 'backup prune --keep last=1,daily=0,weekly=0',
        rows,
      },
    (simulation, { rows }) =>
      simulation.ledger.backups.catalog().length > 1 && { command: `backup rm @newest ${ALLOW}`, rows },
  ],
};

/** Only a declared volume can get a disk, and `belt volume` neither moves, archives nor removes a bind mount. */
function suitsMount(plan, { edits: { db } }) {
  const steps = JSON.stringify([plan.before, plan.command]);
  if (db.mount === 'bind' && /"volume |--move-volumes/.test(steps)) return false;
  return db.mount === undefined || !steps.includes('"disk":');
}

/** The variants take turns with the position in the tree. A variant that does not apply yields to the next one. */
export function planOperation(name, turn, simulation, current) {
  const variants = OPERATIONS[name];
  for (const at of variants.keys()) {
    const plan = variants[(turn + at) % variants.length](simulation, current);
    if (plan && suitsMount(plan, simulation)) return { before: [], after: [], ...plan };
  }
  return undefined;
}
