import { expect, test } from 'vitest';

import { stage } from '../../cli/line.ts';

test('names the selected machine if it has no Docker Engine', async () => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'n[1:3]');
  const reportedMachine = async (...args: string[]) =>
    /Docker Engine is not available on (\w+)/.exec((await fixture.belt(...args)).stderr)?.[1];
  expect(await reportedMachine('docker', 'ps')).toBe('n1');
  expect((await fixture.belt('docker', 'ps')).stderr).toContain('next: belt cluster new --driver docker second\n');
  await fixture.belt('active', 'n2');
  expect([await reportedMachine('docker', 'ps'), await reportedMachine('--host', 'n3', 'docker', 'ps')]).toEqual([
    'n2',
    'n3',
  ]);
});
