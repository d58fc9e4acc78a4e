/** Machines from one prepared image share no identity: as nodes on real engines, and under Debian's cloud-init. */
import { writeFileSync } from 'node:fs';
import * as v from 'valibot';
import { afterAll, describe, expect, test } from 'vitest';

import { connect, hostFacts } from '../../drivers/docker/driver.ts';
import { containerSpec, networkName, TYPES } from '../../drivers/docker/machine.ts';
import { DockerOptions } from '../../drivers/docker/options.ts';
import { takeOwnKey } from '../../src/bootstrap/first-contact.ts';
import { createInjectedKey } from '../../src/provision/injected-key.ts';
import { generateSshKeyPair } from '../../src/ssh/key-pair.ts';
import { waitForSsh } from '../../src/ssh/wait.ts';
import { Session } from './session.ts';
import { sh, skipReason } from './stage.ts';

const IDENTITIES = [
  'hostname',
  'cat /etc/machine-id',
  'cut -d" " -f2 /etc/ssh/ssh_host_ed25519_key.pub',
  'docker info --format {{.ID}}',
];
const NODE_IDENTITIES = [
  ...IDENTITIES,
  'docker info --format {{.Swarm.NodeID}}',
  'sha256sum </var/lib/belt/pki/agent.key',
];

const write = (file, text) =>
  `mkdir -p "$(dirname ${file})"; echo ${Buffer.from(text).toString('base64')} | base64 -d >${file}`;
const seed = (name, userData) =>
  [
    write('/var/lib/cloud/seed/nocloud/user-data', userData),
    write('/var/lib/cloud/seed/nocloud/meta-data', JSON.stringify({ 'instance-id': name, 'local-hostname': name })),
  ].join('\n');

function expectDistinct(outputs, commands) {
  const values = outputs.flatMap((output) =>
    output
      .trim()
      .split(/\n+/)
      .map((line) => line.replace(/^\w+: /, '')),
  );
  expect(new Set(values).size, values.join('\n')).toBe(outputs.length * commands.length);
}

describe.skipIf(skipReason !== null)('prepared images', { timeout: 900_000 }, () => {
  const session = new Session('prepared');
  const json = async (line) => JSON.parse(await session.belt(`${line} --json`));
  const imageOf = async (owner) => (await json('snapshot ls')).find(({ machine }) => machine === owner);

  function declare(count) {
    const groups = {
      managers: { role: 'manager', topology: '1/1', regions: ['a'], size: '2gb', names: 'mg[0:9]' },
      workers: { count, regions: ['a', 'b'], size: '1gb', names: 'node[1:9]' },
    };
    const file = { cluster: session.cluster, driver: 'docker', image: 'debian-13-docker', prepare: true, groups };
    writeFileSync(`${session.folder}/belt.cluster.yml`, JSON.stringify(file));
  }

  async function expectNoIdentity({ id }) {
    const script = `/opt/belt/node --version >&2 && restic version >&2 && test -s /opt/belt/belt-agent.mjs || exit
      cat /etc/machine-id
      find /etc/belt /var/lib/belt /etc/ssh/*key* /root/.ssh /var/lib/cloud /var/lib/systemd/random-seed /srv/docker/engine-id -type f
      grep -rlI "BEGIN .*PRIVATE KEY" /etc /root /home /var; true`;
    expect(await sh('docker', ['run', '--rm', '--network=none', id, 'sh', '-c', script])).toMatchObject({
      code: 0,
      stdout: '',
    });
  }

  afterAll(async () => {
    await session.tried(`cluster rm --yes --snapshots remove ${session.cluster}`);
    await session.close();
  });

  test('apply builds an image without keys or IDs, and removes the builder', async () => {
    declare(0);
    await session.belt('apply --yes');

    await expectNoIdentity(await imageOf('belt-prepared'));
    expect(await json('ls')).toMatchObject([{ name: 'mg0' }]);
    expect(await json('plan')).toMatchObject({ steps: [], resources: [] });
  });

  test('two nodes from the image differ in every identity', async () => {
    declare(2);
    await session.belt('apply --yes');
    await session.shown('mg0', 1, 3);

    const { id } = await imageOf('belt-prepared');
    const outputs = [];
    for (const name of ['node1', 'node2']) {
      expect((await sh('docker', ['inspect', '-f', '{{.Config.Image}}', session.container(name)])).stdout).toBe(
        `${id}\n`,
      );
      outputs.push(await session.on(name, NODE_IDENTITIES.join(' && ')));
    }
    expectDistinct(outputs, NODE_IDENTITIES);
    for (const { image, tags } of await json('ls'))
      expect([image, tags['belt.builder']]).toEqual(['debian-13-docker', undefined]);
  });

  test('under cloud-init, the first login verifies the injected host key, and two machines then differ', async () => {
    const login = generateSshKeyPair('operator');
    const settings = {
      datasource_list: ['NoCloud', 'None'],
      network: { config: 'disabled' },
      apt: { preserve_sources_list: true },
      locale: false,
    };
    expect(await session.tried('create 1gb base --region a', '', { BELT_INSTALL_AT_BOOT: 'false' })).toMatchObject({
      code: 0,
    });
    await session.on(
      'base',
      [
        'set -e; apt-get update -qq',
        'DEBIAN_FRONTEND=noninteractive apt-get install -yqq --no-install-recommends cloud-init >/dev/null',
        write('/etc/cloud/cloud.cfg.d/99-machine.cfg', JSON.stringify(settings)),
        // The builder must keep the host key that belt has given it.
        seed('builder', '#cloud-config\nssh_deletekeys: false\n# -----BEGIN OPENSSH PRIVATE KEY-----\n'),
        // On a cloud, the engine's directory is part of the snapshot.
        write('/etc/docker/daemon.json', '{"data-root":"/srv/docker","storage-driver":"vfs"}'),
        'ssh-keygen -qt ed25519 -N "" -f /etc/ssh/belt_host_key',
      ].join('\n'),
    );
    await session.belt('snapshot base --label cloud-init');
    await session.belt('snapshot prepare 1gb --region a --image base@cloud-init');
    const image = await imageOf('prepared');
    await expectNoIdentity(image);

    const docker = connect(v.parse(DockerOptions, {}));
    const contact = createInjectedKey([login.publicKey]);
    const [{ privateIpv4 }] = await json('ls mg0');
    const boot = async (name, at) => {
      // The driver's own reset is left out, so that only the image and cloud-init decide the result.
      const Cmd = [
        '/bin/sh',
        '-c',
        `${seed(name, contact.userData)}\neval "$(sed /ssh-keygen/d /usr/local/sbin/boot)"`,
      ];
      const address = privateIpv4.replace(/\d+$/, 200 + at);
      const order = { ...session.tag, id: 'cloud-init', image: null, tags: {}, sshPublicKeys: [] };
      const placement = {
        machine: { name, region: 'a', zone: null },
        address,
        type: TYPES[1],
        imageTag: image.id,
        network: networkName(order),
      };
      const spec = containerSpec(order, placement, await hostFacts(docker));
      await (await docker.createContainer({ ...spec, Cmd })).start();

      const signal = AbortSignal.timeout(300_000);
      const target = {
        host: address,
        port: 22,
        user: 'debian',
        privateKey: login.privateKey,
        signal,
        budgetMs: 240_000,
        mayLackKey: true,
      };
      let pinned = [contact.hostKey];
      await using connection = await waitForSsh({ ...target, hostKey: { pinned } });
      const machine = { name, driver: 'docker', sshUser: 'debian' };
      await takeOwnKey({
        machine,
        connection,
        signal,
        injected: pinned,
        pin: async ({ keys }) => (pinned = keys),
        now: Date.now,
      });
      await using again = await waitForSsh({ ...target, hostKey: { pinned } });
      return (await again.exec(`sudo -n sh -c '${IDENTITIES.join(' && ')}'`)).stdout;
    };
    expectDistinct(await Promise.all(['first', 'second'].map(boot)), IDENTITIES);
  });

  test('cluster rm leaves no image', async () => {
    const filter = `label=belt.snapshot-of=${session.tag.clusterId}`;
    await session.belt(`cluster rm --yes --snapshots remove ${session.cluster}`);
    expect((await sh('docker', ['images', '-aqf', filter])).stdout).toBe('');
  });
});
