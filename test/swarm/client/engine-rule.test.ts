/** The rule for Docker's answers. The simulator's `--upsets` applies it to whole commands. */
import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { ANSWER_LOST, reasonOf } from '../../../src/swarm/client/engine-call.ts';
import { askEngines } from '../../../src/swarm/client/engine-rule.ts';
import { withCheckedNetworks } from '../../../src/swarm/client/network-answers.ts';
import { isSameSpec } from '../../../src/swarm/client/own-write.ts';
import { removeUnlessInUse } from '../../../src/swarm/stacks/objects.ts';

const { signal } = new AbortController();
const docker = (status, message) =>
  new BeltError('engine', message, { reason: reasonOf(message), retryable: status >= 500 });
const LOST = new BeltError('unreachable', 'socket hang up', { reason: ANSWER_LOST });
const EXISTS = docker(409, 'rpc error: code = AlreadyExists desc = name conflicts with an existing object');
const OUTDATED = docker(500, 'rpc error: code = Unknown desc = update out of sequence');
const NO_LEADER = docker(503, 'rpc error: code = Unknown desc = The swarm does not have a leader.');

/** Two managers that give these answers in turn. */
function ask(request, answers, election = null) {
  const engine = async () => {
    const answer = answers.shift();
    if (answer instanceof Error) throw answer;
    return answer;
  };
  return askEngines(request, { engines: [engine, engine], election, signal });
}

const CONFIG = { Name: 'a', Labels: { owner: 'shop' }, Data: 'eA==' };
const create = (kind) => ({ method: 'POST', path: `/${kind}/create`, body: CONFIG });
const stored = (Spec) => ({ ID: 'id1', Spec });

test('recognizes its own object by its content', async () => {
  expect(await ask(create('configs'), [LOST, EXISTS, stored(CONFIG)])).toEqual({ ID: 'id1' });
  await expect(ask(create('configs'), [LOST, EXISTS, stored({ ...CONFIG, Data: 'eQ==' })])).rejects.toBe(EXISTS);
});

test('does not claim an object if no answer was lost', async () => {
  await expect(ask(create('configs'), [EXISTS, stored(CONFIG)])).rejects.toBe(EXISTS);
});

test('has Docker compare the content of a secret', async () => {
  const secret = stored({ Name: 'a', Labels: CONFIG.Labels });
  const other = docker(400, 'only updates to Labels are allowed');
  expect(await ask(create('secrets'), [LOST, EXISTS, secret, OUTDATED])).toEqual({ ID: 'id1' });
  await expect(ask(create('secrets'), [LOST, EXISTS, secret, other])).rejects.toBe(EXISTS);
});

test('reports the conflict if another client has updated the object', async () => {
  const update = { method: 'POST', path: '/services/id1/update?version=7', body: { Name: 'a', Labels: {} } };
  expect(await ask(update, [LOST, OUTDATED, stored({ Name: 'a' })])).toEqual({ ID: 'id1' });
  await expect(ask(update, [LOST, OUTDATED, stored({ Name: 'a', Labels: { stopped: '' } })])).rejects.toBe(OUTDATED);
});

test('never repeats a write that Docker would carry out twice', async () => {
  await expect(ask({ method: 'POST', path: '/containers/c/exec' }, [LOST, {}])).rejects.toBe(LOST);
});

test('waits for a leader, unless the command has already waited in vain', async () => {
  const events = [];
  const watch = (mayWait) => ({
    mayWait: () => mayWait,
    onWait: () => events.push('wait'),
    onTimeout: () => events.push('timeout'),
  });
  const list = { method: 'GET', path: '/services' };
  expect(await ask(list, [NO_LEADER, NO_LEADER, []], watch(true))).toEqual([]);
  await expect(ask(list, [NO_LEADER, NO_LEADER, []], watch(false))).rejects.toBe(NO_LEADER);
  expect(events).toEqual(['wait', 'timeout']);
});

test('waits for a restarting engine only if the request says so', async () => {
  const down = docker(503, 'This node is not a swarm manager');
  const list = { method: 'GET', path: '/services' };
  expect(await ask({ ...list, awaitsEngine: true }, [down, down, []])).toEqual([]);
  await expect(ask(list, [down, down, []])).rejects.toBe(down);
});

test('trusts neither a list of networks nor a missing network without a leader', async () => {
  const missing = docker(404, 'network shop_default not found');
  const engineWith = (hasLeader) =>
    withCheckedNetworks(async ({ path }) => {
      if (path.startsWith('/networks/')) throw missing;
      if (path.startsWith('/services') && !hasLeader) throw NO_LEADER;
      return [];
    });
  const list = { method: 'GET', path: '/networks' };
  const removal = { method: 'DELETE', path: '/networks/shop_default' };

  await expect(engineWith(false)(list)).rejects.toBe(NO_LEADER);
  await expect(engineWith(false)(removal)).rejects.toBe(NO_LEADER);
  expect(await engineWith(true)(list)).toEqual([]);
  await expect(engineWith(true)(removal)).rejects.toBe(missing);
});

test.each([
  [{ Mode: { Replicated: {} } }, { Mode: { Replicated: { Replicas: 1 } } }, true],
  [{ Mode: { Replicated: { Replicas: 0 } } }, { Mode: { Replicated: { Replicas: 1 } } }, false],
  [{ Env: [], User: '' }, { Isolation: 'default', Resources: {} }, true],
  [{ Constraints: ['a'] }, { Constraints: ['a', 'b'] }, false],
  [{}, { Constraints: ['a'] }, false],
])('compares %j with the stored %j', (sent, spec, isSame) => {
  expect(isSameSpec(sent, spec)).toBe(isSame);
});

test('a cleanup only excuses an object that is in use or gone', async () => {
  const remove = (error) => removeUnlessInUse({ engine: () => Promise.reject(error) }, '/configs/a');
  expect(await remove(docker(400, "config 'a' is in use by the following service: web"))).toBe(false);
  expect(await remove(docker(404, 'config a not found'))).toBe(false);
  await expect(remove(NO_LEADER)).rejects.toBe(NO_LEADER);
});
