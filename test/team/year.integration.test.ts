/** A team's year with real agents and MinIO. No checkout is used twice, and no secret is ever refreshed. */
import { X509Certificate } from 'node:crypto';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { clusterFiles } from '../../src/state/cluster.ts';
import { readAuthority } from '../../src/workspace/cluster-credentials.ts';
import { issueOperator } from '../../src/workspace/new-cluster.ts';
import { readyNodes, startTeam } from './team.ts';

const DAY = 86_400_000;
const NODES = ['mg0', 'mg1', 'mg2', 'node1', 'node2'];

let team;
beforeAll(async () => {
  team = await startTeam({ checksStore: true });
}, 180_000);
afterAll(() => team?.close(), 60_000);

/** Each step builds on the ones before it. */
const step = (title, run) => test(title, { timeout: 300_000 }, run);

const json = async (who, command) => JSON.parse((await team.job(who, `${command} --json`)).stdout);
const keyOf = (checkout, file) => readFileSync(path.join(checkout.keys, file), 'utf8');

step('the first apply leaves nothing that only its checkout has', async () => {
  const { stdout } = await team.job('ci', 'apply --yes');
  expect(stdout).toContain("store the cluster's keys in s3://backups/shop");

  expect(await readyNodes(team, 'admin')).toEqual(['mg0', 'mg1', 'mg2', 'node1']);
  expect((await team.checkout('ci').belt('plan --detailed-exitcode')).code).toBe(0);
});

step("a reader's plan is what the pipeline applies", async () => {
  team.file.groups.web.count = 2;
  const reviewer = team.checkout('review');
  expect(await reviewer.workflow('plan')).toMatchObject({ code: 0, stdout: expect.stringContaining('node2') });
  expect(['ca.key', 'ssh_key', 'store.key'].filter((file) => existsSync(path.join(reviewer.keys, file)))).toEqual([]);
  expect((await reviewer.belt('apply --yes')).code).not.toBe(0);

  const merge = () => {
    const pipeline = team.checkout('ci');
    cpSync(path.join(reviewer.folder, 'plan.txt'), path.join(pipeline.folder, 'plan.txt'));
    return pipeline.workflow('apply');
  };
  await team.job('admin', 'create 512mb node7');
  expect(await merge()).toMatchObject({ code: 5 });
  await team.job('admin', 'rm node7 --yes');

  expect(await merge()).toMatchObject({ code: 0 });
  expect(await readyNodes(team)).toEqual(NODES);
});

step('every member can open the first backup', async () => {
  team.file.backup = { to: 's3://backups/shop', every: '1h' };
  await team.job('ci', 'apply --yes');

  expect((await team.job('admin', 'backup verify')).stdout).toContain('complete');
});

step('both rotations reach a laptop that was closed meanwhile', async () => {
  const laptop = team.checkout('admin');
  await laptop.done('ls');
  const before = ['ssh_key', 'ca.key'].map((file) => keyOf(laptop, file));

  await team.job('ci', 'ssh-key rotate --yes');
  await team.job('ci', 'certs rotate --yes');

  expect((await laptop.done('exec node1 -- echo reached')).stdout).toContain('reached');
  expect(['ssh_key', 'ca.key'].map((file) => before.includes(keyOf(laptop, file)))).toEqual([false, false]);
  expect((await team.checkout('review').belt('plan --detailed-exitcode')).code).toBe(0);
});

step('nothing has expired 100 days later', async () => {
  const laptop = team.checkout('admin');
  await laptop.done('ls');
  const files = clusterFiles({ folder: path.join(laptop.folder, '.belt'), projectFile: null }, 'shop');
  issueOperator(files, readAuthority(files), 'admin', Date.now() - 100 * DAY);
  await laptop.done('swarm status');

  const reviewer = team.checkout('review');
  await reviewer.done('swarm status');
  expect(new X509Certificate(keyOf(reviewer, 'operator.crt')).validToDate - Date.now()).toBeGreaterThan(3_000 * DAY);

  const names = (await json('ci', 'certs ls')).map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(['admin', 'ci', 'reader.review']));
});

step('a total loss is recovered, and so is a quorum loss right after it', async () => {
  await team.job('ci', 'backup create');
  await team.lose();
  await team.job('ci', 'recover --yes --allow-data-loss');
  expect(await readyNodes(team)).toEqual(NODES);

  await team.lose('mg0', 'mg1');
  await team.job('admin', 'recover --yes');
  expect(await readyNodes(team)).toEqual(NODES);
  expect((await team.job('ci', 'exec node[1:2] -- echo reached')).stderr).not.toContain('host key');
});

step('no key that a former member has copied opens the cluster or a newer backup', async () => {
  const bob = team.checkout('bob');
  await bob.done('swarm status');
  expect((await team.job('admin', 'certs revoke bob')).stderr).toContain('This is not enough');
  const [older] = await json('bob', 'backup ls');
  const copy = team.checkout('nobody');
  copy.pull({ ...team.file, store: undefined, members: undefined });
  cpSync(path.join(bob.folder, '.belt'), path.join(copy.folder, '.belt'), { recursive: true });
  rmSync(path.join(copy.keys, 'store.json'));

  team.file.members.bob = undefined;
  const { stdout, stderr } = await team.job('ci', 'apply --yes');
  expect(stdout).toContain('remove member bob');
  expect(stderr).toContain('Earlier backups and stored logs stay readable');
  await team.job('ci', 'backup create');
  const [newer, ...rest] = await json('admin', 'backup ls');
  expect(rest.map(({ id }) => id)).toContain(older.id);
  await team.job('admin', `backup verify ${older.id}`);

  expect((await team.checkout('bob').belt('ls')).stderr).toContain('is not a member');
  await copy.belt('certs operator');
  for (const command of ['swarm nodes', 'exec mg2 -- true', `backup verify ${newer.id} --from s3://backups/shop`])
    expect({ command, code: (await copy.belt(command)).code }).not.toEqual({ command, code: 0 });
  const readable = JSON.parse((await copy.done('backup ls --from s3://backups/shop --json')).stdout);
  expect(readable[0].id).toBe(older.id);

  // The restore of an older backup brings back none of those keys.
  await team.lose();
  await team.job('ci', `backup restore ${older.id} --create --yes --allow-data-loss`);
  await team.job('ci', 'backup create');
  await copy.belt('certs operator');
  for (const command of ['swarm nodes', 'exec mg2 -- true'])
    expect({ command, code: (await copy.belt(command)).code }).not.toEqual({ command, code: 0 });
  expect(JSON.parse((await copy.done('backup ls --from s3://backups/shop --json')).stdout)[0].id).toBe(older.id);
  expect((await team.checkout('ci').belt('plan --detailed-exitcode')).code).toBe(0);
});

step('the script recovers with the current keys from a backup that has retired ones', async () => {
  const formerFile = { ...team.file, members: { ...team.file.members, bob: team.people.bob.key } };
  await team.job('ci', 'backup schedule --every off --yes');
  await team.job('ci', 'backup create');
  const { stdout: script } = await team.job('ci', 'backup script');
  await team.job('ci', 'certs rotate --yes');
  await team.lose();

  const empty = team.checkout('admin');
  rmSync(path.join(empty.folder, 'belt.cluster.yml'));
  expect(await empty.shell(script)).toMatchObject({ code: 0 });
  expect(await readyNodes(team)).toEqual(NODES);

  const outdated = team.checkout('ci');
  outdated.pull(formerFile);
  expect(await outdated.belt('apply --yes')).toMatchObject({ code: 5, stderr: expect.stringContaining('--revert') });
});

step('a removed cluster leaves the key of its backups to its members', async () => {
  await team.job('ci', 'destroy --yes');
  expect(await team.list()).toEqual([]);

  const { stderr } = await team.job('admin', 'destroy --yes');
  const [, key] = /key of its backups is now (\S+)/.exec(stderr);
  await team.job('admin', `backup verify --from s3://backups/shop --identity ${key}`);
});
