import { afterAll, expect, test } from 'vitest';

import { Harness } from '../node/harness.ts';

const harness = new Harness();
afterAll(() => harness.close());

test('init succeeds after an attempt with invalid options', async () => {
  const mg0 = await harness.machine('mg0');
  await expect(harness.init(mg0, { mesh: '100.71.0.0/32' })).rejects.toMatchObject({ code: 'bad_request' });
  await harness.init(mg0, { mesh: '100.71.0.0/16' });
  expect((await harness.nodes(mg0)).map(({ name }) => name)).toEqual(['mg0']);
});
