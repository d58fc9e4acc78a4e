/** What a deployment does if nobody answers its questions, or Docker does not answer. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { pushToFolder } from '../../../src/operations/engines/push-image.ts';
import { runDocker } from '../../../src/operations/engines/run-docker.ts';
import { chooseVariables } from '../../../src/operations/stacks/rollback-variables.ts';
import { EMPTY_STORE, editStore } from '../../../src/planning/variables/store.ts';
import { convert } from '../../planning/stacks/project.ts';

test('a rollback guesses neither the earlier nor the current value of a variable', async () => {
  const set = (store, value) => editStore(store, { values: new Map([['PASSWORD', value]]) });
  const { file } = convert({ environment: { PASSWORD: 'leaked' } });
  const rollback = {
    target: { number: 1, file, origin: { stored: { revision: 1 } } },
    store: set(set(EMPTY_STORE, 'leaked'), 'rotated'),
  };
  const ws = { listener: { choose: async () => null }, tell: () => undefined };

  await expect(chooseVariables(ws, rollback)).rejects.toMatchObject({
    code: 'usage',
    next: expect.stringContaining('--variables current'),
  });
  expect((await chooseVariables(ws, { ...rollback, choice: 'release' })).file).toBe(file);
});

/** A client whose `push` and `version` never end. */
function hangingDocker() {
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-push-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const script = `#!/bin/sh
echo "$1" >>calls
case $1 in context) echo unix:///run/docker.sock ;; push | version) exec sleep 600 ;; esac
`;
  writeFileSync(path.join(cwd, 'docker'), script, { mode: 0o755 });
  return { cwd, env: { PATH: `${cwd}:${process.env.PATH}` }, signal: new AbortController().signal };
}

test.runIf(process.platform === 'linux')('an export gives up a stalled push, and removes its tag', async () => {
  const ports = hangingDocker();
  const options = { folder: ports.cwd, sizeIfKnown: async () => null, idleMs: 200 };

  expect(await pushToFolder(ports, { Id: 'web', RepoTags: ['web:latest'] }, options)).toBeNull();
  expect(readFileSync(path.join(ports.cwd, 'calls'), 'utf8')).toMatch(/image\n$/);
});

test('a call to an engine that hangs times out', async () => {
  await expect(runDocker(hangingDocker(), ['version'], { timeoutMs: 50 })).rejects.toMatchObject({ code: 'timeout' });
});
