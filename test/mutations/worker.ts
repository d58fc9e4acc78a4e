/** Runs each history that it receives in the lifecycle simulator, with one mutation or none. */
import { installRuntime } from '../lifecycle/runtime/install.ts';
import { mutations } from './switch.ts';

installRuntime([]);
const { simulate } = await import('../lifecycle/simulation.ts');
const { explore } = await import('../lifecycle/enumeration/explore.ts');

/** One part of the enumeration. */
async function enumerate(part) {
  let violation;
  const onResult = (_path, { ledger }) => {
    violation ??= ledger.violation;
  };
  await explore({ depth: 1, part, only: '', onResult });
  return { violation };
}

process.on('message', async ({ history, id, ignore }) => {
  // The simulator keeps each cluster that it has created, so no mutation may affect that.
  mutations.active = 0;
  await simulate({ ...history, steps: [] });

  mutations.active = id;
  mutations.reached.clear();
  const { violation, transcript } = await (history.part
    ? enumerate(history.part)
    : simulate(history, ignore && new RegExp(ignore)));
  process.send({ rule: violation?.rule, reached: Object.fromEntries(mutations.reached), transcript });
});
process.send('ready');
