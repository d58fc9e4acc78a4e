import { describe, expect, test } from 'vitest';

import { commandsFor, describeFindings } from '../../../src/planning/engines/describe.ts';
import { diagnoseEngines, mustRejoin } from '../../../src/planning/engines/diagnose.ts';
import { infoFacts } from '../../../src/planning/engines/engine-info.ts';
import { attemptKey } from '../../../src/planning/engines/findings.ts';
import { nextBatch } from '../../../src/planning/engines/next-repairs.ts';
import { formatCommand } from '../../../src/hint.ts';

const ADDRESS = '10.0.0.1';

/** The facts of a healthy engine, with changes to `Swarm` of `/info`, to its directory, and to the rest. */
function facts(name, swarm = {}, { stored, containers = 0, ...rest } = {}) {
  const Swarm = { LocalNodeState: 'active', NodeID: `d-${name}`, NodeAddr: ADDRESS, ...swarm };
  const hasLog = name.startsWith('mg');
  return {
    api: 'up',
    info: infoFacts({ Swarm, ContainersRunning: containers }),
    stored: { nodeId: `d-${name}`, swarmId: 'ours', hasLog, isEncrypted: false, advertise: ADDRESS, ...stored },
    addresses: { wanted: ADDRESS, own: [ADDRESS] },
    ...rest,
  };
}

const failing = (name, text, rest) => facts(name, { LocalNodeState: 'error', NodeID: '', Error: text }, rest);
const damaged = (name) => failing(name, "can't initialize raft node: irreparable WAL error: walpb: crc mismatch");
const expired = (name) => failing(name, 'x509: certificate has expired');
const outside = (name, rest) =>
  facts(
    name,
    { LocalNodeState: 'inactive', NodeID: '' },
    { stored: { nodeId: null, swarmId: null, hasLog: false }, ...rest },
  );
const down = (name, unit, api = 'refused') => ({
  ...facts(name),
  api,
  info: null,
  unit: { state: 'inactive', isEnabled: true, isHeld: false, error: null, ...unit },
});

const entry = (name, over) => ({
  id: `d-${name}`,
  hostname: name,
  address: ADDRESS,
  state: 'ready',
  ...(name.startsWith('mg') ? { role: 'manager', reachability: 'reachable' } : { role: 'worker', reachability: null }),
  ...over,
});
const DOWN = { state: 'down' };
const LOST = { state: 'down', reachability: 'unreachable' };

/** `broken` has the facts by name, and `entries` the changes to Docker's list, or null if there is none. */
function cluster(managers, broken = {}, entries = {}) {
  const names = [...['mg0', 'mg1', 'mg2'].slice(0, managers), 'node1'];
  const nodes = names.map((name) => ({
    name,
    role: name === 'node1' ? 'worker' : 'manager',
    dockerId: `d-${name}`,
    labels: { 'belt.volume.db': 'true' },
    isReachable: broken[name] !== null,
    facts: name in broken ? broken[name] : facts(name),
  }));
  const listed = entries && [...new Set([...names, ...Object.keys(entries)])].map((name) => entry(name, entries[name]));
  return { nodes, listed };
}

/** Each finding as `NODE CAUSE`, with the repairs that follow each other while none helps. `!` requires consent. */
function ladders(observed) {
  const tried = new Set();
  const seen = new Map();
  for (let round = 0; round < 5; round += 1)
    for (const finding of diagnoseEngines(observed, tried).findings) {
      const { node, cause, repair, isSafe } = finding;
      const key = `${node ?? '-'} ${cause}`;
      const mark = isSafe || ['none', 'unlock', 'rebuild', 'restore'].includes(repair) ? repair : `${repair}!`;
      seen.set(key, new Set([...(seen.get(key) ?? []), mark]));
      tried.add(attemptKey(finding, repair));
    }
  return [...seen].map(([key, repairs]) => `${key}: ${[...repairs].join(' ')}`);
}

describe('with a quorum', () => {
  const oldAddress = (name) => facts(name, { NodeAddr: '10.9.9.9' });
  const removed = facts('node1', { LocalNodeState: 'pending', NodeID: 'gone' }, { stored: { nodeId: 'gone' } });
  const foreign = facts('node1', { NodeID: 'x' }, { stored: { nodeId: 'x', swarmId: 'theirs' } });
  const onWorker = (own, listed = DOWN) => cluster(3, { node1: own }, { node1: listed });

  test.each([
    ['a healthy swarm', cluster(3), []],
    ['a stopped engine', onWorker(down('node1')), ['node1 stopped: start none']],
    ['a disabled engine', onWorker(down('node1', { isEnabled: false })), ['node1 stopped: start! none']],
    ['an engine that a backup has stopped', onWorker(down('node1', { isHeld: true })), ['node1 held: wait']],
    ['an engine that cannot start', onWorker(down('node1', { state: 'failed' })), ['node1 failed: start none']],
    [
      'an engine that hangs',
      onWorker(down('node1', { state: 'active' }, 'timeout')),
      ['node1 hung: restart! wait none'],
    ],
    ['a slow engine that sends its heartbeats', onWorker(down('node1', { state: 'active' }, 'timeout'), {}), []],
    ['an unreachable agent', onWorker(null), []],
    ['an engine that has recovered from an error', onWorker(facts('node1', { LocalNodeState: 'error' }), {}), []],
    ['an expired certificate', onWorker(expired('node1')), ['node1 expired: wait rejoin!']],
    ['an unknown error', onWorker(failing('node1', 'odd')), ['node1 error: restart rejoin! wait none']],
    [
      'an unknown error beside running containers',
      onWorker(failing('node1', 'odd', { containers: 1 })),
      ['node1 error: restart! rejoin! wait none'],
    ],
    ['a removed ID', onWorker(removed), ['node1 removed: wait rejoin!']],
    ['another swarm', onWorker(foreign), ['node1 other-swarm: rejoin! wait none']],
    ['an engine that has left', onWorker(outside('node1')), ['node1 left: wait']],
    [
      'an empty disk',
      onWorker(facts('node1', {}, { missingVolumes: ['db', 'cache'] }), {}),
      ['node1 missing-data: none'],
    ],
    ['a running worker that Docker lists as down', onWorker(facts('node1')), ['node1 disconnected: wait restart']],
    [
      "a worker in Docker's Raft",
      onWorker(facts('node1'), { reachability: 'unreachable' }),
      ['node1 leftover-member: wait rejoin!'],
    ],
    [
      "a worker with a manager's ID",
      onWorker(facts('node1', { NodeID: 'd-mg2' })),
      ['node1 displaced: rejoin! wait none'],
    ],
    ['a damaged log', cluster(3, { mg2: damaged('mg2') }, { mg2: LOST }), ['mg2 damaged: rejoin! wait none']],
    ['a dead member', cluster(3, {}, { mg9: LOST }), ['- dead-entry: remove none']],
    ["a worker's old address", onWorker(oldAddress('node1'), {}), ['node1 old-address: rejoin! wait none']],
    ["the only manager's old address", cluster(1, { mg0: oldAddress('mg0') }), ['mg0 old-address: reinit! none']],
    [
      'an old address in Raft',
      cluster(1, {}, { mg0: { address: '10.9.9.9' } }),
      ['mg0 old-raft-address: store-address none'],
    ],
    ['an old agent that reports no addresses', cluster(1, { mg0: { api: 'up', info: oldAddress('mg0').info } }), []],
  ])('%s', (_, observed, expected) => {
    expect(diagnoseEngines(observed).quorum).toBe('healthy');
    expect(ladders(observed)).toEqual(expected);
  });

  test.each([
    ['three managers', cluster(3), 1],
    ['a former identity at whose address its successor answers', cluster(3, {}, { mg9: DOWN }), 0],
    ['a stopped engine that Docker has not noticed', cluster(3, { mg1: down('mg1') }), 0],
    ['a manager that Docker has not promoted', cluster(3, {}, { mg2: { reachability: null } }), 0],
  ])('the fault tolerance of %s', (_, observed, tolerance) => {
    expect(diagnoseEngines(observed).tolerance).toBe(tolerance);
  });

  test.each([
    ['an expired certificate', expired('node1'), true],
    ['an ID that this swarm has removed', removed, true],
    ['an ID of unknown origin', { api: 'up', info: removed.info }, false],
    ['another swarm', foreign, false],
    ['an unknown error', failing('node1', 'odd'), false],
  ])('the agents decide by themselves about %s', (_, own, expected) => {
    expect(mustRejoin(cluster(3), 'node1', own)).toBe(expected);
    expect(mustRejoin(cluster(3, {}, null), 'node1', own)).toBe(false);
  });
});

describe('without a quorum', () => {
  const all = (state) => Object.fromEntries(['mg0', 'mg1', 'mg2'].map((name) => [name, state(name)]));
  const unloaded = facts('mg0', { LocalNodeState: 'inactive', NodeID: '' });
  const founder = facts('mg0', { NodeID: 'x' }, { stored: { nodeId: 'x', swarmId: 'theirs' } });
  const otherList = { ...cluster(1, { mg0: founder }), listed: [entry('mg0', { id: 'x' })] };

  test.each([
    ['an election', cluster(3, {}, null), 'electing', ['- no-leader: wait', '- no-quorum: rebuild']],
    [
      'unreachable managers',
      cluster(3, { mg1: null, mg2: null }, null),
      'unknown',
      ['- no-leader: wait', '- no-quorum: rebuild'],
    ],
    [
      'two damaged logs',
      cluster(3, { mg1: damaged('mg1'), mg2: damaged('mg2') }, null),
      'lost',
      ['mg1 damaged: none', 'mg2 damaged: none', '- no-quorum: rebuild'],
    ],
    [
      'an expired only manager',
      cluster(1, { mg0: expired('mg0') }, null),
      'lost',
      ['mg0 expired: none', '- no-quorum: rebuild'],
    ],
    [
      'a damaged only manager',
      cluster(1, { mg0: damaged('mg0') }, null),
      'lost',
      ['mg0 damaged: none', '- no-state: restore'],
    ],
    [
      'an only manager that has left',
      cluster(1, { mg0: outside('mg0') }, null),
      'lost',
      ['mg0 left: none', '- no-state: restore'],
    ],
    [
      'a manager that Docker has not promoted',
      cluster(1, { mg0: facts('mg0', { ControlAvailable: false }, { stored: { hasLog: false } }) }, null),
      'electing',
      ['- no-leader: wait', '- no-state: restore'],
    ],
    ['an only manager of another swarm', otherList, 'lost', ['mg0 other-swarm: none', '- no-state: restore']],
    [
      'an unknown error of the only manager',
      cluster(1, { mg0: failing('mg0', 'odd') }, null),
      'lost',
      ['mg0 error: restart none', '- no-state: restore'],
    ],
    [
      'a log that is not loaded',
      cluster(1, { mg0: unloaded }, null),
      'lost',
      ['mg0 unloaded: reinit! none', '- no-quorum: rebuild'],
    ],
    [
      'a locked manager',
      cluster(1, { mg0: facts('mg0', { LocalNodeState: 'locked' }) }, null),
      'lost',
      ['mg0 locked: unlock'],
    ],
  ])('%s', (_, observed, quorum, expected) => {
    expect(diagnoseEngines(observed).quorum).toBe(quorum);
    expect(ladders(observed)).toEqual(expected);
  });

  test('no restore is offered while a manager that may have the state is unreachable', () => {
    const observed = cluster(3, { mg0: damaged('mg0'), mg1: damaged('mg1'), mg2: null }, null);
    expect(ladders(observed)).toContain('- no-quorum: rebuild');
  });

  test('stopped managers start together, and hung ones restart one at a time', () => {
    const batchOf = (observed) => nextBatch(diagnoseEngines(observed).findings, observed).findings;
    const stopped = batchOf(cluster(3, all(down), null));
    expect(describeFindings(stopped)).toContain('mg[0:2]');
    expect(formatCommand(commandsFor(stopped)[0])).toBe('belt recover');

    const hung = all((name) => down(name, { state: 'active' }, 'timeout'));
    expect(batchOf(cluster(3, hung, null))).toMatchObject([{ node: 'mg0', repair: 'restart' }]);
  });
});

test('describes a missing leader as an election first, while every engine runs', () => {
  const { findings } = diagnoseEngines(cluster(3, {}, null));
  expect(describeFindings(findings)).toMatch(/^Docker has no leader\. An election can take 30s\. If it takes longer/);
});
