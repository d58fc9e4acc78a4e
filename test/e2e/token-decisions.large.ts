/** An operator, a second project and a pipeline share one server. The managers decide what the token may delete. */
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { readCatalog, updateCatalog } from '../../src/swarm/images/catalog.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { withSwarm } from '../../src/workspace/swarm-session.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { Session } from './session.ts';
import { writeWebContext } from './stack-images.ts';
import { skipReason } from './stage.ts';
import { asToken } from './token-limits.ts';

const service = (version, more = {}) => ({
  image: 'token-decisions:1',
  command: ['sh', '-c', 'echo started; exec httpd -f -p 80 -h /www'],
  environment: { VERSION: String(version) },
  stop_grace_period: '1s',
  deploy: { endpoint_mode: 'dnsrr' },
  ...more,
});
const db = (version) => service(version, { volumes: ['/etc/hostname:/host:ro'] });

function deploy(session, services, args = 'shop') {
  writeFileSync(path.join(session.folder, 'compose.yaml'), JSON.stringify({ services }));
  return session.belt(`deploy ${args} --healthy-for 1s`);
}

async function build(session, tag) {
  writeWebContext(path.join(session.folder, 'image'), tag);
  expect(await session.shell(`docker build -q -t token-decisions:${tag} image`)).toMatchObject({ code: 0 });
}

describe.skipIf(skipReason !== null)('a deploy token on one server', () => {
  let operator;
  let ci;
  let second;

  beforeAll(async () => {
    operator = new Session('decisions');
    ci = new Session('none');
    second = new Session('none');
    second.env.HOME = operator.folder;
    await operator.belt('cluster new --driver docker decisions');
    await operator.belt('create 1gb mg0 --image debian-13-docker');
    await operator.belt('swarm init mg0');

    await build(operator, '1');
    await deploy(operator, { db: db(1), web: service(1), old: service(1) });
    await operator.shell('docker rmi token-decisions:1');
    await operator.belt('cluster update protected=true');
    ci.env.BELT_TOKEN = (await operator.tried('stack token ci --stack shop')).stdout;
  });

  afterAll(async () => {
    await operator.shell('docker rmi token-decisions:2');
    await operator.tried('cluster update protected=false');
    await operator.close();
    for (const { folder } of [ci, second]) rmSync(folder, { recursive: true });
  });

  test("keeps the operator's stored image, and drops a service from a protected stack's file", async () => {
    expect(await deploy(ci, { db: db(1), web: service(2) })).not.toContain('token-decisions:1');
    expect(await ci.belt('service ls -q')).toBe('shop_db\nshop_web\n');
  });

  test('cannot remove the protected stack, even with its own requests', async () => {
    expect(await ci.tried('stack rm shop --yes')).toMatchObject({ code: 5 });
    await asToken(ci, async (api) => {
      for (const path of ['/services/shop_web', '/configs/belt-release-shop-1', '/networks/shop_default'])
        await expect(api.engine({ method: 'DELETE', path })).rejects.toThrow('the cluster is protected');
    });
  });

  test("does not block the rollback of the operator's bind mount, and the copy keeps its mark", async () => {
    await deploy(operator, { db: db(2), web: service(2) });
    await operator.belt('stack rollback shop --healthy-for 1s');
    expect(await operator.on('mg0', 'docker config inspect belt-release-shop-4')).toContain('belt.token');
  });

  test('cannot delete an image that the stack of a second project runs', async () => {
    await build(ci, '2');
    const [image] = (await ci.belt('image push token-decisions:2')).match(/127\S+@sha256:\w+/);
    await deploy(second, { web: service(1, { image }) }, 'prod --cluster decisions');

    await asToken(ci, async (api) => {
      await updateCatalog(api, () => []);
      expect((await readCatalog(api)).map(({ digest }) => digest)).toContain(image.split('@')[1]);
    });
  });

  test('stops following a log when it is revoked', async () => {
    const following = ci.begin('service logs shop_web -f');
    const ended = once(following, 'exit');
    await once(following.stdout, 'data');
    await operator.belt('stack token --revoke ci');
    expect((await ended)[0]).toBe(1);
  }, 180_000);

  test("a backup without a running service's image is partial", async () => {
    const ports = { cwd: operator.folder, env: operator.env, now: Date.now, signal: new AbortController().signal };
    const ws = new Workspace(ports, SILENT, {}, 'test');
    await withSwarm(ws, ws.cluster(), (swarm) => updateCatalog(swarm, () => []));

    const { code, stdout, stderr } = await operator.tried('backup create');
    expect(code).toBe(3);
    expect(stdout + stderr).toContain('no longer stores the image of service shop_db');
  });
});
