/** belt's verdict beside what a visitor gets, through Traefik. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createTcpServer } from 'node:net';

import grpc from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { explainListeners, listeningSockets } from '../../../src/planning/domains/listeners.ts';
import { issue } from '../certificates.ts';
import { freePort, HOST, listen, routeTo, startProxy } from './proxy.ts';

let proxy;
beforeAll(async () => {
  proxy = await startProxy();
});
afterAll(() => proxy.stop());

const answer = (status, headers) => (_request, response) => response.writeHead(status, headers).end('page');
const hangUp = (request) => request.socket.destroy();
const never = () => undefined;
/** A server with these pages, and 404 for the others. */
const site =
  (pages, other = answer(404)) =>
  (request, response) =>
    (pages[request.url] ?? other)(request, response);

async function verdictOn(server, route = {}, options = {}) {
  const routes = [routeTo(await listen(typeof server === 'function' ? createServer(server) : server), route)];
  await proxy.serve(routes, options);
  return (await proxy.judge(routes, options))[0];
}

describe('a service that serves its visitors', () => {
  const loginOnce = (request, response) =>
    answer(request.headers.cookie === 'seen=1' ? 200 : 302, { location: '/', 'set-cookie': 'seen=1; Path=/' })(
      request,
      response,
    );

  test.each([
    ['a page', answer(200), {}, 'GET / got status 200 from the service'],
    ['an API without a page at /', answer(404), {}, 'status 404 from the service'],
    ['a page with a password', answer(401), {}, 'status 401'],
    [
      'a redirect to its login page',
      site({ '/': answer(302, { location: '/login' }), '/login': answer(200) }),
      {},
      'GET /login',
    ],
    ['a redirect to another site', answer(302, { location: 'https://sso.example.test/' }), {}, 'status 302'],
    ['a redirect that sets a cookie', loginOnce, {}, 'status 200'],
    ['a stream that never ends', (_request, response) => response.write('event'), {}, 'status 200'],
    ['an error at /, and a chosen path', site({ '/up': answer(200) }, answer(500)), { probePath: '/up' }, 'GET /up'],
    ['no response at /, and a chosen path', site({ '/up?a=1': answer(204) }, hangUp), { probePath: '/up?a=1' }, '204'],
  ])('is healthy with %s', async (_title, server, route, check) =>
    expect(await verdictOn(server, route)).toMatchObject({ status: 'healthy', check: expect.stringContaining(check) }),
  );

  test('is healthy with a page that takes 7 seconds', async () => {
    const slow = (request, response) => setTimeout(answer(200), 7_000, request, response);
    expect(await verdictOn(slow, {}, { limits: { slowMs: 2_000 } })).toMatchObject({
      status: 'healthy',
      check: expect.stringMatching(/200 .* after \d+s/),
    });
  }, 60_000);

  test.each([
    ['closes / and answers other paths', site({ '/': hangUp }), {}, 'status 502 from the proxy'],
    ['closes every other path, and passes its health check', hangUp, { isChecked: true }, 'status 502 from the proxy'],
    ['is too slow at /, and answers other paths', site({ '/': never }), {}, 'no response from the service'],
    ['is too slow, and passes its health check', never, { isChecked: true }, 'no response from the service'],
    ['fails only at /', site({ '/': answer(500) }), {}, 'status 500 from the service'],
  ])('is not rolled back if it %s', async (title, server, route, seen) => {
    const { status, problem } = await verdictOn(
      server,
      route,
      title.includes('slow') ? { limits: { pageMs: 5_000, slowMs: 100 } } : {},
    );
    expect(status).toBe('error');
    expect(problem).toContain(seen);
    expect(problem).toContain('belt.domain.probe');
  });
});

describe('a service that fails its visitors', () => {
  test.each([
    ['closes every connection', hangUp, {}, 'unreachable', '502 from the proxy'],
    [
      'has lost its application',
      answer(502, { 'content-type': 'text/html' }),
      { isChecked: true },
      'unreachable',
      '502 from the service',
    ],
    [
      'speaks another protocol',
      createTcpServer((socket) => socket.on('data', () => socket.write('-ERR unknown\r\n\r\n'))),
      { isChecked: true },
      'unreachable',
      'not HTTP/1.1',
    ],
    ['speaks only HTTP/2, without gRPC', createHttp2Server(answer(200)), {}, 'unreachable', 'from the proxy'],
    ['rejects its name', answer(400), {}, 'error', 'accepts this name'],
    ['redirects to HTTPS forever', answer(301, { location: `https://${HOST}/` }), {}, 'error', 'redirect loop'],
    ['redirects to HTTP forever', answer(301, { location: `http://${HOST}/` }), {}, 'error', 'redirect loop'],
    [
      'redirects to its own address',
      answer(307, { location: 'http://localhost:3000/a?key=1' }),
      {},
      'error',
      'http://localhost:3000/a,',
    ],
    [
      'redirects to a page that fails',
      site({ '/': answer(302, { location: '/login' }) }, answer(500)),
      {},
      'error',
      'GET /login got status 500',
    ],
    ['lacks the chosen path', answer(404), { probePath: '/up' }, 'error', 'GET /up got status 404'],
  ])('is not healthy if it %s', async (_title, server, route, status, seen) =>
    expect(await verdictOn(server, route)).toMatchObject({ status, problem: expect.stringContaining(seen) }),
  );

  test('is unreachable if it never responds', async () => {
    expect(await verdictOn(never, {}, { limits: { pageMs: 2_000, slowMs: 100 } })).toMatchObject({
      status: 'unreachable',
    });
  });

  test('is unreachable if it listens on another address, even with a health check', async () => {
    const port = await listen(createServer(answer(200)), { host: '127.0.0.2', port: await freePort() });
    const routes = [routeTo(port, { isChecked: true })];
    await proxy.serve(routes);
    expect(await proxy.judge(routes, { limits: { slowMs: 100 } })).toMatchObject([
      { status: 'unreachable', problem: expect.stringContaining('cannot connect') },
    ]);

    const sockets = listeningSockets(readFileSync('/proc/self/net/tcp', 'utf8'));
    expect(explainListeners({ sockets, proxied: '127.0.0.1' }, port)).toMatch(
      /only on 127\.0\.0\.2, .*HOSTNAME=0\.0\.0\.0/,
    );
  });

  test('is judged for each of its names', async () => {
    const port = await listen(
      createServer((request, response) => answer(request.headers.host === HOST ? 200 : 400)(request, response)),
    );
    const routes = [routeTo(port), routeTo(port, { host: 'www.example.test' })];
    await proxy.serve(routes);
    expect(await proxy.judge(routes, { limits: { quickMs: 60_000 } })).toMatchObject([
      { status: 'healthy' },
      { status: 'error' },
    ]);
  });

  test.each([
    [{}, 'healthy', null],
    [{ fromDays: 2 }, 'no-certificate', expect.stringContaining('not valid before')],
    [{ name: 'other.example.test' }, 'no-certificate', expect.stringContaining('no certificate')],
  ])('has the certificate %j judged as %s', async (kind, status, problem) => {
    const options = { certificates: [issue(kind)], withCertificate: true };
    expect(await verdictOn(answer(200), {}, options)).toMatchObject({ status, problem });
  });
});

test('gRPC works with the one label, also with streams', async () => {
  const asIs = (message) => message;
  const method = {
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
  const service = {
    once: { ...method, path: '/shop.Echo/Once', requestStream: false, responseStream: false },
    chat: { ...method, path: '/shop.Echo/Chat', requestStream: true, responseStream: true },
  };
  const server = new grpc.Server();
  server.addService(service, {
    once: ({ request }, done) => done(null, request),
    chat: (call) => call.on('data', (message) => call.write(message)).on('end', () => call.end()),
  });
  const port = await new Promise((resolve) =>
    server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_error, bound) => resolve(bound)),
  );
  onTestFinished(() => server.forceShutdown());

  const pair = issue();
  const routes = [routeTo(port)];
  await proxy.serve(routes, { certificates: [pair] });
  expect(await proxy.judge(routes)).toMatchObject([{ status: 'healthy', check: expect.stringContaining('gRPC') }]);

  const Client = grpc.makeGenericClientConstructor(service, 'Echo');
  const client = new Client(`127.0.0.1:${proxy.ports.https}`, grpc.credentials.createSsl(Buffer.from(pair.root)), {
    'grpc.ssl_target_name_override': HOST,
    'grpc.default_authority': HOST,
    'grpc.enable_http_proxy': 0,
  });
  onTestFinished(() => client.close());
  expect(
    await new Promise((resolve) => client.once(Buffer.from('hi'), (error, reply) => resolve(error ?? `${reply}`))),
  ).toBe('hi');

  const chat = client.chat();
  for (const word of ['one', 'two']) {
    chat.write(Buffer.from(word));
    expect(String(await once(chat, 'data'))).toBe(word);
  }
  chat.end();
  expect(await once(chat, 'status')).toMatchObject([{ code: grpc.status.OK }]);
});

describe('the proxy', () => {
  const echo = (name) => listen(createServer((request, response) => response.end(`${name} ${request.url}`)));

  test('passes paths and queries on, but none that leaves its prefix', async () => {
    await proxy.serve([routeTo(await echo('web')), routeTo(await echo('api'), { path: '/api', service: 'shop_api' })]);
    const arrived = async (at) => (await proxy.visit(at)).body;

    for (const at of [
      '/fetch/https://x.test/a//b',
      '//a',
      '/a%2Fb/%20c',
      '/a/./b',
      '/a..b/...',
      '/a;b',
      '/?a=%3B&b=+&a=/../',
    ])
      expect(await arrived(at)).toBe(`web ${at}`);
    expect(await arrived('/api//a')).toBe('api /api//a');
    expect(await arrived('/?a=1;b=2')).toBe('web /?a=1%3Bb=2');

    for (const at of ['/api/../admin', '/api/%2e%2E/admin', '/api/..', '/../etc/passwd'])
      expect([at, (await proxy.visit(at)).status]).toEqual([at, 400]);
    expect((await proxy.visit('/a//b?c=1', { isPlain: true })).location).toBe(`https://${HOST}/a//b?c=1`);
  });

  test('answers /ping only for hosts without a route', async () => {
    await proxy.serve([routeTo(await echo('web'))]);
    expect(await proxy.visit('/ping', { isPlain: true })).toMatchObject({ status: 301 });
    expect(await proxy.visit('/ping')).toMatchObject({ body: 'web /ping' });
    expect(await proxy.visit('/ping', { isPlain: true, host: '10.0.0.1' })).toMatchObject({ status: 200 });

    await proxy.serve([]);
    expect(await proxy.visit('/ping', { isPlain: true })).toMatchObject({ status: 200 });
  });

  test('redirects a name with its path and query, and the probe finds a service that redirects back', async () => {
    const www = 'www.example.test';
    const routesTo = (port) => [routeTo(port), routeTo(port, { host: www, redirect: HOST })];
    const routes = routesTo(await echo('web'));
    await proxy.serve(routes);

    expect(await proxy.visit('/a/$1?b=%20', { host: www })).toMatchObject({
      status: 301,
      location: `https://${HOST}/a/$1?b=%20`,
    });
    expect(await proxy.visit('/', { host: www, method: 'POST' })).toMatchObject({ status: 308 });
    expect(await proxy.visit('/.well-known/acme-challenge/a', { host: www })).toMatchObject({ body: 'a.thumbprint' });
    expect((await proxy.judge(routes))[1]).toMatchObject({
      status: 'healthy',
      check: expect.stringContaining('301 from the proxy'),
    });

    const looping = routesTo(await listen(createServer(answer(301, { location: `https://${www}/` }))));
    await proxy.serve(looping);
    expect((await proxy.judge(looping))[0].problem).toContain('redirect loop');
  });
});
