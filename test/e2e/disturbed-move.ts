/**
 * `disturbed-move.ts VOLUME NODE NOTE COMMAND`: moves a volume, and runs a shell command at the first progress note
 * that matches NOTE. The move does not continue meanwhile, so `kill -9 $PPID` hits exactly that point.
 */
import { execSync } from 'node:child_process';

import { moveVolume } from '../../src/library.ts';

const [volume, to, pattern, command] = process.argv.slice(2);
let hasRun = false;
const report = ({ note = '' }) => {
  if (hasRun || !new RegExp(pattern).test(note)) return;
  hasRun = true;
  execSync(command);
};
const listener = { during: (_task, act) => act(report) };
await moveVolume({ listener }, { volume, to, timeout: '2m' }).catch(({ code, message }) => {
  console.error(`${code}: ${message}`);
  process.exitCode = 1;
});
