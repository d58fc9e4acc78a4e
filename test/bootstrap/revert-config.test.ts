/** Removing belt's settings from a host's daemon.json. */
import { expect, test } from 'vitest';

import { revertManagedKeys } from '../../src/bootstrap/revert-config.ts';

const [OWN, MIRROR, BOTH] = ['{"bip":"172.26.0.1/16"}', '{"debug":true}', '{"bip":"172.26.0.1/16","debug":true}'];
test.each([
  ['belt changed nothing', { now: OWN, before: '', ours: '' }, 'keep'],
  ['the file did not exist before', { now: MIRROR, before: '', ours: MIRROR }, 'remove'],
  ['a key was added', { now: BOTH, before: OWN, ours: BOTH }, '{"bip":"172.26.0.1/16"}'],
  [
    'a key was changed',
    { now: '{"debug":true}', before: '{"debug":false}', ours: '{"debug":true}' },
    '{"debug":false}',
  ],
  ['the user has changed the file since', { now: '{"debug":false,"mtu":1400}', before: OWN, ours: BOTH }, 'keep'],
  ['the file is no longer valid JSON', { now: '{', before: OWN, ours: BOTH }, 'keep'],
])('%s', (_what, files, expected) => {
  const own = revertManagedKeys(files);
  expect(own.do === 'write' ? JSON.stringify(JSON.parse(own.text)) : own.do).toBe(expected);
});
