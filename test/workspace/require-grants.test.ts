/** A caller that forgets to ask cannot delete anything in a cloud. */
import { expect, test } from 'vitest';

import { deleteSnapshot, destroyDisk, destroyMachine, Grants } from '../../src/planning/steps/grants.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { stage } from '../cli/line.ts';
import { memoryDriver } from '../provision/memory-driver.ts';

const { signal } = new AbortController();

async function open(fixture, env = {}) {
  await fixture.belt('create', '512mb', 'node[1:2]');
  const deleted = [];
  const remove = async (_cluster, what) => deleted.push(what);
  const local = { ...memoryDriver(fixture.cloud), disks: { remove }, snapshots: { remove } };
  const ports = { cwd: fixture.folder, env, now: Date.now, signal, drivers: { local } };
  const ws = new Workspace(ports, SILENT, {}, 'test');
  return { ws, deleted, driver: await ws.driver('local'), ...ws.cluster().state.machines };
}

test('destroys only the machines that are granted', async () => {
  using fixture = stage();
  const { ws, driver, node1, node2 } = await open(fixture);
  ws.with({}).grants.add([destroyMachine(node1)], 'confirmed');

  await expect(driver.destroy([node1.id, node2.id], signal)).rejects.toMatchObject({
    code: 'protected',
    message: expect.stringContaining('destroy machine node2'),
  });
  expect(fixture.cloud.machines.size).toBe(2);

  await driver.destroy([node1.id], signal);
  expect([...fixture.cloud.machines.keys()]).toEqual([node2.id]);
});

test('deletes a disk or snapshot only with its grant', async () => {
  using fixture = stage();
  const { ws, deleted } = await open(fixture);
  const object = { driver: 'local', id: 'x', name: 'x' };
  const removeDisk = async () => (await ws.beside('local', 'disks')).remove(ws.cluster().tag, object, signal);
  const removeSnapshot = async () => (await ws.beside('local', 'snapshots')).remove(ws.cluster().tag, [object], signal);

  await expect(removeDisk()).rejects.toMatchObject({ code: 'protected' });
  ws.grants.add([destroyDisk(object)], 'confirmed');
  await removeDisk();
  await expect(removeSnapshot()).rejects.toMatchObject({ code: 'protected' });
  ws.grants.add([deleteSnapshot(object)], 'confirmed');
  await removeSnapshot();
  expect(deleted).toEqual([object, [object]]);
});

test.each(['confirmed', 'requested', 'policy'])('a protected cluster overrides a %s grant', async (source) => {
  using fixture = stage();
  const { ws, driver, node1 } = await open(fixture, { BELT_PROTECTED: 'true' });
  ws.grants.add([destroyMachine(node1)], source);

  await expect(driver.destroy([node1.id], signal)).rejects.toThrow('is protected');
  expect(fixture.cloud.machines.size).toBe(2);
});

test('a grant does not cover a later machine with a reused ID', () => {
  const first = { name: 'web1', driver: 'azure', id: 'vm/web1', createdAt: '2027-01-01T00:00:00Z', tags: {} };
  const later = destroyMachine({ ...first, createdAt: '2027-01-02T00:00:00Z' });
  const grants = new Grants();
  grants.add([destroyMachine(first)], 'confirmed');

  expect(grants.missing([destroyMachine(first), later])).toEqual([later]);
});
