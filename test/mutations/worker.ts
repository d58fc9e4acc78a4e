/** Runs each history that it receives in the lifecycle simulator, with one mutation or none. */
import { installRuntime } from '../lifecycle/runtime/install.ts';
import { mutations } from './switch.ts';

installRuntime([]);
const { simulate } = await import('../lifecycle/simulation.ts');

process.on('message', async ({ history, id, ignore }) => {
  // The simulator keeps each cluster that it has created, so no mutation may affect that.
  mutations.active = 0;
  await simulate({ ...history, steps: [] });

  mutations.active = id;
  mutations.reached.clear();
  const { violation, transcript } = await simulate(history, ignore && new RegExp(ignore));
  process.send({ rule: violation?.rule, reached: Object.fromEntries(mutations.reached), transcript });
});
process.send('ready');
