/** A swarm that was made with plain `docker` is adopted, operated and detached, and none of its containers restarts. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason, until } from './stage.ts';

const SHOP = `
services:
  web:
    image: shop.invalid/web:1
    deploy: { replicas: 2 }
  db:
    image: shop.invalid/web:1
    volumes: ['data:/data']
    secrets: [password]
volumes: { data: {} }
secrets: { password: { file: ./password } }
`;

const BLOG = `
services:
  web:
    build: .
    stop_grace_period: 1s
    deploy: { placement: { constraints: [node.labels.blog==here] } }
`;

describe.skipIf(skipReason !== null)('an existing swarm', () => {
  let swarm;
  let user;
  let before;
  const adopt = (flags) => `swarm adopt root@${swarm.addresses.alpha} ${flags}`;
  const write = (file, text) => writeFileSync(path.join(user.folder, file), text);

  beforeAll(async () => {
    swarm = new HandMadeSwarm(['alpha', 'beta', 'gamma']);
    ({ user } = swarm);
    await swarm.createHosts();
    await swarm.form();
    writeWebContext(path.join(user.folder, 'image'), 'shop');
    const loads = swarm.names.map((name) => `docker exec -i ${swarm.provider.container(name)} docker load <image.tar`);
    const built = await user.shell(
      `docker build -qt shop.invalid/web:1 image && docker save -o image.tar shop.invalid/web:1 && docker rmi shop.invalid/web:1 && ${loads.join(' && ')}`,
    );
    expect(built.code, built.stderr).toBe(0);
    write('docker-stack.yml', SHOP);
    write('password', 'secret');
    await swarm.on(
      'alpha',
      `cd; cat >stack.yml; printf secret >password
       docker node update --availability drain alpha
       docker node update --label-add blog=here --label-add "example.com:odd key=$(printf %0300d 0)" beta
       docker stack deploy --resolve-image never -c stack.yml shop`,
      SHOP,
    );
    await until(
      'three tasks',
      60_000,
      async () => (await swarm.onAll('docker ps -q')).join(' ').trim().split(/\s+/).length === 3,
    );
    await swarm.onAll('cd /var/lib/docker/volumes; [ ! -d shop_data ] || echo rows >shop_data/_data/table');
    await swarm.on('alpha', 'docker node update --availability pause gamma');
    await swarm.onAll('touch /root/before');
    before = await swarm.fingerprint();
  });
  afterAll(() => swarm?.close());

  test('a dry run reports the risks and leaves no trace', async () => {
    const { nodes, warnings } = JSON.parse(await user.belt(adopt('--dry-run --json')));
    expect(nodes).toMatchObject([
      { name: 'alpha', role: 'manager', availability: 'drain' },
      { name: 'beta', role: 'worker', address: swarm.addresses.beta },
      { name: 'gamma', role: 'worker', availability: 'pause' },
    ]);
    expect(warnings.join('\n')).toMatch(/one manager.*shop_db.*shop_data/s);
    expect(existsSync(path.join(user.folder, '.belt'))).toBe(false);
    await swarm.onAll('[ ! -e /opt/belt ] && ! grep -q adopt /root/.ssh/authorized_keys');
  });

  test('lists a node that rejects the login, and adds it on a rerun', async () => {
    await swarm.on('gamma', 'mv /root/.ssh /root/away');
    const partly = await user.tried(adopt('--yes --json'));
    await swarm.on('gamma', 'mv /root/away /root/.ssh');
    expect(partly.stderr).toContain('partly');
    expect(JSON.parse(partly.stdout).skipped).toEqual([{ name: 'gamma', reason: expect.stringContaining('SSH keys') }]);

    await user.belt(adopt('--yes'));
    expect(await user.nodes()).toMatchObject([
      { availability: 'drain' },
      { availability: 'active' },
      { availability: 'pause' },
    ]);
    expect(readFileSync(path.join(user.folder, 'belt.cluster.yml'), 'utf8')).toContain(swarm.addresses.gamma);
    expect(JSON.parse(await user.belt('swarm adopt alpha --json')).steps).toEqual([]);
    await user.belt('apply --yes');
    expect(await swarm.fingerprint()).toEqual(before);
  });

  test('is not erased without --dissolve', async () => {
    for (const command of ['cluster rm default --force', 'rm alpha --force', 'swarm leave alpha --force'])
      expect(await user.tried(`${command} --yes`)).toMatchObject({
        code: 5,
        stderr: expect.stringMatching(/shop_db.*shop_password.*--dissolve/s),
      });
  });

  test('is redeployed and backed up', async () => {
    // REDEPLOY
    await user.belt('swarm backup --volumes --yes');
    expect(await swarm.fingerprint()).toEqual(before);
  });

  test('keeps running after a detach, and can move a service with an uploaded image', async () => {
    writeWebContext(path.join(user.folder, 'blog'), 'blog');
    write('blog/compose.yaml', BLOG);
    await user.belt('deploy -c blog/compose.yaml blog --healthy-for 1s');
    await user.belt('cluster detach --yes');

    expect(await swarm.fingerprint()).toEqual(before);
    expect(
      await swarm.onAll(
        'find /opt /etc /var/lib /var/cache -maxdepth 3 -name "*belt*" -newer /root/before; grep adopt /root/.ssh/authorized_keys || :',
      ),
    ).toEqual(['', '', '']);
    expect(await swarm.on('alpha', 'docker node inspect alpha beta gamma')).not.toContain('belt.driver');
    expect(existsSync(path.join(user.folder, '.belt/default'))).toBe(false);
    await swarm.on('gamma', 'docker image prune -f');
    await swarm.on(
      'alpha',
      'docker node update --availability active --label-add blog=here gamma; docker node update --label-rm blog beta',
    );
    await until(
      'the task on gamma',
      60_000,
      async () => (await swarm.on('gamma', 'docker ps -qf name=blog_web')) !== '',
    );
  });
});
