/** The removal of a member on real engines, whose CA and join tokens change too. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { afterAll, expect, test } from 'vitest';

import { Session } from './session.ts';
import { skipReason } from './stage.ts';

const MINUTES = 60_000;
const session = new Session('members');
afterAll(() => session.close(), 2 * MINUTES);

function declare(members, count) {
  const text = `cluster: ${session.cluster}
driver: docker
image: debian-13-docker
store: store
members: ${JSON.stringify(members)}
groups:
  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:9]' }
  web: { count: ${count}, size: 512mb, names: 'node[1:9]' }
`;
  writeFileSync(path.join(session.folder, 'belt.cluster.yml'), text);
}

const dockerSecrets = async () =>
  (
    await session.on(
      'mg0',
      'docker swarm join-token -q worker; docker swarm join-token -q manager; docker swarm ca | sha256sum',
    )
  )
    .trim()
    .split('\n');

test.skipIf(skipReason !== null)("replaces Docker's CA and tokens", { timeout: 15 * MINUTES }, async () => {
  const admin = (await session.belt('cluster import')).trim();
  const bob = await identityToRecipient(await generateX25519Identity());
  mkdirSync(path.join(session.folder, 'store'));
  declare({ admin, bob }, 1);
  await session.belt('apply --yes');
  const before = await dockerSecrets();

  rmSync(path.join(session.folder, '.belt'), { recursive: true });
  declare({ admin }, 1);
  await session.belt('apply --yes');
  const after = await dockerSecrets();
  expect(before.map((secret, at) => secret === after[at])).toEqual([false, false, false]);
  // A token has the digest of the CA, and then its own secret.
  expect(after[0].split('-').at(-1)).not.toBe(before[0].split('-').at(-1));

  declare({ admin }, 2);
  await session.belt('apply --yes');
  await session.shown('mg0', 1, 3);
  await session.belt('swarm status');
});
