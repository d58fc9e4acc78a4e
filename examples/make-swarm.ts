/**
 * Creates a swarm of three managers and two workers on simulated machines, then removes it. Use an empty directory for
 * each run, because belt does not form a second swarm in a cluster that has lost its managers.
 *
 * In a clone: `node --conditions=source examples/make-swarm.ts`
 */
import { createMachines, formSwarm, joinSwarm, removeMachines, type Workplace } from 'swarmbelt';

const workplace: Workplace = {
  driver: 'local',
  listener: {
    tell: ({ level, message }) => console.error(`${level}: ${message}`),
    // Confirms the removal at the end.
    ask: () => Promise.resolve(true),
  },
};

const { machines } = await createMachines(workplace, { size: '512mb', names: ['mg[0:2]', 'node[1:2]'] });
console.log(`${machines.length} machines`);

const managers = await formSwarm(workplace, { topology: '3/1', names: 'mg[0:2]' });
const workers = await joinSwarm(workplace, { by: 'mg0', names: 'node[1:2]' });
for (const outcome of [...managers, ...workers])
  console.log(`${outcome.name}: ${outcome.ok ? outcome.value.role : outcome.error.message}`);

await removeMachines(workplace, ['mg[0:2]', 'node[1:2]'], { force: true });
