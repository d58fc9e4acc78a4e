import { expect, test } from 'vitest';

import { targetsOf } from '../../src/operations/recovery/relocate/run-relocation.ts';

const targets = (...moves) => targetsOf({ relocation: { moves } });

test('a relocation orders its machines again only if a target has changed', () => {
  const manager = { name: 'mg0', to: 'd' };
  const worker = { name: 'node1', to: 'e' };

  expect(targets(worker, manager)).toBe(targets(manager, worker));
  expect(targets(manager, { ...worker, to: 'f' })).not.toBe(targets(manager, worker));
});
