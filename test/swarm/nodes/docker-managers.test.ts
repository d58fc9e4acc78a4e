import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { confirmManagers, requireDockerManagers } from '../../../src/swarm/nodes/docker-managers.ts';

const row = (name, role, engine = 'docker') => ({ name, dockerId: name, role, becoming: null, engine });
const nodes = [row('mg0', 'manager'), row('mg1', 'manager'), row('sim', 'manager', 'none'), row('node1', 'worker')];
const listed = (ID, Reachability) => ({ ID, ManagerStatus: Reachability && { Reachability, Addr: '10.0.0.1:2377' } });

/** Each request to Docker takes the next state of mg1. */
function waitFor(states, forMs) {
  const engine = async () => {
    const state = states.shift();
    if (state instanceof Error) throw state;
    return [listed('mg0', 'reachable'), listed('mg1', state)];
  };
  const swarm = { cluster: async () => ({ nodes }), engine, forgetSurvey: () => undefined };
  return { swarm, signal: new AbortController().signal, looks: { forMs, everyMs: 0 } };
}

test('waits through the promotion and an election, but not for workers or nodes without an engine', async () => {
  const states = [null, new BeltError('engine', 'no leader'), 'unreachable', 'reachable', 'unread'];
  await requireDockerManagers(waitFor(states, 180_000), null);
  expect(states).toEqual(['unread']);
});

test('names the manager that Docker has not promoted', async () => {
  const error = { code: 'timeout', message: expect.stringContaining('list mg1 among') };
  await expect(requireDockerManagers(waitFor([null], -1), null)).rejects.toMatchObject(error);
  const joined = ['mg0', 'mg1'].map((name) => ({ name, ok: true, value: 1 }));
  expect(await confirmManagers(waitFor([null], -1), joined)).toMatchObject([{ ok: true }, { ok: false, error }]);
});
