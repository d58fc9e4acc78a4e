/**
 * `npm run suite -- security` runs the full attacks in this folder with a new seed. `npm run suite -- security --load`
 * floods a cluster of real agents during writes (load.ts).
 */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

import { underLoad } from './load.ts';

const { values } = parseArgs({
  options: {
    load: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '30' },
    connections: { type: 'string', default: '8000' },
  },
});
if (values.load) {
  const passed = await underLoad(Number(values.seconds), Number(values.connections), (line) => console.log(line));
  process.exitCode = passed ? 0 : 1;
} else {
  const tests = fileURLToPath(new URL('../../scripts/test.ts', import.meta.url));
  const env = { ...process.env, BELT_ATTACKS: 'long' };
  process.exitCode = spawnSync(process.execPath, [tests, 'test/security'], { stdio: 'inherit', env }).status ?? 1;
}
