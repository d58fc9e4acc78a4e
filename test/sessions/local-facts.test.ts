/** The cluster's settings apply from an outdated folder, an import and a token, with real agents. */
import { generateKeyPairSync } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { CLASSES } from '../../src/config/classes.ts';
import { describeCluster } from '../../src/operations/cluster-file/describe-cluster.ts';
import { trustedKeys } from '../../src/operations/stacks/signed-images.ts';
import { withToken } from '../../src/operations/tokens/use-token.ts';
import { factsRecord } from '../../src/workspace/facts/learn.ts';
import { refuseProtected } from '../../src/workspace/protection.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { CrashSite } from '../crash/crash.ts';
import { clusterFile, copyOf, importedFrom, run, setting, storedFacts, tokenFor, workspaceIn } from './folders.ts';
import { currentDeclaration } from '../../src/operations/declaration/declared-facts.ts';
import { readDeclared } from '../../src/operations/declaration/declared.ts';

const IMAGE = 'registry.example/team/web:1';
const publicKey = () => generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' });
const keysFor = async (ws) => (await trustedKeys(ws))(IMAGE).map((file) => readFileSync(file, 'utf8'));
const REFUSED = { code: 5, stderr: expect.stringContaining('is protected') };

describe('facts', { timeout: 300_000 }, () => {
  const site = new CrashSite();
  const empty = new CrashSite(site);
  const key = publicKey();
  const store = `${site.folder}/store`;
  const firstFile = 'protected: false\nopen: [80]\nlimits: { machines: 9 }';
  let stale, untouched, bob;

  beforeAll(async () => {
    clusterFile(site, firstFile);
    writeFileSync(`${site.folder}/token`, 'a'.repeat(64), { mode: 0o600 });
    await run(site, 'cluster update members_from=listed concurrency=7 driver=local hetzner.token=@token');
    await run(site, 'apply --yes', { BELT_RENAME_HOSTS: 'true' });
    stale = copyOf(site);
    untouched = copyOf(site);
    bob = await importedFrom(site, 'bob');
  }, 300_000);
  afterAll(async () => {
    await site.quick('cluster rm default --yes --force', { BELT_PROTECTED: 'false' });
    for (const one of [site, empty, stale, untouched, bob]) one?.remove();
  }, 300_000);

  test('a new swarm gets the facts, but no credential, preference or variable', async () => {
    await run(site, 'cluster update engine_config={"log-opts":{"splunk-token":"a-secret"}}');
    const keys = [
      'cluster-file',
      'cluster-file-holders',
      'driver',
      'key-holders',
      'limits',
      'members_from',
      'open',
      'protected',
      'unfinished-access',
    ];
    expect(Object.keys(await storedFacts(site)).sort()).toEqual(keys);
    await run(site, 'cluster update engine_config=');
  });

  test("an old cluster file keeps a colleague's values, unless --revert is passed", async () => {
    clusterFile(site, 'protected: true\nopen: [443]\nlimits: { machines: 3 }');
    await run(site, 'apply --yes');
    const fresh = await importedFrom(site, 'carol');
    for (const folder of [stale, fresh]) {
      clusterFile(folder, firstFile);
      const { stderr } = await run(folder, 'apply --yes');
      for (const kept of ['protected', 'open', 'limits']) expect(stderr).toContain(`earlier value of ${kept}`);
      if (folder === stale) expect(stderr).toContain('A different cluster file was last applied by');
      expect(await storedFacts(site)).toMatchObject({ protected: true, open: ['443'], limits: { machines: 3 } });
    }
    fresh.remove();

    clusterFile(stale, 'open: [80]');
    const { configuration } = JSON.parse((await run(stale, 'apply --revert --yes --json')).stdout);
    expect(configuration).toMatchObject([{ key: 'open', was: ['443'], becomes: ['80'] }]);
    expect(await setting(site, 'open')).toEqual(['80']);
    expect(await describeCluster(workspaceIn(site))).toContain('machines: 3');
  });

  test('limits that an earlier release has taken back return with the next apply', async () => {
    const ws = workspaceIn(stale);
    const { limits } = await storedFacts(site);
    clusterFile(stale, firstFile);
    expect(limits).toMatchObject({ machines: 3 });
    const old = await readDeclared(ws, undefined);
    expect((await currentDeclaration(old, old.limits)).limits).toEqual(limits);
    clusterFile(stale, 'open: [80]');
  });

  test('protection holds in every folder, and the suggested command ends it', async () => {
    for (const folder of [stale, bob]) expect(await folder.quick('rm mg0 --yes --force')).toMatchObject(REFUSED);
    await run(bob, 'cluster update protected=false');
    expect(await setting(site, 'protected')).toBe(false);
    await run(site, 'cluster update protected=true');
    expect(await bob.quick('cluster rm default --yes --force')).toMatchObject(REFUSED);
  });

  test('a new rule reaches other folders, and a replaced key does after the suggested command', async () => {
    const rules =
      "[{ images: 'registry.example/team/*', key: cosign.pub }, { images: other.example/team, key: cosign.pub }]";
    writeFileSync(`${site.folder}/.belt.yml`, `trust: ${rules}\n`);
    const first = publicKey();
    writeFileSync(`${site.folder}/cosign.pub`, first);
    await run(site, 'swarm activate mg0');
    expect(await keysFor(workspaceIn(bob))).toEqual([first]);

    writeFileSync(`${site.folder}/cosign.pub`, key);
    const [, assignment] = /belt cluster update '(.*)'/.exec((await run(site, 'swarm activate mg0')).stderr);
    for (const folder of [site, bob]) expect(await keysFor(workspaceIn(folder))).toEqual([first]);

    expect((await run(site, `cluster update ${assignment}`)).stderr).toContain("Changed the cluster's trust-key");
    for (const folder of [site, bob]) expect(await keysFor(workspaceIn(folder))).toEqual([key]);

    const keysOf = await trustedKeys(workspaceIn(bob));
    expect(() => keysOf('other.example/team/web')).toThrow('Cannot verify image other.example/team/web');

    const events = [];
    const inRollback = await trustedKeys(workspaceIn(bob, {}, events), { isRollback: true });
    expect(inRollback('other.example/team/web')).toEqual([]);
    expect(events).toMatchObject([{ message: expect.stringContaining('other.example/team/*') }]);
  });

  test('a token reads only the guards, and its checkout cannot weaken them', async () => {
    writeFileSync(`${empty.folder}/.belt.yml`, "protected: false\ntrust: [{ images: '*', key: own.pub }]\n");
    const outer = workspaceIn(empty, { BELT_TOKEN: tokenFor(site), BELT_PROTECTED: 'false' });
    await withToken(outer, async (ports, choice) => {
      const ws = new Workspace(ports, outer.listener, choice, 'stack rm');
      await expect(refuseProtected(ws, 'stack shop is')).rejects.toMatchObject({ code: 'protected' });
      expect(await keysFor(ws)).toEqual([key]);
      await withSwarm(ws, ws.cluster(), async (swarm) => {
        const stored = await factsRecord.read(swarm);
        expect(Object.keys(stored.value.facts).sort()).toEqual(['protected', 'trust', 'trust-key:cosign.pub']);
        await expect(factsRecord.write(swarm, { version: 1, facts: {} }, stored)).rejects.toMatchObject({
          code: 'forbidden',
        });
      });
    });
    rmSync(`${empty.folder}/.belt.yml`);
  });

  test('a path from the cluster requires consent, and unchanged facts are not written again', async () => {
    await run(site, 'cluster update cloud_init=init.yml');
    await run(bob, 'swarm nodes');
    const written = () => statSync(`${bob.folder}/.belt/default/facts.json`).mtimeMs;
    const before = written();
    expect(await bob.quick('create 512mb node1 --yes')).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('init.yml'),
    });
    await run(bob, 'cluster config --trust --yes');
    await run(bob, 'ls');
    expect(written()).toBe(before);
    await run(site, 'cluster update cloud_init=');
  });

  test('no kind of backup creates a second key', async () => {
    await run(site, `backup create --to ${store}`);
    for (const command of ['backup create --to second', `backup create --to ${store}-2 --name other`])
      expect(await stale.quick(command)).toMatchObject({
        code: 5,
        stderr: expect.stringContaining('already has a backup key'),
      });
    expect(existsSync(`${stale.folder}/.belt/default/backup.key`)).toBe(false);

    const list = `backup ls --json --identity ${site.folder}/.belt/default/backup.key`;
    expect((await stale.quick(list)).code).toBe(5);
    await run(stale, 'cluster config --trust --yes');
    expect(JSON.parse((await run(stale, list)).stdout)).toHaveLength(1);
  });

  test('status and doctor report a key that --new-key has replaced', async () => {
    await run(stale, 'backup create --to second --new-key');
    for (const command of ['swarm status', 'doctor'])
      expect((await site.quick(`${command} --json`)).stdout).toContain("is not the cluster's backup key");
    expect((await site.quick('backup create --to third')).code).toBe(5);
    await run(site, `backup create --to ${store} --new-key`);
    expect((await run(site, 'swarm status --json')).stdout).not.toContain('backup key');
    await run(site, 'backup create');
  });

  test('an old export undoes nothing', async () => {
    await run(bob, 'cluster update protected=true');
    await run(bob, 'cluster import export.age');
    expect(await bob.quick('rm mg0 --yes --force')).toMatchObject(REFUSED);
  });

  test('every file that these commands have written has a class', () => {
    const names = [site, stale, bob].flatMap(({ folder }) => readdirSync(`${folder}/.belt/default`));
    expect(names.filter((name) => !(name in CLASSES.files))).toEqual([]);
  });

  test('without managers the cache serves, and a restore from an outdated folder brings the facts back', async () => {
    const before = await storedFacts(site);
    await run(site, 'rm mg0 --yes --force', { BELT_PROTECTED: 'false' });
    expect(await bob.quick('cluster rm default --yes --force')).toMatchObject(REFUSED);
    expect((await run(untouched, 'cluster update members_from=anywhere')).stderr).toContain('only to this folder');

    cpSync(`${site.folder}/.belt/default/backup.key`, `${untouched.folder}/.belt/default/backup.key`);
    await run(untouched, `backup restore latest --from ${store} --create --yes`);
    expect(await storedFacts(untouched)).toEqual({
      ...before,
      members_from: 'anywhere',
      'retired-restored-ca': [expect.any(String)],
      generation: { number: expect.any(Number), hasAliases: false },
    });
    expect(await keysFor(workspaceIn(untouched))).toEqual([key]);
  });

  test("after a restore from an empty folder, a colleague's next command brings back the later settings", async () => {
    const restorer = new CrashSite(site);
    onTestFinished(() => restorer.remove());
    await run(untouched, 'cluster update rename_hosts=false');
    await run(untouched, 'rm mg0 --yes --force', { BELT_PROTECTED: 'false' });
    await run(
      restorer,
      `backup restore --from ${store} --identity ${site.folder}/.belt/default/backup.key --create --yes`,
    );
    // Only the settings that control access are also stored in the destination.
    expect(await setting(restorer, 'members_from')).toBe('anywhere');
    expect(await setting(restorer, 'rename_hosts')).not.toBe(false);

    await run(untouched, 'swarm nodes');
    expect(await setting(restorer, 'rename_hosts')).toBe(false);
  });
});

test("an operator's own old files do not lift the protection, but a plan does", { timeout: 300_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(async () => {
    await site.quick('cluster rm default --yes --force', { BELT_PROTECTED: 'false' });
    site.remove();
  });
  clusterFile(site, 'protected: true');
  await run(site, 'apply --yes');
  clusterFile(site, 'protected: false');
  const { configuration } = JSON.parse((await run(site, 'apply --yes --json')).stdout);
  expect(configuration).toMatchObject([{ key: 'protected', was: true, becomes: false }]);
  expect(await storedFacts(site)).toMatchObject({ protected: false });
  rmSync(`${site.folder}/belt.cluster.yml`);
  await run(site, 'cluster update protected=');

  for (const file of [`${site.folder}/.belt.yml`, `${site.folder}/.belt/default/config.yml`]) {
    writeFileSync(file, 'protected: true\n');
    await run(site, 'swarm activate mg0');
    writeFileSync(file, 'protected: false\n');
    expect(await site.quick('rm mg0 --yes --force')).toMatchObject(REFUSED);
    expect(await storedFacts(site)).toMatchObject({ protected: true });
  }
});

test('without quorum, a surviving manager supplies the protection', { timeout: 300_000 }, async () => {
  const site = new CrashSite();
  onTestFinished(async () => {
    await site.quick('cluster rm default --yes --force', { BELT_PROTECTED: 'false' });
    site.remove();
  });
  for (const command of ['create 512mb mg[0:1]', 'swarm init mg0', 'swarm join mg0 mg1', 'swarm promote mg1'])
    await run(site, command);
  const stale = copyOf(site);
  onTestFinished(() => stale.remove());

  await run(site, 'cluster update protected=true');
  await run(site, 'stop mg1 --yes --force');
  expect(await stale.quick('cluster rm default --yes --force')).toMatchObject(REFUSED);
});
