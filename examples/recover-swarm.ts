/**
 * Recovers a cluster after any loss, in the way that loses least. Prints the plan, and changes nothing without `--yes`.
 * In an empty directory, specify the backups and their key, from which belt recreates the folder and the cluster file.
 *
 * In a clone: `node --conditions=source examples/recover-swarm.ts [--yes] [BACKUPS KEY]`
 */
import { parseArgs } from 'node:util';

import { previewRecover, recover, type Workplace } from 'swarmbelt';

const { values, positionals } = parseArgs({ options: { yes: { type: 'boolean' } }, allowPositionals: true });
const [from, identity] = positionals;
const request = from === undefined || identity === undefined ? {} : { from, identity };

const place: Workplace = {
  signal: AbortSignal.timeout(30 * 60_000),
  // belt only restores a backup if the newer state or data is lost.
  allowDataLoss: true,
  listener: {
    tell: ({ level, message }) => console.error(`${level}: ${message}`),
    ask: ({ code }) => Promise.resolve(code === 'recover'),
  },
};

const { steps } = await (values.yes ? recover(place, request) : previewRecover(place, request));
for (const step of steps) console.log(`${step.do} ${step.on.join(',')}: ${step.why}`);

if (steps.length === 0) console.log('The cluster is healthy.');
else console.log(values.yes ? 'Recovered the cluster.' : 'Pass --yes to run these steps.');
