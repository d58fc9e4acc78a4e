import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { expect, onTestFinished, test } from 'vitest';

import { createMachines, formSwarm, type Listener, removeMachines } from '../src/library.ts';

const pathOf = (file: string): string => fileURLToPath(new URL(`../${file}`, import.meta.url));

/** Creates a temporary folder that is removed after the test. */
function emptyFolder(): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-library-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

test('the example creates and removes a swarm', () => {
  const args = ['--conditions=source', pathOf('examples/make-swarm.ts')];
  const { stdout, stderr, status } = spawnSync(process.execPath, args, { cwd: emptyFolder(), encoding: 'utf8' });
  expect({ stdout, status }, stderr).toEqual({
    stdout: '5 machines\nmg0: manager\nmg1: manager\nmg2: manager\nnode1: worker\nnode2: worker\n',
    status: 0,
  });
});

test('rejects invalid input with an error code before creating anything', async () => {
  const options = { folder: emptyFolder(), driver: 'local', env: {} };
  await expect(createMachines(options, { size: '3 parsecs', names: 'node[3:1]' })).rejects.toMatchObject({ exit: 2 });
  await expect(createMachines({ ...options, driver: 'moon' }, { size: '1gb', names: 'a' })).rejects.toMatchObject({
    code: 'config',
  });
});

test('reports an abort as interrupted, and errors as rejections', async () => {
  const options = { folder: emptyFolder(), driver: 'local', env: process.env };
  const names = 'a[1:2]';
  await expect(
    createMachines({ ...options, signal: AbortSignal.abort() }, { size: '512mb', names }),
  ).rejects.toMatchObject({ code: 'interrupted' });
  const stop = new AbortController();
  const listener: Partial<Listener> = {
    during: ({ code }, action) => {
      if (code === 'create') stop.abort();
      return action(() => undefined);
    },
  };
  const interrupted = await createMachines({ ...options, signal: stop.signal, listener }, { size: '512mb', names });
  expect([interrupted.machines, interrupted.failure?.code]).toEqual([[], 'interrupted']);
  await expect(formSwarm(options, { topology: '1/1', names: 'a[2:1]' })).rejects.toMatchObject({ code: 'range' });
});

test('destroys nothing without confirmation', async () => {
  const options = { folder: emptyFolder(), driver: 'local', env: process.env };
  await createMachines(options, { size: '512mb', names: 'a' });
  await expect(removeMachines(options, 'a')).rejects.toMatchObject({ code: 'protected' });
  const confirming = { ...options, listener: { ask: () => Promise.resolve(true) } };
  expect(await removeMachines(confirming, 'a')).toMatchObject([{ name: 'a', ok: true }]);
});
