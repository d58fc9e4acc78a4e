/** The stand-in for ssh2's WebAssembly, with and without memory for it. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';

import { expect, test } from 'vitest';

const MODULE = path.join(import.meta.dirname, '../../scripts/optional-poly1305.cjs');
const SCRIPT = `require(process.argv[1])().then((loaded) => loaded.HEAPU8 ? 'loaded' : loaded.cwrap()()).catch(String).then(console.log)`;

// Node.js 24 adapts to `ulimit -v`, so a flag has to deny the memory.
test.each([
  [[], 'loaded'],
  [['--wasm-max-mem-pages=0'], 'Raise the limit with ulimit -v'],
])('with the flags %j', (flags, result) =>
  expect(String(execFileSync(process.execPath, [...flags, '-e', SCRIPT, MODULE], { env: {} }))).toContain(result),
);
