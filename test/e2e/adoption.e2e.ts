/** A swarm that was made with plain `docker` is adopted, operated and detached, and none of its containers restarts. */
import { existsSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason, until } from './stage.ts';
import { rm } from 'node:fs/promises';
import { Session } from './session.ts';
import { asToken, expectConfined } from './token-limits.ts';
import { expectKeysStayLocal } from './image-keys.ts';
import {
  adoptSwarm,
  detachCluster,
  issueToken,
  listTokens,
  previewAdoption,
  previewDeploy,
  previewVolumeMove,
  revokeToken,
} from '../../src/library.ts';
import { guardName, VARIABLES_LABEL } from '../../src/planning/tokens/variable-configs.ts';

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
  db:
    image: shop.invalid/web:1
    stop_grace_period: 1s
    volumes: ['data:/data']
    secrets: [key]
volumes: { data: {} }
secrets: { key: { file: ./index.html } }
`;

const placeOf = ({ folder, env }) => ({ folder, env, listener: { ask: () => Promise.resolve(true) } });

describe.skipIf(skipReason !== null)('an existing swarm', () => {
  let swarm;
  let user;
  let before;
  /** A checkout that has nothing but the token. */
  let ci;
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
  afterAll(() => Promise.all([swarm?.close(), ci && rm(ci.folder, { recursive: true })]));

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

    const request = { manager: `root@${swarm.addresses.alpha}` };
    const { steps } = await previewAdoption(placeOf(user), request);
    expect(await adoptSwarm(placeOf(user), request)).toMatchObject({ cluster: 'default', steps, skipped: [] });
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
    await user.belt('deploy -c docker-stack.yml shop --healthy-for 1s');
    await user.belt('backup create --yes');
    expect(await swarm.fingerprint()).toEqual(before);
  });

  test('deploys a project with COPY . and without its keys', () => expectKeysStayLocal(swarm));

  test('a token deploys its stack from an empty checkout', async () => {
    ci = new Session('none');
    const issued = await user.tried('stack token ci --stack blog');
    expect(issued.code, issued.stderr).toBe(0);
    ci.env.BELT_TOKEN = issued.stdout;
    writeWebContext(ci.folder, 'blog');
    writeFileSync(path.join(ci.folder, 'compose.yaml'), BLOG.replace('data:/data', '/srv:/data'));
    expect((await ci.tried('deploy blog --dry-run')).stderr).toContain('--allow bind=/srv');
    writeFileSync(path.join(ci.folder, 'compose.yaml'), BLOG);
    await ci.belt('deploy blog --healthy-for 1s');
    expect(await ci.belt('service ls')).not.toContain('shop_');
    expect(existsSync(path.join(ci.folder, '.belt'))).toBe(false);
    expect((await user.nodes())[1].labels).toHaveProperty(['belt.volume.blog_data']);
    expect(JSON.parse((await user.tried('swarm journal --json')).stdout)).toContainEqual(
      expect.objectContaining({ action: 'stack deploy', by: 'deployer token.ci', state: 'done' }),
    );
    expect(await user.belt('image ls')).toContain('token/blog-web');
  });

  test('the library issues, uses and revokes a token, and previews a move', async () => {
    const { token, ...issued } = await issueToken(placeOf(user), { name: 'program', stacks: ['blog'] });
    expect(await listTokens(placeOf(user))).toContainEqual(issued);
    const checkout = { folder: ci.folder, env: { ...ci.env, BELT_TOKEN: token } };
    expect(await previewDeploy(checkout, { stack: 'blog' })).toMatchObject({ stack: 'blog', release: null });

    expect(await revokeToken(placeOf(user), { name: 'program' })).toEqual({ revoked: [issued.serial] });
    await expect(previewDeploy(checkout, { stack: 'blog' })).rejects.toMatchObject({ code: 'certificate' });
    expect(await previewVolumeMove(placeOf(user), { volume: 'blog_data', to: 'beta' })).toMatchObject({ steps: [] });
  });

  test('a token reaches nothing else, and ends when it is revoked', async () => {
    const container = await swarm.on('beta', 'docker ps -qf name=shop_web | head -n 1');
    await asToken(ci, (api) => expectConfined(api, container));
    // The token has written release 9 by hand, with a bind mount.
    expect((await user.tried('stack rollback blog 9 --dry-run')).stderr).toContain('bind mount of /srv');
    expect(await user.tried('stack rollback blog 9 --yes')).toMatchObject({ code: 5 });
    expect((await user.tried('certs rotate --dry-run')).stderr).toContain('belt stack token ci --stack blog');
    await user.belt('stack token --revoke ci');
    const { stderr } = await ci.tried('stack ls');
    expect(stderr).toContain('is revoked');
    expect(stderr).not.toContain('clock');
  });

  test('belt docker works without the SSH key', async () => {
    await user.shell('mv .belt/default/ssh_key key');
    const [one, many] = [await user.tried('docker node ls'), await user.tried('--host beta,gamma docker ps')];
    await user.shell('mv key .belt/default/ssh_key');
    expect(one).toMatchObject({ code: 0, stdout: expect.stringContaining('gamma') });
    expect(many).toMatchObject({ code: 0, stdout: expect.stringMatching(/gamma.*shop_/) });
  });

  test('is not detached while stored variables cannot be read', async () => {
    const guard = guardName('damaged');
    await swarm.on('alpha', `echo {} | docker config create --label ${VARIABLES_LABEL}=damaged ${guard} -`);
    const refused = await user.tried('cluster detach --yes');
    const forced = await user.tried('cluster detach --force --dry-run');
    await swarm.on('alpha', `docker config rm ${guard}`);

    const stderr = expect.stringContaining('Cannot save the stored variables of stack damaged');
    expect(refused).toMatchObject({ code: 5, stderr });
    expect(forced).toMatchObject({ code: 0, stderr });
  });

  test('keeps running after a detach, and can move a service with an uploaded image', async () => {
    const savedVariables = () => globSync(path.join(user.folder, '.belt/_backups/*/*.env'));
    await user.belt("stack env set --stack later 'PASSWORD=a $b'");
    await user.belt('cluster detach --dry-run');
    expect(savedVariables()).toEqual([]);
    expect(await detachCluster(placeOf(user))).toMatchObject({ skipped: [] });

    const [saved] = savedVariables();
    expect(path.basename(saved)).toBe('later.env');
    expect(readFileSync(saved, 'utf8')).toBe("PASSWORD='a $b'\n");
    expect(statSync(saved).mode & 0o777).toBe(0o600);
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
