/** How long a census waits for slow managers, in virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { Surveyor } from '../../../src/swarm/client/surveyor.ts';
import { answer, id, members, view } from './manager-answers.ts';

test.each([
  ['waits for a busy manager that the quorum requires', [0, 1_100, 9_000], ['mg0', 'mg1']],
  ['does not wait for a busy manager once it has a quorum', [0, 0, 1_100], ['mg0', 'mg1']],
  ['retries slow managers that the quorum requires', [0, 9_000, 60_000], ['mg0', 'mg1']],
  ['gives up on managers that do not answer', [0, 60_000, 60_000], ['mg0']],
])('a census %s', async (title, delays, reachable) => {
  vi.useFakeTimers();
  onTestFinished(() => vi.useRealTimers());
  const managers = members(['mg0', 'mg1', 'mg2']);
  const client = {
    identityOf: ({ machine }) => ({ role: 'manager', name: id(machine) }),
    async call({ machine }, _name, _params, { timeoutMs }) {
      const delayMs = delays[machine.at(-1)];
      await new Promise((resolve) => setTimeout(resolve, Math.min(delayMs, timeoutMs)));
      if (delayMs > timeoutMs) throw new BeltError('timeout', 'Timed out');
      return answer(machine, view({ members: managers })).health;
    },
  };
  const cache = {
    managers,
    isDestroyed: () => false,
    learnManagers: () => {},
    learnNetwork: () => {},
    addManagers: () => {},
  };
  const options = { cache, machines: new Map(), signal: new AbortController().signal };
  const survey = new Surveyor(options, client, (machine) => ({ machine, address: title })).surveyAll();
  await vi.runAllTimersAsync();
  expect((await survey).reachable).toEqual(reachable);
});
