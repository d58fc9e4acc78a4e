/** `belt create` names its price, and accounts for every machine that it has ordered. */
import { cpSync } from 'node:fs';
import { expect, test } from 'vitest';

import { confirmCreate } from '../../../src/operations/machines/confirm-create.ts';
import { resolveCreateRequest } from '../../../src/operations/orders/create-request.ts';
import { executeCreate } from '../../../src/provision/create.ts';
import { StateStore } from '../../../src/state/store.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { stage } from '../../cli/line.ts';
import { MemoryCloud, memoryDriver } from '../../provision/memory-driver.ts';

/** Tags each machine with its order, as the real clouds do. */
class TaggingCloud extends MemoryCloud {
  onAdd = undefined;

  add(fields) {
    const machine = super.add({ ...fields, tags: { ...fields.tags, 'belt.order': fields.orderId } });
    this.onAdd?.(machine);
    return machine;
  }
}

const create = (on, ...flags) => on.belt('create', '512mb', 'node[1:3]', ...flags);

test('a script gets the price, and is not asked', async () => {
  using on = stage();
  const { exit, stderr } = await on.belt('create', '16gb', 'node[1:25]');
  expect([exit, stderr]).toEqual([0, expect.stringContaining('25 machines node[1:25] for 4.096 per hour')]);
});

test.each([
  ['512mb', 20, null],
  ['512mb', 21, 'ask_above_machines is 20'],
  ['16gb', 16, 'ask_above_price is 2.5'],
])('an operator who creates %s × %d is asked about: %s', async (size, count, limit) => {
  using on = stage();
  const questions = [];
  const choose = async ({ message }) => questions.push(message) === 0;
  const ports = { cwd: on.folder, env: {}, now: Date.now, signal: on.stop.signal };
  const ws = new Workspace(
    { ...ports, drivers: { local: memoryDriver(on.cloud) } },
    { ...SILENT, choose },
    {},
    'create',
  );
  const request = await resolveCreateRequest(ws, { size, ranges: [`node[1:${count}]`], timeout: '1m', spot: false });

  const failure = await confirmCreate(ws, request).catch((error) => error.code);
  expect([questions, failure]).toEqual(limit ? [[expect.stringContaining(limit)], 'protected'] : [[], undefined]);
});

test('a rollback finds a machine whose reply was lost', async () => {
  using on = stage(new TaggingCloud());
  on.cloud.dieAfter = 2;
  expect([(await create(on, '--rollback')).exit, on.cloud.names()]).toEqual([1, []]);
});

test('a rollback that cannot ask the cloud reports an unknown outcome, and the command that settles it', async () => {
  using on = stage(new TaggingCloud());
  on.cloud.dieAfter = 0;
  on.cloud.onAdd = () => (on.cloud.failingLists = 1);

  const { exit, stderr } = await create(on, '--rollback');
  expect([exit, stderr]).toEqual([4, expect.stringMatching(/may exist.*node\[1:3\].*next: belt rm 'node\[1:3\]'/s)]);
  expect(stderr).not.toContain('Rolled back');

  expect([(await on.belt('rm', 'node[1:3]', '--yes')).exit, on.cloud.names()]).toEqual([0, []]);
});

test('a rollback follows machines that do not start', async () => {
  using on = stage(new TaggingCloud());
  on.cloud.bootsSlowly = true;
  on.cloud.onAdd = ({ id, name }) => name === 'node2' && on.cloud.set(id, 'off');

  const { exit, stderr } = await create(on, '--rollback', '--timeout', '1ms');
  expect([exit, stderr, on.cloud.names()]).toEqual([1, expect.stringContaining('removed the 3 machines'), []]);
});

test('a rollback continues after an interruption', async () => {
  using on = stage(new TaggingCloud());
  on.cloud.onAdd = ({ name }) => name === 'node2' && on.stop.abort();

  const { stderr } = await create(on, '--rollback');
  expect([stderr, on.cloud.names()]).toEqual([expect.stringMatching(/removed 2 machines.*may exist.*node3/s), []]);
});

test('two computers that create the same names keep one machine of each', async () => {
  using first = stage(new TaggingCloud());
  using second = stage(first.cloud);
  await first.belt('create', '512mb', 'other');
  cpSync(first.folder, second.folder, { recursive: true });

  first.cloud.afterList = () => create(second);
  const { exit, stderr } = await create(first);

  expect([exit, stderr]).toEqual([0, expect.stringContaining('Another computer created node[1:3]')]);
  expect(first.cloud.names()).toEqual(['node1', 'node2', 'node3', 'other']);
  expect((await first.belt('ls', '--json')).stdout).toBe((await second.belt('ls', '--json')).stdout);
});

test('a full disk does not hide that machines were ordered', async () => {
  const cloud = new MemoryCloud();
  const write = async () => {
    if (cloud.machines.size > 0) throw Object.assign(new Error('ENOSPC: no space left'), { code: 'ENOSPC' });
  };
  const state = { machines: {}, orders: {}, hostKeys: {}, removals: {}, resizing: [] };
  const order = { id: 'a', driver: 'local', machines: [{ name: 'node1', region: 'a' }], resumed: false };
  const deps = {
    store: new StateStore('state.json', state, write),
    driver: memoryDriver(cloud),
    now: Date.now,
    signal: new AbortController().signal,
  };

  await expect(executeCreate({ existing: [], orders: [order] }, deps)).rejects.toMatchObject({
    code: 'partly',
    message: expect.stringMatching(/ENOSPC.*may be billed: node1/s),
  });
});
