/** A store that is added later, shared by two writers, unreachable, forged or rolled back. Real agents. */
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { startTeam } from './team.ts';

let team;
let owner;
let revisions;
const numbered = () =>
  readdirSync(path.join(revisions, 'revisions')).map((name) => path.join(revisions, 'revisions', name));
const newest = () => numbered().sort()[0];
const SLOW = { timeout: 180_000 };

beforeAll(async () => {
  team = await startTeam({ topology: '1/1', usesBucket: false });
  revisions = path.join(team.file.store, 'belt-store/shop');
  owner = team.checkout('admin');
  owner.pull({ ...team.file, store: undefined, members: undefined });
  await owner.done('apply --yes');
}, 180_000);
afterAll(() => team?.close(), 60_000);

/** A new checkout that may write to the cluster's backup directory, which records the keys that are retired. */
async function trusting(who) {
  const checkout = team.checkout(who);
  await checkout.done('cluster config --trust --yes');
  return checkout;
}

test('without a store, an export hears of a missing or retired key, and creates no machine', SLOW, async () => {
  const colleague = team.checkout('bob');
  const plain = { ...team.file, store: undefined, members: undefined };
  colleague.pull(plain);
  await owner.done(`cluster export ${colleague.folder}/bob.age --to ${team.people.bob.key} --with-keys --yes`);
  await colleague.done('cluster import bob.age');

  await owner.done(`backup create --to ${team.root}/backups`);
  await owner.done('ssh-key rotate --yes');
  const { problems } = JSON.parse((await colleague.belt('swarm status --json')).stdout);
  expect(problems.map(({ id }) => id)).toEqual(expect.arrayContaining(['missing-key/backup', 'outdated-key/ssh']));

  colleague.pull({ ...plain, groups: { ...plain.groups, web: { ...plain.groups.web, count: 2 } } });
  for (const command of ['apply --yes', 'create 512mb node7'])
    expect(await colleague.belt(command)).toMatchObject({ code: 5, stderr: expect.stringContaining('current one') });
  expect(await team.list()).toHaveLength(2);
  expect((await owner.belt('plan --detailed-exitcode')).code).toBe(0);

  expect((await owner.done('certs revoke bob')).stderr).toContain('bob has the CA, SSH and backup keys');
});

test('--new-key replaces a backup key that the folder still has', SLOW, async () => {
  const copy = path.join(team.root, 'former.key');
  cpSync(path.join(owner.keys, 'backup.key'), copy);
  await owner.done('backup create --new-key');

  const ids = async (more) =>
    JSON.parse((await owner.done(`backup ls --json --from ${team.root}/backups${more}`)).stdout).map(({ id }) => id);
  const all = await ids('');
  expect(all).toHaveLength(2);
  expect(await ids(` --identity ${copy}`)).toEqual([all[1]]);
});

test('a running cluster gets a store, and a folder without the file then changes no key', SLOW, async () => {
  const outdated = team.checkout('admin');
  outdated.pull({ ...team.file, store: undefined, members: undefined });
  cpSync(path.join(owner.folder, '.belt'), path.join(outdated.folder, '.belt'), { recursive: true });

  owner.pull();
  await owner.done('apply --yes');
  await team.job('ci', 'backup verify --from ../backups');

  const refused = await outdated.belt('ssh-key rotate --yes');
  expect(refused).toMatchObject({ code: 5, stderr: expect.stringContaining('No key was changed') });
});

test('two members who write at once lose nothing', SLOW, async () => {
  const [ci, bob, admin] = await Promise.all(['ci', 'bob', 'admin'].map(trusting));
  const results = await Promise.all([
    ci.belt('ssh-key rotate --yes'),
    bob.belt('cluster update protected=true'),
    admin.belt('certs rotate --yes'),
  ]);
  for (const [at, command] of ['ssh-key rotate --yes', 'cluster update protected=true', 'certs rotate --yes'].entries())
    if (results[at].code !== 0) await ci.done(command);

  const fresh = await trusting('bob');
  await fresh.done('exec mg0,node1 -- true');
  await fresh.done('swarm nodes');
  expect(JSON.parse(readFileSync(path.join(fresh.keys, 'facts.json'), 'utf8')).facts.protected.value).toBe(true);
  await fresh.done('cluster update protected=false --yes');
});

test('without its store, a folder keeps working and changes no key', SLOW, async () => {
  await owner.done('certs operator eve --role reader');
  const key = readFileSync(path.join(owner.keys, 'ssh_key'), 'utf8');
  renameSync(team.file.store, `${team.file.store}-away`);
  try {
    expect((await owner.done('swarm nodes')).stderr).toContain("belt uses this folder's copy");
    const revoked = await owner.belt('certs revoke eve');
    expect(revoked).toMatchObject({ code: 3, stderr: expect.stringContaining('failed to update the store') });
    for (const command of ['ssh-key rotate --yes', 'certs rotate --yes'])
      expect((await owner.belt(command)).code).toBe(5);
    expect((await team.checkout('ci').belt('apply --yes')).stderr).toContain('does not exist');
  } finally {
    renameSync(`${team.file.store}-away`, team.file.store);
  }
  expect(readFileSync(path.join(owner.keys, 'ssh_key'), 'utf8')).toBe(key);

  const before = newest();
  await owner.done('ls');
  expect(newest()).not.toBe(before);
});

test('a folder gets back a key that was deleted from it', SLOW, async () => {
  rmSync(path.join(owner.keys, 'ssh_key'));
  await owner.done('exec node1 -- true');
});

test('a bundle from someone who only has the bucket is refused', SLOW, async () => {
  // The forger knows the members' public keys, and builds a cluster of the same name for them.
  const forger = await startTeam({ topology: '1/1', workers: 0, usesBucket: false });
  try {
    forger.file.members = { mallory: forger.people.admin.key, ci: team.people.ci.key };
    await forger.job('admin', 'apply --yes');
    const real = `${revisions}-real`;
    renameSync(revisions, real);
    cpSync(path.join(forger.file.store, 'belt-store/shop'), revisions, { recursive: true });
    const victim = team.checkout('ci');
    const result = await victim.belt('apply --yes');
    rmSync(revisions, { recursive: true });
    renameSync(real, revisions);

    expect(result).toMatchObject({ code: 5, stderr: expect.stringContaining('forged') });
    expect(readdirSync(victim.folder)).not.toContain('.belt');
  } finally {
    await forger.close();
  }

  const file = newest();
  const text = readFileSync(file, 'utf8');
  writeFileSync(file, text.replace('"isRemoved":false', '"isRemoved":true'));
  const edited = await team.checkout('ci').belt('ls');
  writeFileSync(file, text);
  expect(edited.stderr).toContain('was modified after it was signed');
});

test('a store that was rolled back changes nothing, and a current folder repairs it', SLOW, async () => {
  const kept = numbered();
  await owner.done('ssh-key rotate --yes');
  for (const file of numbered()) if (!kept.includes(file)) rmSync(file);

  expect((await team.checkout('ci').belt('create 512mb node7')).stderr).toContain('rolled back');
  expect(await team.list()).toHaveLength(2);

  expect((await owner.done('ls')).stderr).toContain('has lost revision');
  await owner.done('apply --yes');
  await team.job('ci', 'exec node1 -- true');
});

test('a checkout with another store never uses the cluster of another project', SLOW, async () => {
  const staging = team.checkout('admin');
  mkdirSync(`${team.root}/staging`);
  staging.pull({ ...team.file, store: `${team.root}/staging` });
  const more = { HOME: path.join(owner.folder, 'home') };

  expect((await staging.belt('rm node1 --dry-run --cluster shop', { more })).code).not.toBe(0);
  expect((await staging.belt('apply --yes')).stderr).toContain('Check the value of store');
});

test('a store that has moved sends old checkouts away', SLOW, async () => {
  const outdated = team.checkout('ci');
  team.file.store = `${team.root}/staging`;
  owner.pull();
  await owner.done('apply --yes');

  await team.job('ci', 'exec node1 -- true');
  expect((await outdated.belt('apply --yes')).stderr).toContain('The store has moved');
});

test('the only member who has used the store can be removed by one who never has', SLOW, async () => {
  team.file.members = { admin: team.people.admin.key, carol: team.people.review.key };
  owner.pull();
  await owner.done('apply --yes');

  team.file.members = { carol: team.people.review.key };
  expect((await team.checkout('admin').belt('apply --yes')).stderr).toContain('stays in members');
  await (await trusting('review')).done('apply --yes');
  expect((await owner.belt('swarm nodes')).code).not.toBe(0);
  await team.job('review', 'swarm nodes');
});
