import { createServer } from 'node:http';
import { duplexPair } from 'node:stream';
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { confirmManagers, requireDockerManagers } from '../../../src/swarm/nodes/docker-managers.ts';

const row = (name, role, engine = 'docker') => ({ name, dockerId: name, role, becoming: null, engine });
const nodes = [row('mg0', 'manager'), row('mg1', 'manager'), row('sim', 'manager', 'none'), row('node1', 'worker')];
const listed = (ID, Reachability) => ({
  ID,
  ManagerStatus: Reachability && { Reachability, Leader: ID === 'mg0', Addr: '10.0.0.1:2377' },
});

/**
 * Each list takes the next state of mg1. `lag` is the number of writes that mg1 has not applied, and `unreported` the
 * number that it applies before it starts to report events.
 */
function waitFor(states, forMs, { lag = 0, commits = true, unreported = 0 } = {}) {
  const versions = { mg0: 5, mg1: 5 };
  const streams = [];
  const report = () => {
    if (versions.mg1 <= 5 + unreported) return;
    for (const response of streams.splice(0)) response.end(`{"timeNano":${(versions.mg1 - lag) * 1e9}}\n`);
  };
  const engine = async ({ method, path }) => {
    const id = path.split('/')[2];
    if (method === 'POST' && !commits) throw new BeltError('engine', 'The swarm does not have a leader');
    if (method === 'POST') versions[id] += 1;
    report();
    if (id)
      return { Version: { Index: versions[id] }, UpdatedAt: new Date(versions[id] * 1000).toISOString(), Spec: {} };

    const state = states.shift();
    if (state instanceof Error) throw state;
    return [listed('mg0', 'reachable'), listed('mg1', state)];
  };
  const events = createServer((_, response) => {
    streams.push(response);
    report();
  });
  const connect = async () => {
    const [client, server] = duplexPair();
    events.emit('connection', server);
    return Object.assign(client, { setTimeout: () => undefined });
  };
  const cluster = async (call) => (call === 'cluster.nodes' ? { nodes } : { text: null, revision: 0, now: 0 });
  const swarm = { cluster, engine, connect, forgetSurvey: () => undefined };
  return { swarm, signal: new AbortController().signal, looks: { forMs, everyMs: 0 } };
}

test('waits through the promotion and an election, but not for workers or nodes without an engine', async () => {
  const states = [null, new BeltError('engine', 'no leader'), 'unreachable', 'reachable', 'unread'];
  await requireDockerManagers(waitFor(states, 180_000), null);
  expect(states).toEqual(['unread']);
});

test('names the manager that Docker has not promoted', async () => {
  const error = { code: 'timeout', message: expect.stringContaining('promote mg1.') };
  await expect(requireDockerManagers(waitFor([null], -1), null)).rejects.toMatchObject(error);
  const joined = ['mg0', 'mg1'].map((name) => ({ name, ok: true, value: 1 }));
  expect(await confirmManagers(waitFor([null], -1), joined)).toMatchObject([{ ok: true }, { ok: false, error }]);
});

test.each([{ lag: 1 }, { commits: false }])('a reachable manager does not count with %o', async (fault) => {
  await expect(requireDockerManagers(waitFor(['reachable'], -1, fault), ['mg1'])).rejects.toMatchObject({
    code: 'timeout',
    message: expect.stringContaining('write did not reach mg1'),
  });
});

test('repeats the write within one attempt if the new manager does not report the first one', async () => {
  const wait = waitFor(['reachable'], -1, { unreported: 1 });
  const joined = [{ name: 'mg1', ok: true, value: 1 }];
  expect(await confirmManagers(wait, joined)).toEqual(joined);
});
