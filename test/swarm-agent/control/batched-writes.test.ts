import { beforeEach, expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { BatchedWrites } from '../../../src/swarm-agent/control/batched-writes.ts';
import type { Change } from '../../../src/swarm-agent/store/commands.ts';
import { ManualClock } from '../../clock.ts';

const keyOf = (node: string): Change => ({ type: 'mesh.key', node, key: node });
/** The nodes of each write. */
let written: string[][];
let clock: ManualClock;
let writes: BatchedWrites;
let failure: BeltError | null;

beforeEach(() => {
  written = [];
  clock = new ManualClock();
  failure = null;
  const write = (_id: string, change: Change): Promise<number> => {
    const nodes = (change.type === 'all' ? change.changes : [change]).map((one) =>
      'node' in one ? `${one.node}` : '',
    );
    written.push(nodes);
    if (nodes.includes('thief')) return Promise.reject(new BeltError('refused', 'that key is another’s'));
    return failure === null ? Promise.resolve(1) : Promise.reject(failure);
  };
  writes = new BatchedWrites({ write }, clock);
});

const write = (node: string): Promise<string> =>
  writes.write(keyOf(node)).then(
    () => 'written',
    (error: BeltError) => error.code,
  );

test('writes the first change immediately, and batches those that follow soon after', async () => {
  expect(await write('a')).toBe('written');
  const others = Promise.all(['b', 'c', 'd'].map(write));
  await clock.pass(99);
  expect(written).toEqual([['a']]);
  await clock.pass(1);
  expect(written).toEqual([['a'], ['b', 'c', 'd']]);
  expect(await others).toEqual(['written', 'written', 'written']);
});

test('a refused change does not fail the rest of its batch', async () => {
  const all = Promise.all(['a', 'thief', 'b'].map(write));
  expect(await all).toEqual(['written', 'refused', 'written']);
  expect(written).toEqual([['a', 'thief', 'b'], ['a'], ['thief'], ['b']]);
});

test('fails the whole batch without quorum, and still attempts the next change', async () => {
  failure = new BeltError('no_quorum', 'no manager is reachable', { retryable: true });
  expect(await Promise.all(['a', 'b'].map(write))).toEqual(['no_quorum', 'no_quorum']);
  failure = null;
  const next = write('a');
  await clock.pass(100);
  expect(await next).toBe('written');
  expect(written).toEqual([['a', 'b'], ['a']]);
});

test('writes changes beyond the batch limit individually', async () => {
  await Promise.all(Array.from({ length: 258 }, (_, at) => write(`n${at}`)));
  expect(written.map(({ length }) => length).sort((a, b) => a - b)).toEqual([1, 1, 256]);
});
