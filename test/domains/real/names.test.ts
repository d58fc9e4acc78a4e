/** A name's way to its certificate, with Knot behind Unbound, a CDN in front of Traefik, and Pebble. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request as plainRequest } from 'node:http';
import { createServer as createTlsServer, request as tlsRequest } from 'node:https';
import path from 'node:path';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { AcmeAccount } from '../../../src/operations/domains/acme.ts';
import { certificateEntry, planOrders } from '../../../src/planning/domains/renewal.ts';
import { accountThumbprint, newSiteKey } from '../../../src/swarm/domains/key-ring.ts';
import { lookUpNames } from '../../../src/swarm/domains/resolve.ts';
import { startPebble } from '../../e2e/acme.ts';
import { until } from '../../until.ts';
import { issue } from '../certificates.ts';
import { ownLoopback, startKnot, ZONE } from '../knot.ts';
import { startUnbound } from '../unbound.ts';
import { listen, routeTo, startProxy } from './proxy.ts';

const PROXY = '127.0.0.1';
const CDN = ownLoopback(57);
const accountKey = newSiteKey();
const thumbprint = accountThumbprint(accountKey);
const signal = new AbortController().signal;
let proxy;
let knot;
let child;
let cache;
let pebble;

beforeAll(async () => {
  proxy = await startProxy();
  const at = (name) => path.join(proxy.folder, name);
  knot = await startKnot(at('knot'), undefined, { isPublic: true });
  child = await startKnot(at('child'), undefined, { isPublic: true, loopback: ownLoopback(54), domain: `eu.${ZONE}` });
  const stubs = { [ZONE]: knot.server, [`eu.${ZONE}`]: child.server };
  cache = await startUnbound(at('unbound'), { host: ownLoopback(55), port: 8054, stubs });
  pebble = await startPebble(at('pebble'), ownLoopback(56), null, {
    resolver: knot.server,
    httpPort: proxy.ports.http,
  });
  await proxy.serve([], { thumbprint });
}, 120_000);
afterAll(async () => {
  await Promise.all([pebble, cache, child, knot].map((server) => server?.stop()));
  await proxy.stop();
});

const put = (name, type, value) => knot.zone.put({ name: `${name}.${ZONE}`, type, ttl: 60, values: [value] });

async function lookUp(name, { dns = 8054, checked } = {}) {
  const host = `${name}.${ZONE}`;
  const network = { ports: { ...proxy.ports, dns }, mayDial: (address) => address.startsWith('127.') };
  const settings = { resolvers: [cache.server], addresses: [PROXY] };
  return (await lookUpNames([host], { settings }, { nodes: [], thumbprint }, { network, checked })).get(host);
}

function ordersFor(name, { reach }) {
  const entry = certificateEntry([], `${name}.${ZONE}`, 'ca');
  return planOrders([entry], { entries: [], reachOf: () => reach, isManaged: () => false, now: Date.now() }).orders;
}

const accountAt = (acme_server) =>
  new AcmeAccount({ settings: { acme_server }, acmeCa: readFileSync(pebble.caFile, 'utf8') }, accountKey);

async function verdictOn(name, lookup, { certificates = [], isManaged = false } = {}) {
  const routes = [
    routeTo(await listen(createServer((_request, response) => response.end())), { host: `${name}.${ZONE}` }),
  ];
  await proxy.serve(routes, { thumbprint, certificates });
  return (await proxy.judge(routes, { facts: { lookup, isManaged }, withCertificate: true }))[0];
}

describe('behind a cache', () => {
  test('a new name stays out of the cache, and has a trusted certificate right after its record', async () => {
    const missing = await lookUp('new');
    expect([missing.reach, cache.wasAsked('new'), ordersFor('new', missing)]).toEqual(['missing', false, []]);
    expect((await verdictOn('new', missing)).problem).toContain(`at ns1.${ZONE}. Create the DNS record`);
    expect((await verdictOn('new', missing, { isManaged: true })).problem).not.toContain('Create');

    await knot.point('new', PROXY);
    const lookup = await lookUp('new');
    expect(ordersFor('new', lookup)).toMatchObject([{ certainty: 'confirmed' }]);
    expect(await cache.addresses('new')).toEqual([PROXY]);

    const ca = await pebble.root();
    const certificates = [await accountAt(pebble.directory).order(`new.${ZONE}`, signal)];
    expect(await verdictOn('new', lookup, { certificates })).toMatchObject({ status: 'healthy' });
    expect(await proxy.visit('/', { host: `new.${ZONE}`, ca, rejectUnauthorized: true })).toMatchObject({
      status: 200,
    });
  });

  test('neither a cached "missing" nor a cached old address holds up an order', async () => {
    await put('moved', 'A', ownLoopback(58));
    await Promise.all([cache.addresses('early'), cache.addresses('moved')]);
    for (const name of ['early', 'moved']) {
      await knot.point(name, PROXY);
      expect(await cache.addresses(name)).not.toContain(PROXY);
      expect(await lookUp(name, { checked: [{ host: `${name}.${ZONE}`, status: 'healthy' }] })).toMatchObject({
        reach: 'ours',
      });
    }
  });

  test('delegations, aliases and deep names are followed without the cache', async () => {
    await put('ns-eu', 'A', ownLoopback(54));
    await put('eu', 'NS', `ns-eu.${ZONE}.`);
    await put('alias', 'CNAME', `app.eu.${ZONE}.`);
    const names = ['app.eu', 'alias', 'a.b.deep'];
    for (const name of names) expect([name, (await lookUp(name)).reach]).toEqual([name, 'missing']);
    expect([...names, 'b.deep', 'deep'].filter(cache.wasAsked)).toEqual([]);

    await child.point('app', PROXY);
    await knot.point('a.b.deep', PROXY);
    for (const name of names) expect([name, (await lookUp(name)).reach]).toEqual([name, 'ours']);
  });

  test('with outbound DNS blocked, belt reports that and orders anyway', async () => {
    const firewall = createSocket('udp4');
    await once(firewall.bind(0, ownLoopback()), 'listening');
    onTestFinished(() => void firewall.close());
    const dns = firewall.address().port;
    await knot.point('walled', PROXY);

    const checked = [{ host: `known.${ZONE}`, status: 'error', expiresAt: '2099-01-01' }];
    const [lookup, known] = await Promise.all([lookUp('walled', { dns }), lookUp('known', { dns, checked })]);
    expect([cache.wasAsked('walled'), ordersFor('walled', lookup)]).toMatchObject([
      false,
      [{ certainty: 'unconfirmed' }],
    ]);
    expect((await verdictOn('walled', lookup)).problem).toContain(`no answer from ns1.${ZONE}`);
    expect(known.reach).toBe('missing');
  });
});

describe('behind a CDN', () => {
  /** `upstream` is the proxy's port for HTTPS requests. `admits` is the bot filter. */
  async function startCdn({ upstream = 'https', admits = ({ headers }) => 'user-agent' in headers } = {}) {
    const forward = (scheme) => (request, response) => {
      if (!admits(request)) return response.writeHead(403).end('Are you a robot?');
      if (scheme === null) return response.writeHead(521).end();

      const target = {
        host: PROXY,
        port: proxy.ports[scheme],
        path: request.url,
        headers: request.headers,
        agent: false,
      };
      (scheme === 'http' ? plainRequest : tlsRequest)({ ...target, rejectUnauthorized: false }, (reply) =>
        reply.pipe(response.writeHead(reply.statusCode, reply.headers)),
      ).end();
    };
    const { chain: cert, key } = issue();
    await listen(createServer(forward('http')), { host: CDN, port: proxy.ports.http });
    await listen(createTlsServer({ cert, key }, forward(upstream)), { host: CDN, port: proxy.ports.https });
    await knot.point('cdn', CDN);
  }
  const certificates = [issue({ name: `cdn.${ZONE}` })];

  test.each([
    ['https', 'healthy', null],
    ['http', 'error', expect.stringMatching(/redirect loop.*Full/)],
    [null, 'error', expect.stringContaining('status 521')],
  ])('that requires a user agent and connects by %s, the site is %s', async (upstream, status, problem) => {
    await startCdn({ upstream });
    const lookup = await lookUp('cdn');
    expect(lookup.reach).toBe('ours');
    expect(await verdictOn('cdn', lookup, { certificates })).toMatchObject({ status, problem });
  });

  test("that rejects belt's check, the CA still issues a certificate", async () => {
    await startCdn({ admits: ({ headers }) => !headers['user-agent']?.includes('belt') });
    const lookup = await lookUp('cdn');
    expect((await verdictOn('cdn', lookup)).problem).toContain('status 403');
    expect(ordersFor('cdn', lookup)).toMatchObject([{ certainty: 'unconfirmed' }]);

    const issued = await accountAt(pebble.directory).order(`cdn.${ZONE}`, signal);
    expect(await verdictOn('cdn', lookup, { certificates: [issued] })).toMatchObject({
      status: 'healthy',
      check: expect.stringContaining('status 403'),
    });
  });
});

describe('a CA that throttles with status 503', () => {
  async function throttledAccount(retryAfterFor) {
    const host = ownLoopback(56);
    const cert = readFileSync(pebble.caFile);
    const key = readFileSync(pebble.caFile.replace(/crt$/, 'key'));
    const front = createTlsServer({ cert, key }, (request, response) => {
      const seconds = retryAfterFor(request.url);
      if (seconds !== null) return response.writeHead(503, { 'retry-after': seconds }).end();

      const { url, method, headers } = request;
      const target = { host, port: 14_000, path: url, method, headers, ca: cert, agent: false };
      request.pipe(tlsRequest(target, (reply) => reply.pipe(response.writeHead(reply.statusCode, reply.headers))));
    });
    await knot.point('busy', PROXY);
    await until('Pebble answers', 30_000, pebble.root);
    return accountAt(`https://${host}:${await listen(front, { host })}/dir`);
  }

  test('does not cost an issued certificate', async () => {
    let downloads = 0;
    const account = await throttledAccount((url) => (url.startsWith('/certZ') && ++downloads === 1 ? 1 : null));
    expect((await account.order(`busy.${ZONE}`, signal)).chain).toContain('CERTIFICATE');
    expect(downloads).toBe(2);
  });

  test('gets the long pause that it asks for', async () => {
    const account = await throttledAccount((url) => (url === '/order-plz' ? 7_200 : null));
    await expect(account.order(`busy.${ZONE}`, signal)).rejects.toThrow();
    expect(account.waitMs).toBe(7_200_000);
  });
});
