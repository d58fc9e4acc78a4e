/** The order of a release. */
import { expect, test } from 'vitest';

import { DeploymentWatch } from '../../../src/planning/stacks/verdict.ts';
import { planWaves } from '../../../src/planning/stacks/waves.ts';
import { liveService, liveTask } from './live.ts';
import { convert } from './project.ts';

const after = (name, condition) => ({ image: 'a', depends_on: { [name]: { condition: `service_${condition}` } } });
const services = {
  db: { image: 'a' },
  migrate: after('db', 'started'),
  web: after('migrate', 'completed_successfully'),
  proxy: after('web', 'started'),
  worker: { image: 'a' },
};

test.each([
  [
    'a first deployment',
    Object.keys(services),
    false,
    ['db,worker ', 'migrate db,healthy', 'web migrate,completed', 'proxy web,started'],
  ],
  [
    'new code that does not declare its migration',
    ['migrate', 'worker'],
    true,
    ['migrate db,healthy', 'worker migrate,completed'],
  ],
  [
    'a dependency behind unchanged services',
    ['proxy', 'db'],
    true,
    ['db ', 'proxy web,started,db,started,migrate,completed'],
  ],
  ['no change', [], true, []],
])('%s', (_what, active, migrateFirst, expected) => {
  const waves = planWaves(convert({}, { services }).file, active, migrateFirst);
  expect(waves.map((wave) => `${wave.services} ${[...wave.needs]}`)).toEqual(expected);
});

test("a wave waits neither for the healthy period nor for Docker's monitoring, and the period counts once", () => {
  const stack = (state, State) => ({
    services: [liveService('web', { UpdateStatus: { State } })],
    tasks: [liveTask('a', state)],
    downNodes: new Set(),
  });
  const watch = new DeploymentWatch({ services: [], tasks: [] }, new Map([['web', 'new']]), {
    healthyMs: 10_000,
    now: 0,
    changed: ['web'],
  });
  const meets = (state) =>
    ['started', 'healthy', 'completed'].filter(
      (need) => watch.observe(stack(state, 'updating'), 0, new Map([['web', need]])).state === 'healthy',
    );
  expect(['preparing', 'starting', 'running'].map(meets)).toEqual([[], ['started'], ['started', 'healthy']]);
  expect(watch.observe(stack('running', 'completed'), 10_000).state).toBe('healthy');
});
