/** Mistakes in `store` and `members`, as `belt plan` reports them. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { toBech32 } from '@exodus/bytes/bech32.js';
import { afterAll, expect, test } from 'vitest';

import { startTeam } from './team.ts';

const team = await startTeam({ usesBucket: false });
afterAll(() => team.close());
const { key, secret } = team.people.admin;
writeFileSync(path.join(team.root, 'file'), '');

function plan(changes) {
  const checkout = team.checkout('admin');
  checkout.pull({ ...team.file, ...changes });
  return checkout.belt('plan');
}

test.for([
  ['a key of all zeros', { members: { admin: key, zero: toBech32('age', Buffer.alloc(32)) } }, /members\.zero/],
  ['a file as the store', { store: path.join(team.root, 'file') }, /is a file/],
  ['a variable as the store', { store: '$BUCKET' }, /variables are not expanded in this file\n/],
  ['a secret key as the store', { store: secret }, /must not be a secret key/],
  ['a secret key in a list', { members: [secret] }, /members/],
])('%s is a usage error', { timeout: 60_000 }, async ([_title, changes, message]) => {
  const { code, stdout, stderr } = await plan(changes);
  expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringMatching(message) });
  expect(stdout + stderr).not.toContain(secret.slice(16, 30));
});

test('a member may be named like a property of every object', { timeout: 60_000 }, async () => {
  expect((await plan({ members: { toString: key } })).stdout).toContain('add member toString');
});
