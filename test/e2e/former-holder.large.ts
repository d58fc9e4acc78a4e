/** A stolen computer on real engines, sshd and S3: the lock-out, and a restore that only has the stolen keys. */
import { once } from 'node:events';
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { inflateSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { bucketFiles } from '../../src/files/file-store.ts';
import { ObjectStore } from '../../src/files/object-store.ts';
import { FormerHolder } from '../access/former-holder.ts';
import { QUICK } from './applications/kit.ts';
import { installPackage } from './installed-package.ts';
import { startMinio } from './minio.ts';
import { lastingAddress, startRegistry } from './npm-registry.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { sh, skipReason } from './stage.ts';

const IMAGE = 'belt-test-former-holder';
const DESTINATION = 's3://backups/data';
const DEPLOY = 'deploy -c shop/compose.yaml --healthy-for 1s --yes';
const CERTIFICATES = '/var/lib/docker/swarm/certificates';
const CLUSTER_FILE = `cluster: holder
driver: docker
image: debian-13-docker
groups:
  managers: { role: manager, topology: 1/1, size: 1gb, names: 'mg[0:9]' }
  web: { count: 1, size: 1gb, names: 'node[1:9]' }
`;

function writeProject({ folder }, page) {
  writeWebContext(`${folder}/shop/web`, page);
  const web = { build: 'web', image: IMAGE, init: true, volumes: ['data:/data'], deploy: QUICK };
  writeFileSync(
    `${folder}/shop/compose.yaml`,
    JSON.stringify({ name: 'shop', services: { web }, volumes: { data: {} } }),
  );
}

describe.skipIf(skipReason !== null)('a former holder', { timeout: 1_200_000 }, () => {
  let user = new Session('holder');
  const first = user;
  let registry;
  let store;
  let holder;
  let stolen;

  const json = async (command) => JSON.parse(await user.belt(`${command} --json`));
  const addressOf = async (name) => (await user.belt(`ip ${name}`)).trim();

  async function expectTruth() {
    holder.copyFolder(`${user.folder}/.belt/holder`);
    const machines = [];
    for (const name of ['mg0', 'node1']) machines.push({ name, host: await addressOf(name), sshPort: 22 });

    const access = await json('access');
    expect(access.unknown).toEqual([]);
    expect(await holder.findLies(access, machines), JSON.stringify(access, null, 1)).toEqual([]);
    return access;
  }

  /** Docker's managers accept any certificate of their CA in the handshake, and then send their HTTP/2 settings. */
  async function dockerAccepts() {
    const host = await addressOf('mg0');
    const socket = connect({ host, port: 2377, ...stolen.node, ALPNProtocols: ['h2'], rejectUnauthorized: false });
    const failure = await once(socket, 'data').then(
      () => null,
      (error) => error.message,
    );
    socket.destroy();
    if (failure !== null) expect(failure).toMatch(/alert/);
    return failure === null;
  }

  async function expectLockedOut() {
    await expectTruth();
    expect(await dockerAccepts()).toBe(false);
    for (const role of ['worker', 'manager']) {
      const secret = (await user.on('mg0', `docker swarm join-token -q ${role}`)).trim().split('-').at(-1);
      expect(stolen.joinTokens).not.toContain(secret);
    }
    expect(await user.belt('log-store key')).not.toMatch(new RegExp(`^${stolen.logKey}`));
    expect(await user.belt('service exec shop_web -- cat /data/rows')).toBe('row\n');
  }

  beforeAll(async () => {
    registry = await startRegistry();
    await installPackage(user, registry);
    writeFileSync(`${user.folder}/belt.cluster.yml`, CLUSTER_FILE);
    await user.belt('apply --yes');

    store = await startMinio(`${user.folder}/minio`, lastingAddress());
    Object.assign(user.env, store.env);
    const key = { id: store.env.AWS_ACCESS_KEY_ID, secret: store.env.AWS_SECRET_ACCESS_KEY };
    const place = { bucket: 'backups', endpoint: store.url, region: 'us-east-1' };
    const bucket = bucketFiles(new ObjectStore(place, key, new AbortController().signal), 'data', DESTINATION);
    holder = new FormerHolder(`${user.folder}/.thief`, bucket);

    writeProject(user, 'one');
    await user.belt(DEPLOY);
    await user.belt("service exec shop_web -- sh -c 'echo row >/data/rows'");
  }, 1_200_000);

  afterAll(async () => {
    registry?.close();
    await store?.stop();
    await user.close();
    rmSync(first.folder, { recursive: true, force: true });
    await sh('docker', ['image', 'rm', '--force', IMAGE]);
  });

  test('belt access lists everything that works', async () => {
    const { token } = await json('stack token ci --stack shop');
    const { certificate, key } = JSON.parse(inflateSync(Buffer.from(token.slice('belt1_'.length), 'base64url')));
    holder.addCertificate(certificate, key);
    await user.belt('certs operator review --role reader');
    holder.copyFolder(`${user.folder}/review`);
    await user.belt('log-store enable --to s3://backups/logs --yes');
    await user.belt(`backup schedule --every 24h --to ${DESTINATION} --yes`);
    await user.belt('backup create --name stolen --yes');
    await user.belt('swarm invite --yes');

    copyFileSync(`${user.folder}/.belt/holder/backup.key`, `${first.folder}/stolen.key`);
    const [cert, keyFile] = [
      await user.on('node1', `cat ${CERTIFICATES}/swarm-node.crt`),
      await user.on('node1', `cat ${CERTIFICATES}/swarm-node.key`),
    ];
    stolen = {
      // OpenSSL does not read Docker's PEM headers.
      node: { cert, key: keyFile.replaceAll(/^(.*:.*)?\n/gm, '') },
      joinTokens: await user.on('mg0', 'docker swarm join-token -q worker; docker swarm join-token -q manager'),
      logKey: (await user.belt('log-store key')).trim(),
    };

    const { holders } = await expectTruth();
    expect(holders.map(({ way }) => way)).toEqual(expect.arrayContaining(['docker-ca', 'invitation', 'log-key']));
    expect(await dockerAccepts()).toBe(true);

    await user.shell('mkdir -p reader/.belt && cp -r review reader/.belt/holder');
    const asReader = await user.shell(`cd reader && "${user.program}" --cluster holder access --json`);
    expect(asReader, asReader.stdout).toMatchObject({ code: 0 });
    expect(JSON.parse(asReader.stdout).holders.map(({ way }) => way)).toEqual(
      expect.arrayContaining(['deploy-token', 'docker-ca', 'invitation']),
    );
  });

  test('one command locks the computer out, and restarts no task', async () => {
    const tasks = () => user.on('mg0', 'docker service ps -q shop_web');
    const before = await tasks();
    const everything = [...holder.credentials.values()];
    await user.belt('access lock-out --yes');
    await holder.withdraw(everything);

    await expectLockedOut();
    expect(await json('swarm invitations')).toMatchObject([{ status: 'revoked' }]);
    expect(await tasks()).toBe(before);
    await user.belt('doctor');
  });

  test('a restore with only the stolen key starts the service, and replaces every other key', async () => {
    await user.belt('rm mg0 node1 --allow-quorum-loss --allow-data-loss --yes');
    user = new Session('holder');
    user.program = first.program;
    Object.assign(user.env, store.env);

    const restored = await user.tried(
      `backup restore stolen --from ${DESTINATION} --identity ${first.folder}/stolen.key --create --yes`,
    );
    expect(restored).toMatchObject({ code: 3, stderr: expect.stringContaining('Backups are paused') });
    expect(restored.stderr).not.toContain('Failed to replace');
    await expectLockedOut();
    expect(readFileSync(`${user.folder}/.belt/holder/backup.key`, 'utf8').match(/AGE-SECRET/g)).toHaveLength(1);
  });

  test('the printed command resumes the backups, and the cluster stays in use', async () => {
    await user.belt('access finish');
    await user.belt('apply --yes');
    writeProject(user, 'two');
    await user.belt(DEPLOY);
    await user.belt('backup create --yes');

    await expectLockedOut();
    await user.belt('doctor');
  });
});
