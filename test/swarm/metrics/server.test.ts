/** The scrape server and its source, over HTTP, with simulated agents. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { get } from 'node:http';
import { get as getOverTls } from 'node:https';
import { text } from 'node:stream/consumers';
import { deflateRawSync } from 'node:zlib';
import { afterEach, expect, test } from 'vitest';

import { parseListenAddress } from '../../../src/cli/requests/listen.ts';
import { BeltError } from '../../../src/errors.ts';
import { serveMetrics } from '../../../src/swarm/metrics/server.ts';
import { MetricsSource } from '../../../src/swarm/metrics/source.ts';

const LOAD = '# HELP node_load1 Load.\n# TYPE node_load1 gauge\nnode_load1 2\n';
const TOKEN = 'a-token-of-some-length';
const servers = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

/** `frozen` never answers, `hidden` is behind a firewall, and `bomb` relays a huge text. */
async function serve(options = {}, reachable = ['mg0']) {
  const nodes = ['mg0', 'frozen', 'hidden', 'bomb'].map((name) => ({ name, role: 'worker', datacenter: 'a' }));
  const node = async (name, call, params) => {
    if (call === 'node.cluster') return { nodes };
    if (call === 'node.worker-metrics')
      return { packed: deflateRawSync(params.name === 'bomb' ? Buffer.alloc(1e7) : LOAD).toString('base64') };
    if (name === 'frozen') return new Promise(() => undefined);
    if (name !== 'mg0') throw new BeltError('unreachable', `${name} is unreachable`);
    return { text: call === 'node.metrics' ? LOAD : '' };
  };
  const probe = async () => ({ voters: [{ name: 'mg0' }], reachable, leader: reachable[0] ?? null });
  const source = new MetricsSource({ node, probe, expiresAt: 0, canDial: () => true, machines: () => [] });
  const server = await serveMetrics(source, { host: '127.0.0.1', port: 0, token: null, tls: null, ...options });
  servers.push(server);
  return async (path, headers = {}) => {
    const request = (options.tls ? getOverTls : get)(server.url + path, { headers, ca: options.tls?.cert });
    const [response] = await once(request, 'response');
    return { status: response.statusCode, type: response.headers['content-type'], body: await text(response) };
  };
}

test('a node that never answers delays no other, and an unreachable worker is read through a manager', async () => {
  const request = await serve();
  request('/nodes/frozen/metrics').catch(() => undefined);
  const type = 'text/plain; version=0.0.4; charset=utf-8';
  expect(await request('/nodes/mg0/metrics')).toEqual({ status: 200, type, body: LOAD });
  expect(await request('/nodes/hidden/metrics')).toEqual({ status: 200, type, body: LOAD });
  expect((await request('/metrics')).body).toContain('belt_quorum_margin 0');
  expect((await request('/nodes/bomb/metrics')).status).toBe(502);
  expect((await request('/nodes/stranger/metrics')).status).toBe(404);
});

test('discovery sends Prometheus back to the address that it used', async () => {
  const request = await serve({ token: TOKEN });
  const { body, type } = await request('/sd', { host: 'exporter:9378', authorization: `Bearer ${TOKEN}` });
  expect([type, JSON.parse(body)[0]]).toMatchObject([
    'application/json',
    { targets: ['exporter:9378'], labels: { __metrics_path__: '/nodes/mg0/metrics', instance: 'mg0', node: 'mg0' } },
  ]);
});

test('with TLS, the discovered targets use HTTPS too', async () => {
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=belt';
  const pem = String(
    execFileSync('openssl', [...request.split(' '), '-addext', 'subjectAltName=IP:127.0.0.1'], { stdio: 'pipe' }),
  );
  const { body } = await (await serve({ tls: { cert: pem, key: pem } }))('/sd');
  expect(JSON.parse(body)[0].labels.__scheme__).toBe('https');
});

test('without any manager, the quorum is still reported and discovery does not empty the list', async () => {
  const request = await serve({}, []);
  expect((await request('/metrics')).body).toMatch(/belt_manager_up\{node="mg0"\} 0[\s\S]*belt_quorum_margin -1/);
  expect((await request('/sd')).status).toBe(503);
});

test('a wrong token, a foreign Host and an open address without protection are refused', async () => {
  expect((await (await serve({ token: TOKEN }))('/metrics', { authorization: 'Bearer wrong' })).status).toBe(401);
  expect((await (await serve())('/metrics', { host: 'rebound.example' })).status).toBe(403);
  await expect(serve({ host: '0.0.0.0' })).rejects.toMatchObject({ code: 'usage', message: /--token-file/ });
});

test.each([
  ['', '127.0.0.1', 9378],
  ['9100', '127.0.0.1', 9100],
  [':9100', '127.0.0.1', 9100],
  ['0.0.0.0', '0.0.0.0', 9378],
  ['[::1]:80', '::1', 80],
])('--listen %j is %s port %i', (address, host, port) => {
  expect(parseListenAddress(address)).toEqual({ host, port });
});

test.each(['70000', 'http://localhost:1', 'a:b'])('--listen %j is invalid', (address) => {
  expect(() => parseListenAddress(address)).toThrow(/Invalid --listen/);
});
