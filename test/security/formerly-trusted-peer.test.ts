/** Threat: a peer that was trusted when the connection opened and no longer is. */
import { afterAll, beforeAll, expect, test } from 'vitest';

import { Harness, until } from '../swarm-agent/node/harness.ts';

let harness: Harness;
beforeAll(() => void (harness = new Harness()));
afterAll(() => harness.close());

test('a worker disconnects from a manager whose root CA it no longer trusts', async () => {
  const { workers } = await harness.cluster(1, 1);
  const agent = workers[0]!.agent!;
  const session = agent.session!;
  const beganAt = (): number => performance.now() - (session.current()?.sinceMs ?? Number.POSITIVE_INFINITY);
  await until(async () => session.current() !== null, 'the session is open');
  const reviewedAt = performance.now();
  session.review(() => true);
  session.review((certificate) => certificate.subject === 'nobody');
  await until(async () => beganAt() > reviewedAt, 'a new session is open');
  expect(session.current()?.manager).toBe(harness.machines.get('mg0')!.agent!.identity.certificate.name);
});
