/** A new computer with one SSH login regains a cluster of belt 0.6.0, uses it, and locks the old computer out. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { releasedProgram } from '../release/released-agent.ts';
import { QUICK } from './applications/kit.ts';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { installPackage } from './installed-package.ts';
import { startRegistry } from './npm-registry.ts';
import { startMinio } from './minio.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { sh, skipReason } from './stage.ts';

const IMAGE = 'belt-test-lost-computer';
const DEPLOY = 'deploy -c shop/compose.yaml --healthy-for 1s --yes';

function writeProject({ folder }, page) {
  writeWebContext(`${folder}/shop/web`, page);
  const web = { build: 'web', image: IMAGE, init: true, env_file: '.env', volumes: ['data:/data'], deploy: QUICK };
  writeFileSync(
    `${folder}/shop/compose.yaml`,
    JSON.stringify({ name: 'shop', services: { web }, volumes: { data: {} } }),
  );
}

describe.skipIf(skipReason !== null)('a lost computer', { timeout: 1_800_000 }, () => {
  let hosts;
  let old;
  let fresh;
  let registry;
  let store;
  let token;
  let lockOut;

  const problems = async () => JSON.parse((await fresh.tried('swarm status --json')).stdout).problems;
  const withToken = () => fresh.shell(`BELT_TOKEN=${token} "${fresh.program}" stack ls`);
  const oldSsh = (name) =>
    old.shell(`ssh -F none -i .belt/default/ssh_key -o IdentitiesOnly=yes -o BatchMode=yes \
      -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null root@${hosts.addresses[name]} true`);

  /** Signs a new operator certificate with the old CA key. The client does not verify the server, so only that refuses. */
  async function askWithOldAuthority(name) {
    await old.tried('certs operator');
    const keys = '--cert .belt/default/operator.crt --key .belt/default/operator.key';
    return (await old.shell(`curl -skm20 --noproxy '*' ${keys} https://${hosts.addresses[name]}:2376/_ping`)).stdout;
  }

  beforeAll(async () => {
    hosts = new HandMadeSwarm(['alpha', 'beta'], 'lost-computer-provider');
    old = hosts.user;
    fresh = new Session('default');
    registry = await startRegistry();
    old.program = await releasedProgram(hosts.provider.folder, 'b617b9f8');
    await Promise.all([hosts.createHosts(), installPackage(fresh, registry)]);
    store = await startMinio(
      hosts.provider.folder,
      await hosts.on('alpha', "ip route | awk '/^default/ { print $3 }'"),
    );
    for (const { env } of [old, fresh]) Object.assign(env, store.env);

    await hosts.form();
    await old.belt(`swarm adopt root@${hosts.addresses.alpha} --yes`);
    writeProject(old, 'one');
    await old.belt('stack env set --stack shop GREETING=stored');
    await old.belt(DEPLOY);
    await old.belt("service exec shop_web -- sh -c 'echo row >/data/rows'");
    await old.belt('backup schedule --every 1h --to s3://backups/first --yes');
    ({ token } = JSON.parse(await old.belt('stack token ci --stack shop --json')));
  }, 1_800_000);

  afterAll(async () => {
    if (process.env['BELT_E2E_KEEP'])
      return console.log(`Kept ${old.folder}, ${fresh.folder} and ${hosts.provider.folder}`);
    registry?.close();
    await store?.stop();
    await hosts?.close();
    rmSync(fresh.folder, { recursive: true });
    await sh('docker', ['image', 'rm', '--force', IMAGE]);
  });

  test('a login on the manager alone, through an alias and a tunnel, recreates the folder', async () => {
    const { privateKey, publicKey } = generateSshKeyPair('new computer');
    mkdirSync(`${fresh.folder}/.ssh`);
    writeFileSync(`${fresh.folder}/.ssh/work`, privateKey, { mode: 0o600 });
    const alias = `Host mine\n HostName ${hosts.addresses.alpha}\n User root\n IdentityFile ~/.ssh/work\n`;
    writeFileSync(`${fresh.folder}/.ssh/config`, alias);
    await hosts.on('alpha', `printf '\\n%s\\n' '${publicKey}' >>/root/.ssh/authorized_keys`);
    const rule = `INPUT -s ${new URL(store.url).hostname} -p tcp -m multiport --dports 2376,2378 -j DROP`;
    const before = await hosts.fingerprint();

    await hosts.onAll(`iptables -I ${rule}`);
    ({ lockOut } = JSON.parse(await fresh.belt('swarm adopt mine --yes --json')));
    await hosts.onAll(`iptables -D ${rule}`);

    expect(await hosts.fingerprint()).toEqual(before);
    expect(readFileSync(`${fresh.folder}/.belt/default/config.yml`, 'utf8')).toContain(`root@${hosts.addresses.alpha}`);
    expect(await fresh.belt('exec beta -- docker image ls')).not.toContain('belt-host-shell');
    await fresh.belt('swarm upgrade --agent alpha beta --yes');
    expect(await problems()).toContainEqual(expect.objectContaining({ id: 'backup/lost-key', severity: 'critical' }));
    expect(await fresh.belt('access')).toMatch(/ci: certificate/);
    expect([(await withToken()).code, (await oldSsh('beta')).code]).toEqual([0, 0]);
    expect(await askWithOldAuthority('alpha')).toBe('OK');
  });

  test('deploys with the stored variable, backs up with a new key, and restores that backup', async () => {
    writeProject(fresh, 'two');
    await fresh.belt(DEPLOY);
    await fresh.belt('backup schedule --every 1h --to s3://backups/second --new-key --yes');
    expect((await problems()).filter(({ severity }) => severity === 'critical')).toEqual([]);

    await fresh.belt('service exec shop_web -- rm /data/rows');
    await fresh.belt('backup restore latest --volume shop_data --overwrite --yes');
    const shown = await fresh.belt("service exec shop_web -- sh -c 'echo $GREETING $(cat /data/rows /www/index.html)'");
    expect(shown).toBe('stored row two\n');
  });

  test('the printed commands lock out the old SSH key, CA and tokens', async () => {
    const joinToken = () => hosts.on('alpha', 'docker swarm join-token -q manager | cut -d- -f4');
    const before = await joinToken();
    for (const command of lockOut.flatMap(({ commands }) => commands))
      await fresh.belt(`${command.replace(/^belt /, '')} --yes`);

    for (const name of hosts.names) {
      expect((await oldSsh(name)).stderr).toContain('Permission denied');
      expect(await askWithOldAuthority(name)).not.toBe('OK');
    }
    expect(await joinToken()).not.toBe(before);
    expect((await withToken()).code).not.toBe(0);
  });

  test('the cluster stays in use, also with the cluster file of its repository', async () => {
    await fresh.belt('stack rollback shop --healthy-for 1s --yes');
    await fresh.belt('backup create --yes');
    writeFileSync(`${fresh.folder}/belt.cluster.yml`, readFileSync(`${old.folder}/belt.cluster.yml`));
    await fresh.belt('apply --yes');
    expect((await fresh.nodes()).map(({ status }) => status)).toEqual(['ready', 'ready']);
  });
});
