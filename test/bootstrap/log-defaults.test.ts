import { expect, test } from 'vitest';

import { logDefaults } from '../../src/bootstrap/log-defaults.ts';

const OURS = { 'log-opts': { 'max-size': '20m', 'max-file': '5' } };
const host = (program) => ({ engine: { program, running: [] }, family: ['debian'], release: 13 });

test.each([
  ['an engine that belt installs rotates its logs', null, {}, {}, OURS],
  ['an existing engine is left alone', '/usr/sbin/dockerd', {}, {}, {}],
  ["the host's own options stay", null, { 'log-opts': { 'max-size': '1g' } }, {}, {}],
  ['another log driver gets no options', null, {}, { 'log-driver': 'journald' }, {}],
  [
    "a later change of the log driver removes belt's options",
    '/usr/sbin/dockerd',
    OURS,
    { 'log-driver': 'journald' },
    { 'log-opts': {} },
  ],
])('%s', (_title, program, has, wanted, expected) => {
  expect(logDefaults(host(program), has, wanted)).toEqual(expected);
});

test('an empty engine that may be restarted, such as one from cloud_init, rotates its logs', () => {
  const engine = { program: '/usr/sbin/dockerd', running: [], isEmpty: true };
  expect(logDefaults({ ...host(null), engine }, {}, {}, { mayRestart: true })).toEqual(OURS);
  expect(logDefaults({ ...host(null), engine }, {}, {})).toEqual({});
});
