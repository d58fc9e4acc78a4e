import { expect, test } from 'vitest';

import { hasOlderRuntime, keptPrograms } from '../../src/bootstrap/runtime-upgrade.ts';
import { agent } from '../../src/bootstrap/steps/agent.ts';
import { runtime } from '../../src/bootstrap/steps/runtime.ts';
import { ready, wanted } from './ready-machine.ts';

const RELEASED = {
  ...ready,
  runtime: { sha256: '2'.repeat(64) },
  runtimeMajor: 24,
  agentVersion: '0.9.0+958c7034',
  files: new Map([['/opt/belt/belt-agent.mjs', '9'.repeat(64)]]),
};

/** The steps that replace a program. */
function replaced(changes, choice) {
  const facts = { ...RELEASED, ...changes };
  const desired = { ...wanted, ...keptPrograms(facts, choice) };
  return [runtime, agent].filter(({ check }) => check(facts, desired) !== null).map(({ id }) => id);
}

test('a recovery leaves the runtime and the agent of 0.9.0 alone, also if the agent has stopped', () => {
  expect(replaced({}, {})).toEqual([]);
  expect(replaced({ running: false }, {})).toEqual([]);
});

test.each([
  ['belt bootstrap', {}, { upgradesRuntime: true }],
  ['an upgrade', {}, { only: ['runtime', 'agent'] }],
  ['a machine from a prepared image', { agentOf: null }, {}],
  ['a runtime that does not start', { runtime: null, runtimeMajor: null }, {}],
  ['an agent of 0.8.0', { agentVersion: '0.8.0' }, {}],
  ['an unknown agent', { agentVersion: null }, {}],
  ['another release of the current line', { runtimeMajor: 26 }, {}],
])('both are replaced for %s', (_case, changes, choice) => {
  expect(replaced(changes, choice)).toEqual(['runtime', 'agent']);
});

test('only a runtime that starts, and is of an earlier line, counts as older', () => {
  const majors = [null, 24, 26, 28];

  expect(majors.filter((runtimeMajor) => hasOlderRuntime({ ...ready, runtimeMajor }))).toEqual([24]);
});
