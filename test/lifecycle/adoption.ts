/**
 * A history can end with a detach and a new adoption, after which belt must find the current data without its record.
 * It can also end with the loss of the owner's folder, which a manager recreates.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';

import { Random } from '../sim/random.ts';
import { files, ROOT } from './runtime/files.ts';
import { EXIT } from '../../src/errors.ts';
import { readCurrent } from '../../src/state/home.ts';

const DEPLOY = { belt: 'deploy --healthy-for 2s --timeout 90s' };

export function withAdoptionSteps(seed, steps, services) {
  const random = new Random(seed, 'adoption');
  const event = random.chance(0.85) ? 'recreate-folder' : 'readopt';
  if (event !== 'readopt' && random.chance(0.9)) return steps;
  const service = random.pick(services);
  return [
    ...steps,
    { do: 'power-on' },
    { do: 'wait', seconds: 400 },
    { do: event, killAt: [random.int(1, 30), random.int(1, 30)] },
    { do: 'write' },
    { do: 'edit', service, set: { version: 100 } },
    DEPLOY,
    { belt: `volume move %${service} @spare --timeout 30s` },
    { do: 'write' },
    DEPLOY,
  ];
}

/** Kills the command before a change, reruns it if it had not ended, and returns whether it succeeded. */
async function killAndRerun(simulation, belt, change) {
  const exit = () => simulation.trace.findLast((entry) => entry.belt === belt).exit;
  await simulation.step({ belt, during: { change, step: { do: 'kill' } } });
  if (exit() === 'killed') await simulation.step({ belt });
  return exit() === 0;
}

const steadyTasks = (world) => world.running().flatMap(({ id, env }) => (env.includes('CRASH=1') ? [] : id));

function loseFolder({ world }) {
  const home = `${ROOT}/alice/shop/.belt`;
  const clusterName = readCurrent({ folder: home }).cluster;
  const keyFile = `${home}/${clusterName}/backup.key`;
  const read = (name) => readFileSync(`${home}/${clusterName}/${name}`, 'utf8');
  const backupKey = existsSync(keyFile) ? read('backup.key') : null;

  world.state.authority = { clusterName, roots: read('ca.crt'), keys: [read('ca.key')] };
  rmSync(home, { recursive: true });
  return { keyFile, backupKey };
}

function forgetDetached({ world }) {
  files.delete(`${ROOT}/alice/shop/belt.cluster.yml`);
  Object.assign(world.belt, { notes: {}, journal: [], reports: {} });
}

export const ADOPTION_EVENTS = {
  'forget-detached': forgetDetached,
  'lose-computer': loseFolder,
  'recreate-folder': async (simulation, { killAt }) => {
    const { world, ledger } = simulation;
    if (!world.leader || world.machines.some(({ isOn, isCutOff }) => !isOn || isCutOff)) return;

    const before = steadyTasks(world);
    const { keyFile, backupKey } = loseFolder(simulation);

    const belt = `swarm adopt ${world.leader.nodeAddress}`;
    const isComplete = await killAndRerun(simulation, belt, Math.ceil(killAt[0] / 2));
    // The cluster may still have the record of a machine that was destroyed.
    if (!isComplete && simulation.trace.findLast((entry) => entry.belt === belt).exit !== EXIT.partly)
      return ledger.fail('exit', 'The lost folder could not be recreated');
    if (!before.every((id) => steadyTasks(world).includes(id))) ledger.fail('untrue', 'The adoption restarted a task');
    if (backupKey !== null) writeFileSync(keyFile, backupKey);
  },
  readopt: async (simulation, { killAt }) => {
    const { world, ledger } = simulation;
    const steady = () => steadyTasks(world);
    const before = steady();
    if (!(await killAndRerun(simulation, 'cluster detach', killAt[0]))) return;
    if (world.machines.some(({ hasAgent }) => hasAgent)) ledger.fail('untrue', 'An agent is left after a detach');
    forgetDetached(simulation);
    if (!(await killAndRerun(simulation, `swarm adopt ${world.leader.nodeAddress}`, killAt[1])))
      ledger.fail('exit', 'The detached swarm could not be adopted');
    if (!before.every((id) => steady().includes(id))) ledger.fail('untrue', 'A detach or adoption restarted a task');
  },
};
