import { expect, test } from 'vitest';

import { batchesOf, isSmall } from '../../../src/planning/backups/batches.ts';

const MB = 1024 * 1024;

function setOn(node, ...items) {
  const full = items.map((item) => ({ kind: 'volume', bytes: MB, ...item }));
  const host = { dockerId: node, data: { source: 'live', items: full } };
  return { node, host, volumes: full.map(({ name }) => name) };
}

const volumes = (node, names) => [...names].map((name) => setOn(node, { name }));

/** Each batch as `NODE: VOLUMES*SLOTS ...`. */
function plan(sets, memoryMb) {
  const nodes = Object.entries(memoryMb).map(([id, mb]) => ({ id, resources: { memory: mb * MB } }));
  return batchesOf(sets, { workload: { nodes } }).map(
    ({ node, shares }) => `${node}: ${shares.map(({ set, slots }) => `${set.volumes.join('')}*${slots}`).join(' ')}`,
  );
}

test.each([
  [470, ['n: a*1', 'n: b*1', 'n: c*1', 'n: d*1', 'n: e*1']],
  [960, ['n: a*1 b*1', 'n: c*1 d*1', 'n: e*1']],
  [64_000, ['n: a*1 b*1 c*1 d*1', 'n: e*1']],
])('a node with %d MB runs as many restic processes as its memory allows', (mb, batches) => {
  expect(plan(volumes('n', 'abcde'), { n: mb })).toEqual(batches);
});

test('a node whose memory is unknown runs one restic process', () => {
  expect(plan(volumes('n', 'ab'), {})).toEqual(['n: a*1', 'n: b*1']);
});

test('the volumes of one service stay together, and each takes a slot', () => {
  const three = setOn('n', { name: 'a' }, { name: 'b' }, { name: 'c' });
  const sets = [three, ...volumes('m', 'x'), ...volumes('n', 'de')];
  expect(plan(sets, { n: 4000, m: 4000 })).toEqual(['n: abc*3 d*1', 'm: x*1', 'n: e*1']);
  expect(plan([three], { n: 470 })).toEqual(['n: abc*1']);
});

test('only measured volumes with at most 256 MB in total are small', () => {
  expect(isSmall(setOn('n', { name: 'a', bytes: 256 * MB }))).toBe(true);
  expect(isSmall(setOn('n', { name: 'a', bytes: 256 * MB }, { name: 'b' }))).toBe(false);
  expect(isSmall(setOn('n', { name: 'a', bytes: null }))).toBe(false);
  expect(isSmall(setOn('n', { name: 'a' }, { name: '/srv/b', kind: 'bind' }))).toBe(false);
});
