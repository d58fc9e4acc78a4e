import { expect, test } from 'vitest';

import { stage } from '../../cli/line.ts';

test('names the selected machine if it has no Docker Engine', async () => {
  using on = stage();
  await on.belt('create', '512mb', 'n[1:3]');
  const why = async (...words: string[]) =>
    /Docker Engine is not available on (\w+)/.exec((await on.belt(...words)).stderr)?.[1];
  expect(await why('docker', 'ps')).toBe('n1');
  expect((await on.belt('docker', 'ps')).stderr).toContain('next: belt cluster new --driver docker second\n');
  await on.belt('active', 'n2');
  expect([await why('docker', 'ps'), await why('--host', 'n3', 'docker', 'ps')]).toEqual(['n2', 'n3']);
});
