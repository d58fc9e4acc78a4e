import { expect, test } from 'vitest';

import { recordRestarts, readRestarts } from '../../../src/swarm/records/restarts.ts';
import { notesInMemory } from './notes-in-memory.ts';

test('keeps a command’s restart records during a run of several days, and for a day after the last', async () => {
  const clock = { now: 0 };
  const swarm = notesInMemory(clock);
  const names = ['a', 'b', 'c'];
  for (const name of ['a', 'b']) {
    await recordRestarts(swarm, names, [name]);
    clock.now += 20 * 3_600_000;
  }
  await recordRestarts(swarm, ['a'], null);
  expect([await readRestarts(swarm, names), await readRestarts(swarm, ['a', 'b'])]).toEqual([['a', 'b'], []]);
  clock.now += 5 * 3_600_000;
  expect(await readRestarts(swarm, names)).toEqual([]);
});

test('refuses to overwrite a restart that was recorded at the same time', async () => {
  const swarm = notesInMemory();
  const names = ['a', 'b'];
  const results = await Promise.allSettled(names.map((name) => recordRestarts(swarm, names, [name])));
  expect(results).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'refused' } }]);
  expect(await readRestarts(swarm, names)).toEqual(['a']);
});
