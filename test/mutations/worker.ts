/** Runs each history that it receives in the lifecycle simulator, with one mutation or none. */
import { hash } from 'node:crypto';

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
  const { violation, trace } = await simulate(history, ignore && new RegExp(ignore));
  const visible = trace.map(({ exit, running, output }) => [exit, running, output?.replace(/\S*\d\S*/g, '')]);
  process.send({
    rule: violation?.rule,
    reached: Object.fromEntries(mutations.reached),
    digest: hash('sha1', JSON.stringify(visible)),
  });
});
process.send('ready');
