/** Domains on three managers, with Traefik, Pebble and Knot. BELT_E2E_KEEP=DIR keeps the cluster. */
import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { request } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { NSUPDATE, ZONE } from '../domains/knot.ts';
import { startDomainRig } from './domain-rig.ts';
import { eventually, MANAGERS, ProductionCluster } from './production/cluster.ts';
import { send, underLoad, writeSiteContext } from './site-server.ts';
import { sh, skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('domains', () => {
  const cluster = new ProductionCluster(process.env['BELT_E2E_KEEP']);
  const domain = `shop.${ZONE}:8080`;
  let rig;

  const addresses = async () => (await cluster.read('ls')).map((one) => one.publicIpv4 ?? one.privateIpv4).sort();
  const targets = async () => (await addresses()).map((address) => rig.tls('shop', address));
  const expiry = async () => (await cluster.read('domain ls')).find(({ host }) => host === `shop.${ZONE}`).expiresAt;
  const declare = (web = {}) => {
    cluster.write('site/compose.yaml', {
      name: 'shop',
      services: { web: { build: '.', image: 'belt-test-node-site', labels: { 'belt.domain': domain }, ...web } },
    });
    return 'deploy -c site/compose.yaml --healthy-for 1s --yes';
  };
  const answersEverywhere = (count) =>
    eventually(`the name has ${count} addresses that answer`, async () => {
      const published = await rig.knot.addresses('shop');
      const answers = await Promise.all(published.map((address) => rig.fetch('shop', address)));
      return answers.filter((answer) => answer.includes('bytes')).length === count && published.length === count;
    });

  beforeAll(async () => {
    await cluster.open({ packages: ['bind9-dnsutils'] });
    rig = await startDomainRig(cluster.file('rig'), cluster.gateway);
    Object.assign(cluster.env, rig.knot.env);
    writeSiteContext(cluster.file('site'));

    const { image, acme_server: server, acme_ca: ca } = rig.settings;
    await cluster.belt(
      `proxy config --image ${image} --acme-server ${server} --acme-ca ${ca} --resolver ${rig.knot.server}`,
    );
  });
  afterAll(async () => {
    await cluster.close();
    await rig?.stop();
  });

  test('gets a certificate once DNS is right, and renews it', async () => {
    await rig.startAuthority(60);
    const { domains } = await cluster.json(declare());
    expect(domains).toMatchObject([{ status: 'no-dns' }]);
    expect(rig.pebble.orders()).toBe(0);

    await rig.knot.point('shop', (await addresses())[0]);
    await eventually('a certificate', expiry);
    await rig.startAuthority();
    await eventually('a renewal on every proxy', async () => Date.parse(await expiry()) > Date.now() + 86_400_000);
    for (const target of await targets()) expect(JSON.parse((await send(target)).answer).client).toBe(cluster.gateway);
  });

  test('replaces a foreign record only with consent', async () => {
    await rig.knot.point('shop', (await addresses())[0]);
    const enable = `dns enable --yes --provider command --zone ${ZONE} --ttl 30 --command ${NSUPDATE} --env DNS_SERVER --env DNS_KEY`;
    expect(await cluster.json(`${enable} --name '*.apps.${ZONE}'`)).toMatchObject({ conflicts: [`shop.${ZONE}`] });
    expect(await rig.knot.addresses('any.apps')).toEqual(await addresses());

    expect((await cluster.tried(`dns take shop.${ZONE}`)).code).not.toBe(0);
    expect(await rig.knot.addresses('shop')).toHaveLength(1);
    await cluster.belt(`dns take --yes shop.${ZONE}`);
    await answersEverywhere(3);
  });

  test('passes WebSockets and large uploads', async () => {
    const [target] = await targets();
    const { answer } = await send({ ...target, method: 'POST' }, Buffer.alloc(256 << 20));
    expect(JSON.parse(answer).bytes).toBe(256 << 20);

    const headers = { ...target.headers, connection: 'Upgrade', upgrade: 'websocket' };
    const [, socket] = await once(request({ ...target, headers }).end(), 'upgrade');
    // A new name reloads the proxy, and gets its record and certificate in the same command.
    const { domains } = await cluster.json(declare({ labels: { 'belt.domain': `${domain}, bücher.${ZONE}/api` } }));
    expect(domains).toMatchObject([
      { status: 'healthy' },
      { url: `https://xn--bcher-kva.${ZONE}/api`, status: 'healthy' },
    ]);
    socket.write('frame');
    expect(String((await once(socket, 'data'))[0])).toBe('frame');
    socket.destroy();

    const other = rig.tls('xn--bcher-kva', target.host);
    expect(await send({ ...other, path: '/api/v1' })).toMatchObject({ status: 200 });
    expect(await send({ ...other, path: '/apiary' })).toMatchObject({ status: 404 });
  });

  test('twenty updates fail no request that had not reached the stopped task', async () => {
    await cluster.belt('docker swarm update --task-history-limit 30');
    const results = await underLoad(await targets(), async () => {
      for (let update = 1; update <= 20; update += 1)
        await cluster.belt(declare({ environment: { UPDATE: update, STARTUP_MS: update % 10 === 0 ? 6_000 : 0 } }));
    });

    const script = 'docker ps -aqf name=shop_web -f status=exited | xargs -r docker inspect -f {{.State.FinishedAt}}';
    const exits = (await Promise.all(MANAGERS.map((name) => cluster.inside(name, script))))
      .join('')
      .trim()
      .split('\n')
      .map(Date.parse);
    // A request can be in the task's socket, unread, when the process exits. Docker records the exit a moment later.
    const wasCutOff = ({ status, sentAt, endedAt }) =>
      status === 502 && exits.some((at) => sentAt <= at && at <= endedAt + 2_000);

    const failed = results.filter(({ status }) => status !== 200);
    console.log(`${failed.length} of ${results.length} requests failed`, failed);
    expect(failed.filter((one) => !wasCutOff(one))).toEqual([]);
    expect(await rig.knot.addresses('xn--bcher-kva')).toEqual([]);
  });

  test('spreads requests over the replicas', async () => {
    await cluster.belt(declare({ deploy: { replicas: 3 } }));
    const results = await underLoad(await targets(), () => delay(15_000));

    const shares = [...Map.groupBy(results, ({ answer }) => JSON.parse(answer).name).values()].map(
      ({ length }) => length / results.length,
    );
    console.log('shares', shares);
    expect(shares.filter((share) => share > 0.2)).toHaveLength(3);
  });

  test('rolls back a port that does not answer', async () => {
    const failed = await cluster.tried(
      `${declare({ deploy: { replicas: 3 }, labels: { 'belt.domain': `shop.${ZONE}:81` } })} --timeout 60s`,
    );
    expect(failed.stderr).toMatch(/does not answer HTTP on port 81.*Rolled back/s);
    await answersEverywhere(3);
  });

  test('an update of the proxy that loses a route stops at the first node, and a good one reaches all', async () => {
    const proxies = () => Promise.all(MANAGERS.map((name) => cluster.inside(name, 'docker ps -qf name=belt-proxy')));
    const replacedSince = async (before) => (await proxies()).filter((id) => !before.includes(id)).length;
    const first = await proxies();

    await rig.updateImage('TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_MIDDLEWARES=missing@file');
    expect((await cluster.tried('proxy update')).stderr).toMatch(/stopped answering on mg\d.*Rolled back/s);
    await answersEverywhere(3);
    expect(await replacedSince(first)).toBe(1);

    const second = await proxies();
    await rig.updateImage('BUILD=2');
    await cluster.belt('proxy update');
    await answersEverywhere(3);
    expect(await replacedSince(second)).toBe(3);
  });

  test('removes an address before its node is drained', async () => {
    await cluster.belt('swarm drain --yes mg2');
    expect(await rig.knot.addresses('shop')).toHaveLength(2);
    await cluster.belt('swarm activate mg2');
    await answersEverywhere(3);
  });

  test('starts the proxy on a recreated node only after its routes', async () => {
    await cluster.belt('create 1gb --region a spare1');
    await cluster.belt('swarm join mg0 spare1');
    await cluster.belt("proxy config --yes --nodes 'mg[0:2],spare1'");
    await answersEverywhere(4);

    await cluster.belt('swarm upgrade --yes --image debian-13 --healthy-for 1s spare1');
    const errors = await cluster.docker('mg0', "service ps belt-proxy_traefik --no-trunc --format '{{.Error}}'");
    expect(errors).not.toContain('bind source path does not exist');
    expect(await cluster.inside('spare1', 'docker ps --format {{.Names}}')).toContain('belt-proxy_traefik');
    await answersEverywhere(4);

    await cluster.belt("proxy config --yes --nodes ''");
    await cluster.belt('swarm leave --yes spare1');
    await cluster.belt('rm --yes spare1');
    await answersEverywhere(3);
  });

  test('answers without quorum', async () => {
    const [target] = await targets();
    const frozen = ['mg1', 'mg2'].map((name) => cluster.container(name));
    await sh('docker', ['pause', ...frozen]);
    try {
      await eventually('quorum is lost', async () => (await cluster.tried('stack ls')).code !== 0);
      for (let count = 0; count < 10; count += 1) expect(await send(target)).toMatchObject({ status: 200 });
    } finally {
      await sh('docker', ['unpause', ...frozen]);
    }
    await answersEverywhere(3);
  });

  test('follows a lost manager and its replacement, and a CA rotation', async () => {
    const orders = rig.pebble.orders();
    await eventually('the cluster has recovered', async () =>
      (await cluster.nodes()).every(({ status }) => status === 'ready'),
    );
    await cluster.destroy('mg0');
    await answersEverywhere(2);

    await cluster.belt('controller install --yes --every 5s');
    await answersEverywhere(3);
    await cluster.belt('certs rotate --yes');
    await eventually('a healthy domain', async () => (await cluster.read('domain ls'))[0].status === 'healthy');
    expect(rig.pebble.orders()).toBe(orders);
  });

  test('a drill touches nothing, and after a total loss the URL answers without a new order', async () => {
    const orders = rig.pebble.orders();
    await cluster.belt('backup create --yes --to s3://backups/domains');
    await cluster.destroy(...(await cluster.nodes()).map(({ name }) => name));
    await rig.knot.point('shop', cluster.gateway);

    await cluster.belt('backup drill --services');
    expect(await rig.knot.addresses('shop')).toEqual([cluster.gateway]);

    renameSync(cluster.file('.belt'), cluster.file('lost'));
    await cluster.belt(
      `backup restore latest --yes --create --from s3://backups/domains --identity lost/${cluster.cluster}/backup.key`,
    );
    // An engine that lists no machine may be the wrong one, so the restore is unverified.
    expect(await rig.knot.addresses('shop')).toEqual([cluster.gateway]);
    await cluster.belt(`dns take --yes shop.${ZONE}`);
    expect(await rig.knot.addresses('shop')).not.toContain(cluster.gateway);
    await answersEverywhere(3);
    expect(rig.pebble.orders()).toBe(orders);
  });

  test('cluster rm removes only its own records', async () => {
    await rig.knot.point('mail', cluster.gateway);
    await cluster.belt(`cluster rm --yes --allow-data-loss ${cluster.cluster}`);

    const names = (await rig.knot.zone.list()).map(({ name }) => name);
    expect(new Set(names)).toEqual(new Set([ZONE, `mail.${ZONE}`]));
  });
});
