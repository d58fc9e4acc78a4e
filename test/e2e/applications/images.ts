/** Images from a private registry, signed images, images for another CPU, and the containerd image store. */
import { copyFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';

import { deployStack, previewDeploy, previewRollback, rollbackStack } from '../../../src/library.ts';
import { on } from '../../../src/library/call.ts';
import { uploadImages } from '../../../src/operations/images/push-images.ts';
import { prepareImages } from '../../../src/operations/stacks/build-images.ts';
import { readCompose } from '../../../src/operations/stacks/read-compose.ts';
import { buildStack } from '../../../src/operations/stacks/stack-file.ts';
import { readDockerNodes } from '../../../src/swarm/tasks/read-workload.ts';
import { withLeasedSwarm } from '../../../src/workspace/with-lease.ts';
import { AUTHS, REGISTRY, relayRegistry, startRegistry } from '../private-registry.ts';
import { eventually } from '../production/cluster.ts';
import { buildSmall, exits, must, QUICK, SERVER } from './kit.ts';

const [WEB, CPU] = [`${REGISTRY}/team/web:1`, `${REGISTRY}/cpu`];
const DEPLOY = 'deploy -c img/compose.yaml --healthy-for 0';
const COSIGN = { 2: '/opt/belt-trixie/usr/bin/cosign', 3: '/opt/belt-cosign/bin/cosign' };

export function images(cluster) {
  const servers = [];
  const original = { ...cluster.env };
  const place = () => ({ folder: cluster.folder, env: cluster.env });
  const write = (web, node = 'node1') =>
    cluster.write('img/compose.yaml', {
      services: {
        web: { ...SERVER, deploy: { ...QUICK, placement: { constraints: [`node.hostname==${node}`] } }, ...web },
      },
    });
  const page = (node = 'node1') =>
    cluster.inside(node, 'docker exec $(docker ps -qf name=img_web) cat /www/index.html');
  const push = async (text) => {
    await buildSmall(cluster, text, WEB);
    return /sha256:\w+/.exec(await must(cluster, `docker push ${WEB} | tail -1; docker image rm ${WEB}`))[0];
  };

  /** Builds and uploads as a deployment does, for the real nodes and a made-up Arm node. */
  const uploadForBoth = (env) =>
    on({ ...place(), env: { ...cluster.env, ...env } }, 'deploy', (whole) =>
      withLeasedSwarm(whole, async (ws, swarm) => {
        const nodes = (await readDockerNodes(swarm)).flatMap((node) => [node, { ...node, arch: 'aarch64' }]);
        const loaded = await readCompose(ws, { files: ['img/compose.yaml'], envFiles: [], profiles: [] });
        const { file } = await buildStack(ws, loaded, null);
        const [image] = (await prepareImages(ws, loaded, file, nodes, { build: true })).images;
        return (await uploadImages(ws, swarm, new Map([[CPU, image.local]])))[0].reference;
      }),
    );
  const expectArm = async (reference) => {
    const script = `docker pull -q --platform linux/arm64 ${reference} >/dev/null && docker image inspect -f '{{.Architecture}}' ${reference}`;
    expect(await cluster.inside('mg0', script)).toBe('arm64\n');
  };

  beforeAll(async () => {
    servers.push(...startRegistry(cluster));
    for (const { name } of await cluster.nodes()) await relayRegistry(cluster, name);
    cluster.write('client/config.json', {
      auths: AUTHS,
      cliPluginsExtraDirs: ['/opt/belt-sid-buildx/usr/libexec/docker/cli-plugins'],
    });
    // cosign would ask Sigstore's servers for their keys.
    const offline = {
      TUF_MIRROR: `http://${REGISTRY}`,
      HTTPS_PROXY: `http://${REGISTRY}`,
      NO_PROXY: '198.18.0.0/15',
      COSIGN_PASSWORD: '',
    };
    Object.assign(cluster.env, offline, {
      DOCKER_CONFIG: cluster.file('client'),
      PATH: `${cluster.file('tools')}:${original.PATH}`,
    });
    cluster.write(
      'img/Dockerfile',
      'FROM scratch\nARG TARGETARCH\nCOPY busybox-$TARGETARCH /busybox\nCMD ["/busybox", "sleep", "9999"]\n',
    );
    copyFileSync('/bin/busybox', cluster.file('img/busybox-amd64'));
    copyFileSync('/opt/belt-arm64/usr/bin/busybox', cluster.file('img/busybox-arm64'));
  });

  afterAll(async () => {
    for (const server of servers) server.kill();
    cluster.env = original;
    await cluster.shell(`rm -rf .belt.yml registry; docker image rm -f ${CPU}`);
    await cluster.belt('stack rm img --yes');
  });

  test('registry: a private tag is pinned, --pull follows it, and a rollback returns to its digest', async () => {
    const request = { files: ['img/compose.yaml'], healthyFor: '0' };
    write({ image: WEB });
    await push('one');
    await deployStack(place(), request);
    await push('two');
    expect(await previewDeploy(place(), request)).toMatchObject({ changes: [{ change: 'unchanged' }] });
    await cluster.belt(`${DEPLOY} --pull`);
    expect(await page()).toBe('two');
    expect(await previewRollback(place(), { stack: 'img' })).toMatchObject({ changes: [{ change: 'update' }] });
    await rollbackStack(place(), { stack: 'img', healthyFor: '0' });
    expect(await page()).toBe('one');
    expect(
      await cluster.inside('mg0', "docker service inspect -f '{{.Spec.TaskTemplate.Placement.Platforms}}' img_web"),
    ).toContain('amd64');
  });

  test.each([2, 3])('signatures: with cosign %d, only the signed digest is deployed', async (version) => {
    write({ image: WEB });
    await must(
      cluster,
      `mkdir -p tools; ln -sf ${COSIGN[version]} tools/cosign; for key in right wrong; do [ -e $key.pub ] || cosign generate-key-pair --output-key-prefix $key; done`,
    );
    cluster.write('.belt.yml', `trust: [{ images: '${REGISTRY}/team/*', key: right.pub }]\n`);
    const digest = await push(`signed ${version}`);
    const sign = (key) =>
      must(
        cluster,
        `cosign sign --yes --key ${key}.key --tlog-upload=false ${version > 2 ? '--use-signing-config=false' : ''} ${WEB}@${digest}`,
      );
    const state = () =>
      cluster.inside('mg0', 'docker config ls -qf name=belt-release-img; docker service ls -f name=img_');
    const before = await state();
    expect(await exits(cluster, 5, `${DEPLOY} --pull`)).toContain('Failed to verify');
    await sign('wrong');
    expect(await exits(cluster, 5, `${DEPLOY} --pull`)).toContain('Failed to verify');
    expect(await state()).toBe(before);
    await sign('right');
    await cluster.belt(`${DEPLOY} --pull`);
    expect(await page()).toBe(`signed ${version}`);
    expect(await cluster.inside('mg0', 'docker service inspect img_web')).toContain(`${WEB}@${digest}`);
  });

  test('platforms: an Arm image is refused before its upload, or is rebuilt if the project builds it', async () => {
    await must(cluster, `rm -f .belt.yml; docker buildx build -q --platform linux/arm64 -t ${CPU} img`);
    await cluster.belt('cluster update trust=');
    write({ image: CPU });
    const output = await exits(cluster, 2, DEPLOY);
    expect(output).toMatch(/is for linux\/arm64, but its nodes are linux\/amd64.*platform:/s);
    write({ image: CPU, build: '.' });
    // Builds on an Arm laptop default to this.
    cluster.env.DOCKER_DEFAULT_PLATFORM = 'linux/arm64';
    await cluster.belt(DEPLOY).finally(() => delete cluster.env.DOCKER_DEFAULT_PLATFORM);
    expect(await exits(cluster, 0, `${DEPLOY} --no-build`)).toMatch(/is unchanged.*was not rebuilt/s);
  });

  test('platforms: a mixed cluster gets an index, from which each engine pulls its own image', async () => {
    write({ image: CPU, build: '.' });
    const reference = await uploadForBoth();
    write({ image: reference });
    await cluster.belt(DEPLOY);
    await expectArm(reference);
  });

  test('containerd store: Docker 28 uploads both platforms, pulls the index, and is pruned', async () => {
    await must(cluster, `docker cp /opt/belt-sid/usr/sbin/dockerd ${cluster.container('node2')}:/usr/sbin/dockerd.new`);
    const daemon = JSON.parse(await cluster.inside('node2', 'cat /etc/docker/daemon.json || echo {}'));
    const config = JSON.stringify({ ...daemon, features: { 'containerd-snapshotter': true } });
    // Overlay file systems cannot be nested, and only Docker's directory is a volume.
    const store =
      'mkdir -p /var/lib/docker/store; mountpoint -q /var/lib/containerd || mount --bind /var/lib/docker/store /var/lib/containerd';
    await cluster.inside(
      'node2',
      `systemctl stop docker.socket docker containerd; mv /usr/sbin/dockerd.new /usr/sbin/dockerd; echo '${config}' >/etc/docker/daemon.json; ${store}; systemctl start docker || { journalctl -n 40 -o cat -u docker -u containerd >&2; exit 1; }`,
    );
    expect(await cluster.inside('node2', 'docker info')).toContain('io.containerd.snapshotter');
    await eventually('node2 is back', async () =>
      /node2 +Ready.* 2[89]\./.test(await cluster.inside('mg0', 'docker node ls')),
    );
    const variables = await must(cluster, `${await cluster.belt('env node2')}\nenv | grep ^DOCKER_`);
    // node2's engine stands in for the operator's.
    const env = { ...Object.fromEntries(variables.split('\n').map((line) => line.split('='))), DOCKER_API_VERSION: '' };
    const local = (script) =>
      must(
        cluster,
        `export ${Object.entries(env)
          .map((pair) => pair.join('='))
          .join(' ')}; ${script}`,
      );
    await local(`docker buildx build -q --platform linux/amd64,linux/arm64 -t ${CPU} img`);
    write({ image: CPU }, 'node2');
    const reference = await uploadForBoth(env);
    await expectArm(reference);
    await push('private');
    await local(`docker pull -q ${WEB}; docker tag ${CPU} ${CPU}-new; docker image rm ${CPU}`);
    const planned = async (image) => {
      write({ image }, 'node2');
      return `${(await previewDeploy({ ...place(), env: { ...cluster.env, ...env } }, { files: ['img/compose.yaml'] })).changes[0].details}`;
    };
    expect(await planned(WEB)).not.toContain('to be uploaded');
    expect(await planned(`${CPU}-new`)).toContain('to be uploaded');
    write({ image: reference }, 'node2');
    await cluster.belt(DEPLOY);
    await cluster.belt('stack rm img --yes');
    await eventually(
      'the container is gone',
      async () => (await cluster.inside('node2', 'docker ps -aqf name=img_')) === '',
    );
    await cluster.belt('image prune --yes');
    const left = await cluster.inside('node2', 'docker image ls --digests');
    expect([left.includes('cpu-new'), left.includes(':2374/cpu')]).toEqual([true, false]);
  });

  test("Debian 13's client and Compose 2.26 deploy secrets from .env and from a command", async () => {
    await must(cluster, 'rm -f .belt.yml; mkdir -p tools; ln -sf /opt/belt-trixie/usr/bin/docker tools/');
    cluster.write('client/config.json', { cliPluginsExtraDirs: ['/opt/belt-trixie/usr/libexec/docker/cli-plugins'] });
    expect(await must(cluster, 'docker compose version')).toContain('2.26');
    await buildSmall(cluster);
    const secrets = { a: { environment: 'CNF' }, b: { driver: 'exec', driver_opts: { command: 'echo ok' } } };
    cluster.write('img/compose.yaml', {
      services: { web: { ...SERVER, secrets: ['a', 'b'], ulimits: { core: 0 }, volumes: ['./Dockerfile:/x:ro'] } },
      secrets,
    });
    cluster.write('img/.env', "CNF='[client]\nuser=a$$b\n'\n");
    await cluster.belt('stack config -c img/compose.yaml --trust --yes');
    expect(await exits(cluster, 0, DEPLOY)).not.toContain('warning');
    expect(await cluster.belt('service exec img_web -- cat /run/secrets/a /run/secrets/b')).toBe(
      '[client]\nuser=a$$b\nok',
    );
    await must(cluster, 'rm tools/docker');
  });
}
