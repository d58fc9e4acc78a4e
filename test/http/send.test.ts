import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { get as getTls } from 'node:https';
import { expect, onTestFinished, test, vi } from 'vitest';

import { proxyAgents } from '../../src/http/proxy.ts';
import { sendHttp, withHttpRetries } from '../../src/http/send.ts';

const { signal } = new AbortController();

async function serve(handler) {
  const server = createServer(handler);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return { server, url: `http://127.0.0.1:${server.address().port}` };
}

test('the agents use the proxy', async () => {
  const seen = [];
  const proxy = await serve((request, reply) => reply.end(void seen.push(request.url)));
  proxy.server.on('connect', (request, socket) => socket.destroy(void seen.push(request.url)));
  const { http, https } = proxyAgents('http://127.0.0.1:1', { ALL_PROXY: proxy.url });
  (await once(get('http://127.0.0.1:1/a', { agent: http }), 'response'))[0].destroy();
  await once(getTls('https://127.0.0.1:1/a', { agent: https }), 'error');
  expect(seen).toEqual(['http://127.0.0.1:1/a', '127.0.0.1:1']);
});

test('a request uses HTTP_PROXY', async () => {
  const proxy = await serve((request, reply) => reply.end(request.url));
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const [name, value] of Object.entries({ http_proxy: proxy.url, no_proxy: '', NO_PROXY: '' }))
    vi.stubEnv(name, value);
  expect(String((await sendHttp({ method: 'GET', url: 'http://127.0.0.1:1/a', signal })).body)).toBe(
    'http://127.0.0.1:1/a',
  );
});

test.each([
  ['that never begins', () => undefined, { idleMs: 50 }, 'ETIMEDOUT'],
  ['that stalls', (reply) => reply.write('a'), { idleMs: 50 }, 'ETIMEDOUT'],
  ['that is cut off', (reply) => reply.write('a', () => reply.destroy()), {}, 'ECONNRESET'],
  ['that is too large', (reply) => reply.end('abc'), { maxBytes: 2 }, 'response larger than 1 MB'],
])('rejects a reply %s', async (_what, answer, limits, code) => {
  const { url } = await serve((_request, reply) => answer(reply));
  await expect(sendHttp({ method: 'GET', url, signal, ...limits })).rejects.toMatchObject({ code, isUnsent: false });
});

test.each([
  [120_000, 302],
  [900_000, 503],
])('retries for five minutes through an outage of %i ms, and follows no redirect', async (outageMs, status) => {
  let now = 0;
  const pace = { now: () => now, sleep: async (ms) => void (now += ms) };
  const { url } = await serve((_request, reply) =>
    reply.writeHead(now < outageMs ? 503 : 302, { location: '/' }).end(),
  );
  const reply = await withHttpRetries(() => sendHttp({ method: 'GET', url, signal }), { signal, forMs: 300_000, pace });
  expect([reply.status, now <= 300_000]).toEqual([status, true]);
});
