/** The scratch copy has every mutation of the sample, each behind a call of `isMutated()`. */
import { appendFileSync } from 'node:fs';

const EVALUATIONS_MAX = 5_000_000;
const { BELT_TEST_MUTATION, BELT_TEST_REACHED } = process.env;

export const mutations = { active: Number(BELT_TEST_MUTATION), reached: new Map() };
const logged = new Set();

function logTestFile(id) {
  const line = `${id} ${globalThis.__vitest_worker__?.filepath}\n`;
  if (!logged.has(line)) appendFileSync(BELT_TEST_REACHED, line);
  logged.add(line);
}

export function isMutated(id) {
  const times = (mutations.reached.get(id) ?? 0) + 1;
  mutations.reached.set(id, times);
  if (BELT_TEST_REACHED) logTestFile(id);
  if (id === mutations.active && times > EVALUATIONS_MAX) throw new Error('The mutation causes an endless loop');
  return id === mutations.active;
}

/** A condition that is false anyway does not reach the mutation that makes it false. */
export const unlessMutated = (id, condition) => condition && !isMutated(id);
