/** Each key change is killed after each of its writes to the store. Its checkout is lost, and a new one reruns it. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { readyNodes, startTeam } from './team.ts';

let team;
beforeAll(async () => {
  team = await startTeam({ topology: '1/1' });
}, 180_000);
afterAll(() => team?.close(), 60_000);

/** Returns false if the command has ended before that write. */
async function killAt(write, command) {
  let seen = 0;
  const onSpawn = (child) => {
    team.proxy.onAnswer = (method, url) => {
      if (method === 'PUT' && /belt-store\/shop\/revisions\/\d+\.json/.test(url) && ++seen === write)
        child.kill('SIGKILL');
    };
  };
  const { code, stderr } = await team.checkout('ci').belt(command, { onSpawn });
  team.proxy.onAnswer = undefined;

  expect({ code: code ?? 0, stderr }).toMatchObject({ code: 0 });
  return code === null;
}

async function currentKeys() {
  const checkout = team.checkout('admin');
  await checkout.done('exec mg0,node1 -- true');
  return ['ca.key', 'ssh_key', 'backup.key'].map((file) => readFileSync(path.join(checkout.keys, file), 'utf8'));
}

const LONG = { timeout: 1_500_000 };

test('the first apply', LONG, async () => {
  expect(await killAt(1, 'apply --yes')).toBe(true);
  // The next write has the first machines.
  await killAt(1, 'apply --yes');
  await team.job('ci', 'apply --yes');
  expect(await readyNodes(team)).toEqual(['mg0', 'node1']);
  expect(await team.list()).toHaveLength(2);
});

test.for([
  'backup create --to s3://backups/shop',
  'backup create --new-key',
  'ssh-key rotate --yes',
  'certs rotate --yes',
])('%s', LONG, async (command) => {
  let write = 1;
  for (; await killAt(write, command); write += 1) {
    expect(await readyNodes(team, 'admin')).toEqual(['mg0', 'node1']);
    await team.job('admin', command);
    await currentKeys();
  }
  expect(write).toBeGreaterThan(1);
  await team.job('bob', 'backup verify');
});

test("a member's removal", LONG, async () => {
  for (let write = 1, isKilled = true; isKilled; write += 1) {
    team.file.members[`guest${write}`] = await identityToRecipient(await generateX25519Identity());
    await team.job('admin', 'apply --yes');
    const before = await currentKeys();

    team.file.members[`guest${write}`] = undefined;
    const { digest } = JSON.parse((await team.job('review', 'plan --revert --json')).stdout);
    isKilled = await killAt(write, `apply --yes --revert --expect ${digest}`);
    await team.job('admin', `apply --yes --revert --expect ${digest}`);

    expect((await currentKeys()).map((key, at) => key === before[at])).toEqual([false, false, false]);
    expect((await team.checkout('review').belt('plan --detailed-exitcode')).code).toBe(0);
  }
});
