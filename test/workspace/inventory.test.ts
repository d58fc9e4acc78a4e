/** How the inventory behaves when a cloud does not respond, or the folder cannot be changed. */
import { cpSync } from 'node:fs';
import { expect, test } from 'vitest';

import { askClouds } from '../../src/workspace/inventory/clouds.ts';
import { refreshInventory } from '../../src/workspace/inventory/refresh.ts';
import { completeListener } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { stage } from '../cli/line.ts';
import { memoryDriver } from '../provision/memory-driver.ts';

function open(site, driver = memoryDriver(site.cloud)) {
  const warnings = [];
  const ports = { cwd: site.folder, env: {}, now: Date.now, signal: site.stop.signal, drivers: { local: driver } };
  const listener = completeListener({ tell: ({ code }) => warnings.push(code) });
  return { ws: new Workspace(ports, listener, {}, 'test'), warnings };
}

async function withHangingCloud(site) {
  await site.belt('create', '512mb', 'a');
  const list = (_tag, signal) =>
    new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  return open(site, Object.assign(memoryDriver(site.cloud), { list }));
}

test('continues with a warning if a cloud hangs', async () => {
  using site = stage();
  const { ws, warnings } = await withHangingCloud(site);
  expect(await askClouds(ws, ws.cluster(), { timeoutMs: 20 })).toBeNull();
  expect(warnings).toEqual(['driver_silent']);
});

test('stops when the user interrupts it', async () => {
  using site = stage();
  const { ws, warnings } = await withHangingCloud(site);
  site.stop.abort(new Error('Ctrl-C'));
  await expect(refreshInventory(ws, 'verified')).rejects.toThrow('Ctrl-C');
  expect(warnings).toEqual([]);
});

const unwritable = () => Promise.reject(Object.assign(new Error('read-only file system'), { code: 'EROFS' }));

test.each([
  ['a read-only folder', (ws) => Object.assign(ws, { change: unwritable })],
  ['a dry run', (ws) => ws.with({ dryRun: true })],
])('%s sees a colleague’s machine without storing it', async (_title, restrict) => {
  using site = stage();
  using colleague = stage(site.cloud);
  await site.belt('create', '512mb', 'a');
  cpSync(site.folder, colleague.folder, { recursive: true });
  await colleague.belt('create', '512mb', 'b');

  const ws = restrict(open(site).ws);
  expect((await refreshInventory(ws, 'listed')).answered).toEqual({ managers: false, clouds: true });
  expect(Object.keys(ws.with({}).cluster().state.machines)).toEqual(['a', 'b']);
  expect(Object.keys(open(site).ws.cluster().state.machines)).toEqual(['a']);
});
