import { expect, test } from 'vitest';

import { FIRST_GENERATION, generationOf, generationTags } from '../../../src/machines/generation.ts';
import { afterAbandoned, planGeneration } from '../../../src/planning/recovery/restore-generation.ts';

const INPUT = {
  known: [FIRST_GENERATION],
  machines: [{ tags: {} }],
  unfinished: [],
  hasLeader: false,
  isRelocated: false,
  formerOwner: 5,
  nowMs: 1_000_000,
};
const machineOf = (number, hasAliases = false) => ({ tags: generationTags({ number, hasAliases }) });

test.each([undefined, '', 'x', '0', '-3', '1e99'])('a machine with the tag %j has the first generation', (tag) => {
  expect(generationOf({ tags: { 'belt.generation': tag } })).toEqual(FIRST_GENERATION);
});

test('a restore is newer than every machine, even if its clock is behind', () => {
  const first = { number: 1_000, hasAliases: false, replaces: 1, formerOwner: 5, isCommitted: false };
  expect(planGeneration(INPUT)).toEqual(first);
  expect(planGeneration({ ...INPUT, machines: [machineOf(7_000)] })).toMatchObject({ number: 7_001, replaces: 7_000 });
});

test('a relocation starts the aliases, and later restores keep them', () => {
  expect(planGeneration({ ...INPUT, isRelocated: true }).hasAliases).toBe(true);
  expect(planGeneration({ ...INPUT, machines: [machineOf(7, true)] }).hasAliases).toBe(true);
});

test('a rerun keeps its generation, unless another restore has overtaken it', () => {
  const begun = planGeneration(INPUT);
  const rerun = { ...INPUT, unfinished: [begun], nowMs: 2_000_000 };
  expect(planGeneration({ ...rerun, machines: [machineOf(begun.number)] })).toEqual(begun);
  expect(planGeneration({ ...rerun, machines: [machineOf(1_500)] })).toMatchObject({ number: 2_000, replaces: 1_500 });
});

test('repeating a finished restore starts no generation', () => {
  expect(planGeneration({ ...INPUT, hasLeader: true })).toBeUndefined();
});

test('abandoned restores revive only the cluster that they would have replaced', () => {
  const twice = [
    { number: 30, replaces: 20 },
    { number: 20, replaces: 1 },
  ];
  expect(afterAbandoned(FIRST_GENERATION, twice).number).toBe(30);
  // Generation 20 is a restore that has succeeded.
  expect(afterAbandoned(FIRST_GENERATION, twice.slice(0, 1)).number).toBe(1);
});
