import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

const SOURCE = new URL('../../scripts/packages/act-as-node.ts', import.meta.url);
const PRINT = 'console.log(process.argv.slice(1))';

test.each([
  [['--version']],
  [['--max-semi-space-size=8', 'file.mjs', 'run', '--root', '/']],
  [['-e', `console.log(typeof http.get, typeof require('node:dns').lookup); ${PRINT}`, '--', 'name']],
  [['--input-type=module', '-e', `import fs from 'node:fs'; await fs.promises.stat('.'); ${PRINT}`, 'a', '--server']],
])('the single binary prints the same as Node.js for %j', (args) => {
  const cwd = mkdtempSync(`${tmpdir()}/belt-as-node-`);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(`${cwd}/file.mjs`, PRINT);
  writeFileSync(`${cwd}/binary.mjs`, `import { actAsNode } from '${SOURCE}'; await actAsNode(process.argv.slice(2));`);
  const node = (...words) => execFileSync(process.execPath, words, { cwd, encoding: 'utf8', stdio: 'pipe' });

  expect(node('binary.mjs', ...args)).toBe(node(...args));
});
