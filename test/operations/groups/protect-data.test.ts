import { expect, test } from 'vitest';

import { isDisposable, decideWithRisks } from '../../../src/operations/groups/protect-data.ts';

const observedOf = (names) => ({
  voters: [],
  reachable: [],
  leader: null,
  members: new Map(names.map((name) => [name, { name, node: { keepsData: false } }])),
});

/** Destroys the first machine that is not known to hold data. */
const decide = ({ members }) => {
  const first = [...members.values()].find(({ node }) => !node.keepsData);
  return { steps: first === undefined ? [] : [{ do: 'destroy', on: [first.name] }], members };
};

function assessor(holders) {
  const requests = [];
  const assess = async (names) => {
    requests.push(names);
    return new Map(names.filter((name) => holders.includes(name)).map((name) => [name, `${name} holds data.`]));
  };
  return { requests, assess };
}

test('only machines that would be destroyed are assessed, until one without data is found', async () => {
  const { requests, assess } = assessor(['web1']);
  const { steps, members } = await decideWithRisks(observedOf(['web1', 'web2', 'web3']), [], decide, assess);
  expect(steps).toEqual([{ do: 'destroy', on: ['web2'] }]);
  expect(requests).toEqual([['web1'], ['web2']]);
  expect(members.get('web1').dataRisk).toBe('web1 holds data.');
});

test('assesses a large group in a few requests if every machine holds data', async () => {
  const names = Array.from({ length: 500 }, (_, index) => `web${index}`);
  const { requests, assess } = assessor(names);
  expect((await decideWithRisks(observedOf(names), [], decide, assess)).steps).toEqual([]);
  expect(requests.map((queried) => queried.length)).toEqual([1, 1, 1, 497]);
});

test('retained machines are assessed before the first decision', async () => {
  const { requests, assess } = assessor(['web3']);
  const { members } = await decideWithRisks(observedOf(['web1', 'web3']), ['web3', 'gone'], decide, assess);
  expect(requests[0]).toEqual(['web3']);
  expect(members.get('web3').node.keepsData).toBe(true);
});

const REPORT = { source: 'report', at: 0, items: [], omitted: 1 };
const UNKNOWN = { source: 'unknown', cause: 'timed out' };
test.each([
  ['failed before it ever joined', true, 'broken', UNKNOWN, {}],
  ['could never be joined', true, 'there', UNKNOWN, { troubles: { web1: {} } }],
  ['was cleared for removal', true, 'there', REPORT, { removals: [{ at: 0, names: 'web1' }] }],
  ['failed after it reported data', false, 'broken', REPORT, {}],
  ['reported data and cannot rejoin', false, 'there', REPORT, { troubles: { web1: {} } }],
  ['was retained without a report', false, 'broken', UNKNOWN, { retained: ['web1'] }],
])('a machine outside the swarm that %s skips the guard: %s', (_what, expected, machine, data, history) => {
  const observed = { members: new Map([['web1', { name: 'web1', node: null, machine }]]) };
  const host = { name: 'web1', dockerId: null, data };
  expect(isDisposable(observed, { troubles: {}, removals: [], retained: [], ...history }, host)).toBe(expected);
});
