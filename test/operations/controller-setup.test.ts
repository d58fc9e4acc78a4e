import { expect, test } from 'vitest';

import { changedSetup, setupIn, withSetup } from '../../src/operations/controller/setup.ts';

const RELEASED = {
  cluster: 'shop',
  env: { BELT_HETZNER_TOKEN: 'old', TOKEN: 'a', OTHER: 'b' },
  files: { 'files/hook': 'eA==' },
  hook: '{controller}/files/hook',
};
const COLLECTED = { env: { BELT_HETZNER_TOKEN: 'new' }, files: {}, hook: null };
const reinstalled = (change) => {
  const setup = changedSetup(setupIn(RELEASED, { everyMs: 5_000, drainMs: 1 }), { heals: true, ...change }, COLLECTED);
  return withSetup({ ...COLLECTED, cluster: 'shop' }, setup);
};

test("a reinstallation replaces the credentials, and keeps an earlier release's hook, variables and interval", () => {
  const secrets = reinstalled({});
  expect(secrets).toMatchObject({ ...RELEASED, env: { ...RELEASED.env, BELT_HETZNER_TOKEN: 'new' } });
  expect(setupIn(secrets, {})).toMatchObject({ everyMs: 5_000 });
  expect(setupIn(secrets, {}).env).toEqual({ TOKEN: 'a', OTHER: 'b' });
});

test('a reinstallation removes a hook or variable on request', () => {
  const { env, hook, files } = reinstalled({ hook: null, env: ['TOKEN='] });
  expect([env, hook, Object.keys(files)]).toEqual([{ BELT_HETZNER_TOKEN: 'new', OTHER: 'b' }, null, ['setup.json']]);
});
