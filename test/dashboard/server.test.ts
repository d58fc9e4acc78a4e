/** The dashboard's HTTP server, on a simulated cluster. */
import { request } from 'node:http';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { redact } from '../../src/input/secrets.ts';
import { startServer } from '../../src/operations/dashboard/http/server.ts';
import { SECRET, SimulatedCluster } from './simulated-cluster.ts';

async function serve(cluster, signal) {
  const { url, oneTimeUrl } = await startServer(cluster, { port: 0, signal, redact });
  const { origin, port, hash } = new URL(url);
  const authorization = `Bearer ${hash.replace('#token=', '')}`;
  // Unlike fetch, this can set Host and Origin.
  const send = (path, headers = { authorization }, method = 'GET') =>
    new Promise((resolve, reject) => {
      const onResponse = async (response) =>
        resolve({ status: response.statusCode, headers: response.headers, text: (await response.toArray()).join('') });
      request({ host: '127.0.0.1', port, path, headers, method }, onResponse).on('error', reject).end();
    });
  const get = async (path) => JSON.parse((await send(path)).text);
  const until = (path, check) =>
    vi.waitFor(
      async () => {
        const document = await get(path);
        check(document);
        return document;
      },
      { timeout: 60_000 },
    );
  const openLog = (stop) => fetch(`${origin}/api/logs?target=shop_web`, { headers: { authorization }, signal: stop });
  return { origin, port, authorization, oneTimeUrl, send, get, until, openLog };
}

function serveForTest(cluster, finished) {
  const stop = new AbortController();
  finished(() => stop.abort());
  return serve(cluster, stop.signal);
}

describe('access', () => {
  const cluster = new SimulatedCluster();
  const stop = new AbortController();
  let server;
  beforeAll(async () => {
    server = await serve(cluster, stop.signal);
  });
  afterAll(() => stop.abort());

  test.each(['/api/state', '/api/details', '/api/tasks?node=web1', '/api/logs?target=shop_web', '/api/token'])(
    '%s requires the token',
    async (path) => {
      const wrong = server.authorization.replace(/.$/, '!');
      for (const headers of [
        {},
        { authorization: wrong },
        { authorization: 'Bearer ' },
        { authorization: 'Bearer null' },
      ])
        expect(await server.send(path, headers)).toMatchObject({ status: 401 });
    },
  );

  test.each([
    { host: 'rebound.example' },
    { host: '127.0.0.1.rebound.example:80' },
    { origin: 'https://other.example' },
    { origin: 'http://127.0.0.1:1' },
    { origin: 'null' },
  ])('refuses %j, even with the token', async (headers) => {
    for (const path of ['/', '/api/state'])
      expect(await server.send(path, { ...headers, authorization: server.authorization })).toMatchObject({
        status: 403,
      });
  });

  test('accepts a forwarded port', async () => {
    const headers = { host: 'localhost:9000', origin: 'http://localhost:9000', authorization: server.authorization };
    expect(await server.send('/api/state', headers)).toMatchObject({ status: 200 });
  });

  test('only reads, and serves no other files', async () => {
    expect(await server.send('/api/state', undefined, 'POST')).toMatchObject({ status: 405 });
    for (const path of ['/../package.json', '//', '/%', '/api/tasks'])
      expect(await server.send(path)).toMatchObject({ status: 404 });
  });

  test('serves the page with a strict policy and without data', async () => {
    const { status, headers, text } = await server.send('/', {});
    expect(status).toBe(200);
    expect(text).not.toContain(cluster.name);
    expect(headers['content-security-policy']).toMatch(
      /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
    );
    expect(headers['content-security-policy']).not.toContain('unsafe');
    expect(headers).not.toHaveProperty('access-control-allow-origin');
  });

  test("the browser's code yields the token once, and nothing else", async () => {
    const headers = { authorization: `Bearer ${server.oneTimeUrl.split('#code=')[1]}` };
    expect(await server.send('/api/state', headers)).toMatchObject({ status: 401 });
    expect(`Bearer ${JSON.parse((await server.send('/api/token', headers)).text).token}`).toBe(server.authorization);
    expect(await server.send('/api/token', headers)).toMatchObject({ status: 401 });
  });

  test('sends no environment, command or label of a service', async () => {
    const state = await server.until('/api/state', ({ tables }) => {
      for (const { rows } of Object.values(tables)) expect(rows).not.toEqual([]);
    });
    const others = [];
    for (const query of ['service=shop_web', 'node=web1']) {
      others.push(await server.get(`/api/details?${query}`));
      others.push(
        await server.until(`/api/tasks?${query}`, (list) => expect(list).toMatchObject({ stale: null, total: 3 })),
      );
    }
    expect(JSON.stringify([state, others])).not.toContain(SECRET);
  });

  test('redacts logs, limits their number, and closes them with the page', async () => {
    cluster.logText = () => 'joining with SWMTKN-1-0123456789abcdefghijklmnop-0123';
    const closed = new AbortController();
    const logs = [];
    for (let count = 0; count < 5; count += 1) logs.push(await server.openLog(closed.signal));
    expect(logs.map(({ status }) => status)).toEqual([200, 200, 200, 200, 429]);
    const { value } = await logs[0].body.getReader().read();
    expect(Buffer.from(value).toString()).toContain('joining with [redacted]');
    closed.abort();
    await vi.waitFor(() => expect(cluster.openLogs).toBe(0), 60_000);
  });

  test('reports a port that is in use', async () => {
    const second = startServer(cluster, { port: Number(server.port), signal: stop.signal, redact });
    await expect(second).rejects.toMatchObject({ code: 'failed', message: expect.stringContaining('in use') });
  });
});

describe.concurrent('state', () => {
  test('a healthy cluster has its quorum, price, backup, groups and load', async ({ onTestFinished }) => {
    const cluster = new SimulatedCluster();
    const server = await serveForTest(cluster, onTestFinished);
    await server.until('/api/state', ({ overview, tables }) => {
      expect(overview).toMatchObject({
        health: { severity: 'ok', sentence: expect.stringContaining('9 nodes and 5 services') },
        quorum: { leader: 'mg0', reachable: 3, needed: 2 },
        price: { hourly: expect.closeTo(3 * 0.036 + 6 * 0.071), unknown: 0 },
        backup: { at: expect.any(Number), everyMs: null },
        problems: [],
      });
      expect(overview.groups).toContainEqual({
        name: 'web',
        role: 'worker',
        ready: 5,
        unknown: 0,
        desired: 5,
        paused: null,
      });
      expect(tables.services.rows[0]).toMatchObject({ state: 'healthy', running: 3, cpu: expect.any(Number) });
    });
    expect(cluster.requests).not.toContain('/tasks');
  });

  test('an update has only the rows that changed, unless one was removed', async ({ onTestFinished }) => {
    const cluster = new SimulatedCluster();
    const server = await serveForTest(cluster, onTestFinished);
    const { version } = await server.until('/api/state', ({ tables }) => expect(tables.journal.rows).not.toEqual([]));
    expect((await server.get(`/api/state?since=${version}`)).tables.journal).toEqual({ isComplete: false, rows: [] });
    cluster.services.pop();
    await server.until(`/api/state?since=${version}`, ({ tables }) => {
      expect(tables.services.isComplete).toBe(true);
      expect(tables.services.rows).toHaveLength(4);
    });
  });

  test('a full disk is the problem that status reports, by the same rule', async ({ onTestFinished }) => {
    const cluster = new SimulatedCluster();
    cluster.freeGb.set('mg0', 8).set('mg1', 1);
    const server = await serveForTest(cluster, onTestFinished);
    await server.until('/api/state', ({ overview }) => expect(overview.problems).toMatchObject([{ id: 'disk/mg1' }]));
  });

  test('problems come by severity, and their commands name a cluster that is not current', async ({
    onTestFinished,
  }) => {
    const cluster = new SimulatedCluster();
    cluster.isCurrent = false;
    cluster.down.add('mg2');
    cluster.machines.mg2.status = 'off';
    cluster.failing.set('shop_api', 'task: non-zero exit (1)');
    const server = await serveForTest(cluster, onTestFinished);
    await server.until('/api/state', ({ overview }) =>
      expect(overview.problems).toMatchObject([
        { severity: 'critical', subject: { name: 'shop_api' }, detail: expect.stringContaining('non-zero exit (1)') },
        {
          severity: 'warning',
          subject: { name: 'mg2' },
          commands: ['belt --cluster shop recover', 'belt --cluster shop doctor'],
        },
      ]),
    );

    cluster.failing.clear();
    cluster.down.clear();
    await server.until('/api/state', ({ overview, tables }) => {
      // A service that has just failed may be in a crash loop, so its problem is not resolved yet.
      expect(tables.services.rows[0]).toMatchObject({
        state: 'recovering',
        lastError: expect.stringContaining('exit'),
      });
      const resolved = overview.changes.filter(({ severity }) => severity === 'resolved');
      expect(resolved).toMatchObject([{ text: expect.stringContaining('mg2') }]);
    });
  });

  test.for(['second', 'first'])('machines without a swarm inherit nothing, with the ID %s', async (id, context) => {
    const cluster = new SimulatedCluster();
    const server = await serveForTest(cluster, context.onTestFinished);
    await server.until('/api/state', ({ overview, tables }) => {
      expect(overview.backup.at).not.toBeNull();
      expect([tables.services.rows.length, tables.backups.rows.length]).toEqual([5, 2]);
    });

    Object.assign(cluster, { id, nodes: [], machines: { mg0: cluster.machines.mg0 } });
    await server.until('/api/state', ({ overview, tables }) => {
      expect(tables.nodes.rows).toMatchObject([{ name: 'mg0', state: 'unjoined' }]);
      expect([overview.backup.at, tables.backups.rows, tables.releases.rows]).toEqual([null, [], []]);
    });
  });

  test('started without quorum, it lists the services that the agents report', async ({ onTestFinished }) => {
    const cluster = new SimulatedCluster();
    for (const name of ['mg0', 'mg1', 'mg2']) cluster.down.add(name);
    const server = await serveForTest(cluster, onTestFinished);
    await server.until('/api/state', ({ overview, tables }) => {
      expect(overview).toMatchObject({ health: { severity: 'critical' }, quorum: { reachable: 0, voters: 3 } });
      expect(tables.nodes.rows).toContainEqual(expect.objectContaining({ name: 'web1', state: 'responding' }));
      expect(tables.services.rows[0]).toMatchObject({ name: 'shop_api', stack: 'shop', running: 3, state: 'unknown' });
    });
  });

  test('without quorum, the lists are marked stale and the agents report tasks', async ({ onTestFinished }) => {
    const cluster = new SimulatedCluster();
    const server = await serveForTest(cluster, onTestFinished);
    await server.until('/api/state', ({ overview }) => expect(overview.health.severity).toBe('ok'));
    for (const name of ['mg0', 'mg1', 'web2']) cluster.down.add(name);
    await server.until('/api/state', ({ overview, sources, tables }) => {
      expect(overview.problems[0]).toMatchObject({ id: 'quorum', severity: 'critical' });
      expect(sources.services).toEqual({ at: expect.any(Number), stale: expect.stringContaining('No quorum') });
      expect(tables.services.rows).toHaveLength(5);
      const states = Object.fromEntries(tables.nodes.rows.map(({ name, state }) => [name, state]));
      expect(states).toMatchObject({ mg0: 'down', mg2: 'responding', web1: 'responding', web2: 'down' });
    });
    expect(await server.get('/api/tasks?node=web1')).toMatchObject({ total: 3, stale: expect.any(String) });
    expect((await server.get('/api/details?node=web2')).history.at(-1)?.[2] ?? null).toBeNull();
  });
});
