/** A store that is rolled back, moved while it is down, or used with another account's credentials. Real agents. */
import { cpSync, globSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { startTeam } from './team.ts';

const SLOW = { timeout: 300_000 };

let team;
let owner;
beforeAll(async () => {
  team = await startTeam({ topology: '1/1', usesBucket: false });
  owner = team.checkout('admin');
  await owner.done('apply --yes');
  await owner.done(`backup create --to ${team.root}/backups`);
}, 300_000);
afterAll(() => team?.close(), 60_000);

const revisionsIn = (store = team.file.store) => globSync(`${store}/belt-store/shop/{,revisions/}*.json`).sort();
const refusal = (text) => ({ code: 5, stderr: expect.stringContaining(text) });
const keyOf = ({ keys }, file) => readFileSync(path.join(keys, file), 'utf8');

function newStore(name) {
  mkdirSync(path.join(team.root, name));
  return path.join(team.root, name);
}

test('the checkouts of a member share one certificate, and add no revision', SLOW, async () => {
  const checkouts = [team.checkout('ci'), team.checkout('ci')];
  await checkouts[0].done('swarm nodes');
  const before = revisionsIn();
  await checkouts[1].done('swarm nodes');

  expect(keyOf(checkouts[1], 'operator.crt')).toBe(keyOf(checkouts[0], 'operator.crt'));
  expect(revisionsIn()).toEqual(before);

  await owner.done('certs revoke ci');
  await team.job('ci', 'swarm nodes');
});

test('a damaged revision fails apply and doctor until it is deleted', SLOW, async () => {
  await owner.done('apply --yes');
  const newest = revisionsIn().find((file) => file.includes('/revisions/'));
  const damaged = newest.replace(/\d+(?=\.json$)/, (number) => number - 1);
  writeFileSync(damaged, '{');

  expect(await owner.belt('apply --yes')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('delete that file'),
  });
  expect(await owner.belt('doctor')).toMatchObject({ code: 1, stdout: expect.stringContaining('New checkouts') });
  rmSync(damaged);
  await owner.done('doctor');
});

test('a store that has lost the backup key takes no write, and never replaces that key', SLOW, async () => {
  const kept = revisionsIn();
  await owner.done('backup create --new-key');
  const key = keyOf(owner, 'backup.key');
  for (const file of revisionsIn()) if (!kept.includes(file)) rmSync(file);

  const pipeline = team.checkout('bob');
  pipeline.pull({ ...team.file, members: { ...team.file.members, review: undefined } });
  expect(await pipeline.belt('apply --yes')).toMatchObject(refusal('rolled back'));
  expect(await pipeline.belt('ssh-key rotate --yes')).toMatchObject(refusal('rolled back'));
  expect(revisionsIn()).toEqual(kept);

  await owner.done('swarm nodes');
  expect(keyOf(owner, 'backup.key')).toBe(key);
  expect((await owner.done('apply --yes')).stdout).toContain('rolled-back store');
  await pipeline.done(`backup verify --from ${team.root}/backups`);
});

test('a store that was moved while it was down takes no key, and is closed later', SLOW, async () => {
  const outdated = team.checkout('ci');
  await outdated.done('ls');
  const former = team.file.store;
  renameSync(former, `${former}-away`);
  team.file.store = newStore('second');
  owner.pull();

  const moved = await owner.belt('apply --yes');
  expect(moved).toMatchObject({ code: 3, stdout: expect.stringContaining(`move the store from ${former} to`) });

  renameSync(`${former}-away`, former);
  const before = revisionsIn(former);
  expect(await outdated.belt('ssh-key rotate --yes')).toMatchObject(refusal(`store is ${team.file.store}`));
  expect(revisionsIn(former)).toEqual(before);

  expect((await team.job('bob', 'apply --yes')).stdout).toContain('close the former store');
  const late = team.checkout('ci');
  late.pull({ ...team.file, store: former });
  expect((await late.belt('ls')).stderr).toMatch(/has moved[\s\S]*next: \$\{EDITOR/);
  await team.job('ci', 'exec mg0 -- true');
});

test('the plan does not call a file current whose store a copy of the project has closed', SLOW, async () => {
  const staging = team.checkout('admin');
  cpSync(path.join(owner.folder, '.belt'), path.join(staging.folder, '.belt'), { recursive: true });
  staging.pull({ ...team.file, store: newStore('staging') });
  expect((await staging.done('apply --yes')).stdout).toContain('checkouts with the former one stop working');

  expect(await owner.belt('plan --detailed-exitcode --revert')).toMatchObject({
    code: 6,
    stdout: expect.stringContaining('move the store from'),
  });
  await owner.done('apply --yes --revert');
  await team.job('ci', 'exec mg0 -- true');
});

test.for(['apply --yes', 'create 512mb node7', 'rm node1 --yes', 'destroy --yes'])(
  "%s changes nothing with another account's credentials",
  SLOW,
  async (command) => {
    const staging = team.checkout('ci');
    staging.pull({ ...team.file, groups: { ...team.file.groups, web: { ...team.file.groups.web, count: 2 } } });
    const more = { BELT_LOCAL_HOME: path.join(team.root, 'other-account') };

    expect(await staging.belt(command, { more })).toMatchObject(refusal('another account'));
    expect(globSync(`${more.BELT_LOCAL_HOME}/**/machine.json`)).toEqual([]);
    expect((await owner.belt('plan --detailed-exitcode')).code).toBe(0);
  },
);

test("a create waits for a colleague's destroy, and a removed cluster's machines can be destroyed", SLOW, async () => {
  const colleague = team.checkout('bob');
  await colleague.done('ls');
  const unaware = team.checkout('nobody');
  unaware.pull({ ...team.file, store: undefined, members: undefined });
  cpSync(path.join(colleague.folder, '.belt'), path.join(unaware.folder, '.belt'), { recursive: true });
  rmSync(path.join(unaware.keys, 'store.json'));

  // The hook runs when the machines are gone, and the command still has the lease.
  const removing = team.checkout('admin');
  await removing.done('ls');
  const [reached, resume] = ['reached', 'resume'].map((name) => path.join(team.root, name));
  mkdirSync(path.join(removing.folder, '.belt/hooks'), { mode: 0o700 });
  const hook = `#!/bin/sh\ntouch ${reached}\nuntil [ -e ${resume} ]; do sleep 0.2; done\n`;
  writeFileSync(path.join(removing.folder, '.belt/hooks/pre-rm'), hook, { mode: 0o700 });
  await removing.done('cluster config --trust --yes');
  const removal = removing.belt('destroy --yes --force');
  await expect.poll(() => globSync(reached), { timeout: 60_000 }).toHaveLength(1);
  await team.lose();

  expect(await colleague.belt('create 512mb extra1')).toMatchObject(refusal('is changing the cluster'));
  writeFileSync(resume, '');
  expect(await removal).toMatchObject({ code: 0 });
  expect(await team.list()).toEqual([]);

  await unaware.done('create 512mb extra2');
  await team.job('ci', 'destroy --yes');
  expect(await team.list()).toEqual([]);
});
