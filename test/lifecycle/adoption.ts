/** A history can end with a detach and a new adoption, after which belt must find the current data without its record. */
import { Random } from '../sim/random.ts';
import { files, ROOT } from './runtime/files.ts';

const DEPLOY = { belt: 'deploy --healthy-for 2s --timeout 90s' };

export function withAdoptionSteps(seed, steps, services) {
  const random = new Random(seed, 'adoption');
  if (random.chance(0.85)) return steps;
  const service = random.pick(services);
  return [
    ...steps,
    { do: 'power-on' },
    { do: 'wait', seconds: 400 },
    { do: 'readopt', killAt: [random.int(1, 30), random.int(1, 30)] },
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

export const ADOPTION_EVENTS = {
  readopt: async (simulation, { killAt }) => {
    const { world, ledger } = simulation;
    const steady = () => world.running().flatMap(({ id, env }) => (env.includes('CRASH=1') ? [] : id));
    const before = steady();
    if (!(await killAndRerun(simulation, 'cluster detach', killAt[0]))) return;
    if (world.machines.some(({ hasAgent }) => hasAgent)) ledger.fail('untrue', 'An agent is left after a detach');
    files.delete(`${ROOT}/alice/shop/belt.cluster.yml`);
    Object.assign(world.belt, { notes: {}, journal: [], reports: {} });
    if (!(await killAndRerun(simulation, `swarm adopt ${world.leader.nodeAddress}`, killAt[1])))
      ledger.fail('exit', 'The detached swarm could not be adopted');
    if (!before.every((id) => steady().includes(id))) ledger.fail('untrue', 'A detach or adoption restarted a task');
  },
};
