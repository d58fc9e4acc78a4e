/** Requests and observations that a real manager's agent makes for its caller, against a stand-in for Docker's socket. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';

import { signKey } from '../../../src/certs/authority.ts';
import { newKey } from '../../../src/certs/csr.ts';
import { STACK_LABEL } from '../../../src/planning/docker/objects.ts';
import { encodeGrant } from '../../../src/planning/tokens/grant.ts';
import { relayToEngine } from '../../../src/swarm/client/engine-call.ts';
import { ObservationFeed } from '../../../src/swarm/client/observation-feed.ts';
import { noEngine } from '../../../src/swarm-agent/engine/none.ts';
import { PLACEHOLDER } from '../../../src/swarm-agent/protocol/relay-calls.ts';
import { Harness } from './harness.ts';

const harness = new Harness({ engineOf: (name) => ({ ...noEngine(name), socketPath }) });
const socketPath = path.join(harness.root, 'docker.sock');
const { signal } = new AbortController();
const configOf = (stack) => ({ ID: `${stack}id`, Spec: { Name: `${stack}_app`, Labels: { [STACK_LABEL]: stack } } });
let answers = {};
let received = [];
let manager;
let operator;
let token;

const engine = createServer(async (request, response) => {
  const body = Buffer.concat(await request.toArray()).toString();
  // The agent also scans the engine's volumes and containers by itself.
  if (request.method !== 'GET' || !/^(\/v[\d.]+)?\/(volumes|containers|system|info)/.test(request.url))
    received.push({ line: `${request.method} ${request.url}`, body, login: request.headers['x-registry-auth'] });
  const answer = answers[request.url];
  response.writeHead(answer === undefined ? 404 : 200).end(JSON.stringify(answer ?? { message: 'not found' }));
});

async function connected(client) {
  await client.call(manager, 'node.health', {});
  return client;
}

beforeAll(async () => {
  await once(engine.listen(socketPath), 'listening');
  const machine = await harness.machine('mg0');
  await harness.init(machine);
  manager = machine.endpoint;

  const { pem, publicKey } = newKey();
  const grant = encodeGrant({ stacks: ['shop'], allow: [] });
  const identity = { cluster: harness.ca.cluster, role: 'deployer', name: 'token.shop', grant };
  const { certificate } = signKey(harness.ca, publicKey, identity, { nowMs: Date.now() });
  token = await connected(harness.clientWith(pem, certificate));
  operator = await connected(harness.clientAs('operator', 'alice'));
});
beforeEach(() => {
  received = [];
  answers = { '/configs': [configOf('shop'), configOf('blog')], '/configs/blogid': configOf('blog') };
});
afterAll(async () => {
  await harness.close();
  engine.close();
});

const ask = async (client, request) => (await relayToEngine(client.relay, manager, request, signal))?.value;
const get = (client, url) => ask(client, { method: 'GET', path: url });
const note = (name) => ({ call: 'notes.read', params: { name } });

async function observe(client, steps) {
  const observation = await client.relay.observe(manager, steps, signal);
  return Object.fromEntries([...observation].map(([key, body]) => [key, JSON.parse(body)]));
}

test("passes on a request's body and login, and Docker's errors", async () => {
  answers['/services/create'] = { ID: 'new' };
  const request = { method: 'POST', path: '/services/create', body: { Name: 'é' }, login: 'e30=' };
  expect(await ask(operator, request)).toEqual({ ID: 'new' });
  expect(received).toEqual([{ line: 'POST /services/create', body: '{"Name":"é"}', login: 'e30=' }]);
  await expect(get(operator, '/missing')).rejects.toMatchObject({ code: 'engine', reason: 'not found' });
});

test('delivers concurrent responses that exceed the unsent bytes of a connection', async () => {
  answers['/configs'] = [{ ...configOf('shop'), Padding: 'x'.repeat(3_000_000) }];
  const lists = await Promise.all([operator, token, token, token].map((client) => get(client, '/configs')));
  expect(lists.map(([{ Padding }]) => Padding.length)).toEqual(Array(4).fill(3_000_000));
});

test("applies a token's limits to each request", async () => {
  expect(await get(token, '/configs')).toEqual([configOf('shop')]);
  await expect(get(token, '/configs/blogid')).rejects.toMatchObject({ code: 'forbidden' });
  await expect(ask(token, { method: 'POST', path: '/containers/create', body: {} })).rejects.toMatchObject({
    code: 'forbidden',
  });
  expect(received.filter(({ line }) => line.startsWith('POST'))).toEqual([]);
});

test("applies a token's limits to each read of an observation", async () => {
  await operator.cluster([manager], 'notes.write', { name: 'machines', text: 'private', revision: 0 });
  expect(await observe(token, [{ read: { path: '/configs' } }, { read: { path: '/configs/blogid' } }])).toEqual({
    '/configs': [configOf('shop')],
  });
  expect(await observe(token, [{ read: note('machines') }])).toEqual({});
  expect(Object.values(await observe(operator, [{ read: note('machines') }]))).toMatchObject([{ text: 'private' }]);
});

test('an observation cannot write', async () => {
  const steps = [{ read: { call: 'notes.write', params: { name: 'lease', text: 'x', revision: 0 } } }];
  await expect(operator.call(manager, 'node.observe', { steps })).rejects.toMatchObject({ code: 'bad_request' });
});

test('a read-only certificate has to use the port, which refuses it', async () => {
  expect(await get(await connected(harness.clientAs('reader', 'viewer')), '/configs')).toBeUndefined();
  expect(received).toEqual([]);
});

test('runs dependent reads in order, and ignores values that are not IDs', async () => {
  answers['/services'] = [{ ID: 'b' }, { ID: '../info' }, { ID: 'a' }];
  answers['/tasks?of=a,b'] = ['task'];
  const tasks = { read: { path: `/tasks?of=${PLACEHOLDER}` }, each: { step: 0, field: ['ID'], join: ',' } };
  expect((await observe(operator, [{ read: { path: '/services' } }, tasks]))['/tasks?of=a,b']).toEqual(['task']);
  expect(received.map(({ line }) => line)).toEqual(['GET /services', 'GET /tasks?of=a,b']);
});

test('reads the pages that an index counts', async () => {
  await operator.cluster([manager], 'notes.write', { name: 'list', text: '{"pages":20}', revision: 0 });
  const pages = { read: note(`list-${PLACEHOLDER}`), each: { step: 0, field: ['text', 'pages'] } };
  const keys = Object.keys(await observe(operator, [{ read: note('list') }, pages]));
  expect([keys.length, keys.at(-1)]).toEqual([21, 'notes.read {"name":"list-19"}']);
});

test('sends each change without being asked again, until the caller cancels', async () => {
  answers['/tasks'] = ['starting'];
  let ended;
  const feed = new ObservationFeed((...args) => {
    ended = operator.relay.watch(manager, [{ read: { path: '/tasks' } }], ...args);
    return ended;
  });
  const next = async () => String((await feed.next(signal)).get('/tasks'));
  expect([await next(), await next()]).toEqual(['["starting"]', '["starting"]']);
  const subscription = ended;

  answers['/tasks'] = ['running'];
  await expect.poll(next, { timeout: 30_000 }).toBe('["running"]');
  expect(ended).toBe(subscription);
  feed[Symbol.dispose]();
  await ended;
});

test('stores a blob only under its own digest', async () => {
  const content = Buffer.from('layer');
  const digest = `sha256:${createHash('sha256').update(content).digest('hex')}`;
  const send = async (client, request) =>
    (await client.relay.request(manager, { to: 'images', ...request }, signal)).status;
  const put = (client, name) =>
    send(client, { method: 'PUT', path: `/blobs/${name}`, headers: { 'x-blob-size': '5' }, body: gzipSync(content) });

  expect(await put(token, `sha256:${'0'.repeat(64)}`)).toBeGreaterThanOrEqual(400);
  expect(await put(token, digest)).toBe(201);
  expect(await send(operator, { method: 'HEAD', path: `/blobs/${digest}` })).toBe(200);
  expect(await send(token, { method: 'POST', path: '/sync' })).toBe(200);
});

test('leaves the report of a stopped engine to the port, and keeps running', async () => {
  await new Promise((resolve) => engine.close(resolve));
  expect(await ask(operator, { method: 'POST', path: '/services/create', body: {} })).toBeUndefined();
  expect(await observe(operator, [{ read: { path: '/configs' } }])).toEqual({});
  await expect(get(token, '/configs')).rejects.toMatchObject({ code: 'engine', retryable: true });
});
