import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { sharedKey } from '../../../src/swarm/stacks/objects.ts';

/** An engine that, like Docker, rejects a second config of one name. */
function engineWithConfigs() {
  const configs = [];
  const engine = async ({ method, body }) => {
    if (method === 'GET') return [...configs];
    if (configs.some(({ Spec }) => Spec.Name === body.Name))
      throw new BeltError('engine', `Docker on mg0 reported: config ${body.Name} already exists`);
    configs.push({ ID: `id${configs.length}`, Version: { Index: 1 }, Spec: { ...body, Labels: {} } });
    return {};
  };
  return { configs, engine };
}

test('a command and the controller that create a key at the same time both use the stored one', async () => {
  const swarm = engineWithConfigs();
  const keys = await Promise.all([sharedKey(swarm, 'key', true), sharedKey(swarm, 'key', true)]);

  const stored = Buffer.from(swarm.configs[0].Spec.Data, 'base64');
  expect(keys).toEqual([stored, stored]);
});

test('a key that Docker has not stored is not used', async () => {
  const failure = new BeltError('engine', 'Docker on mg0 reported: no space left on device');
  const engine = async ({ method }) => (method === 'GET' ? [] : Promise.reject(failure));

  await expect(sharedKey({ engine }, 'key', true)).rejects.toBe(failure);
});
