import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { Swarm } from '../../../src/swarm/client/swarm.ts';

test('a revocation has not reached every machine if the managers did not answer', async () => {
  const swarm = { learnRevoked: () => Promise.reject(new BeltError('timeout', 'Timed out')) };
  expect(await Swarm.prototype.tellRevoked.call(swarm)).toBeNull();
});
