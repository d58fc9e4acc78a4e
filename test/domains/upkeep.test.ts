/** The decisions behind proxies, records, certificates and their health. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { packProxyConfig } from '../../src/operations/domains/sync-proxies.ts';
import { proxyVariables } from '../../src/operations/domains/plan-proxy.ts';
import { regression } from '../../src/operations/proxy/guard-update.ts';
import { whyOutdated } from '../../src/operations/proxy/problems.ts';
import { explainListeners, listeningSockets } from '../../src/planning/domains/listeners.ts';
import { planZone, proxyAddresses } from '../../src/planning/domains/dns-records.ts';
import { judgeRoute } from '../../src/planning/domains/health.ts';
import { chooseProxies } from '../../src/planning/domains/proxy-nodes.ts';
import {
  certificateEntry,
  isOrderDue,
  ordersLeft,
  planOrders,
  withIssued,
  withOrderBegun,
  withOrderFailed,
} from '../../src/planning/domains/renewal.ts';
import { planRecreate } from '../../src/planning/recovery/recreate-plan.ts';
import { AgentFiles, writeText } from '../../src/swarm-agent/identity/files.ts';
import { loadProxyConfig, saveProxyConfig } from '../../src/swarm-agent/proxy/config-files.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;

describe('proxy nodes', () => {
  const node = (name, more) => ({ name, isManager: name.startsWith('m'), isReady: true, isPublic: true, ...more });
  const workers = ['w1', 'w2', 'w3', 'w4'].map((name) => node(name));

  test.each([
    [[node('m1'), ...workers], 'm1'],
    [[node('m1', { isDrained: true }), ...workers], 'w1,w2,w3'],
    [[node('m1', { isPublic: false }), node('w0', { isSpot: true }), node('w1')], 'w1'],
    [[node('m1'), node('m2'), node('m3'), node('w9', { isProxy: true })], 'w9,m1,m2'],
    [[...['w7', 'w8', 'w9'].map((name) => node(name, { isProxy: true, isReady: false })), ...workers], 'w7,w8,w9,w1'],
  ])('are chosen by default %#', (nodes, chosen) => expect(chooseProxies(nodes, null).join()).toBe(chosen));

  test('follow a selection', () =>
    expect(chooseProxies([node('m1', { isProxy: true }), ...workers], new Set(['w4']))).toEqual(['w4']));

  test('keep their keys encrypted over a reboot, and ignore an overtaken update', () => {
    const root = mkdtempSync(path.join(tmpdir(), 'belt-proxy-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const files = new AgentFiles(root);
    const config = (key, readAt) =>
      packProxyConfig({ routes: [], certificates: [{ chain: 'chain', key }], thumbprint: '' }, readAt);

    saveProxyConfig(files, config('new key', 2_000));
    saveProxyConfig(files, config('old key', 1_000));
    rmSync(path.join(root, 'run'), { recursive: true });
    expect(readFileSync(files.paths.proxy, 'utf8')).not.toContain(loadProxyConfig(files).file);
    expect(readFileSync(files.paths.proxyRoutes, 'utf8')).toContain('new key');

    writeFileSync(files.paths.proxy, 'damaged');
    expect(loadProxyConfig(files)).toBeNull();
  });

  test('drop the routes that a detached cluster has left for the next boot', () => {
    const root = mkdtempSync(path.join(tmpdir(), 'belt-proxy-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const files = new AgentFiles(root);
    const left = [path.join(files.paths.detachedRoutes, 'routes.yml'), files.paths.detachedRoutesRule];
    for (const file of left) writeText(file, 'earlier');

    saveProxyConfig(files, packProxyConfig({ routes: [], certificates: [], thumbprint: '' }, 1_000));
    expect(left.filter(existsSync)).toEqual([]);
  });
});

describe('DNS', () => {
  const proxy = (id, isServing) => ({ id, address: id, isServing, retiredAt: null });

  test.each([
    [[proxy('a', true), proxy('b', false)], [], 'a'],
    [[proxy('a', false), proxy('b', false)], [], 'a,b'],
    [[proxy('a', true), proxy('b', true)], [{ id: 'a' }], 'b'],
    [[proxy('a', true)], [{ id: 'a' }], 'a'],
    [[proxy('a', true)], [{ id: 'a', isFinal: true }], ''],
  ])('publishes %#', (nodes, withdrawn, published) => expect(proxyAddresses(nodes, withdrawn).join()).toBe(published));

  test.each([
    { name: 'a.com', type: 'A', values: ['192.0.2.1'] },
    { name: 'a.com', type: 'AAAA', values: ['2001:db8::1'] },
    { name: '_belt.a.com', type: 'TXT', values: ['belt-cluster=other'] },
  ])('leaves a foreign $type record alone', (set) => {
    const request = { clusterId: 'own', names: ['a.com'], addresses: ['192.0.2.1'], ttl: 60, takeovers: [] };
    expect(planZone([set], request)).toEqual({
      changes: new Map(),
      conflicts: new Map([['a.com', `${set.type} ${set.values}`]]),
    });
    expect(planZone([set], { ...request, names: [] }).changes.size).toBe(0);
  });

  test('a restored copy neither moves nor removes the names of the former cluster without consent', () => {
    const zone = [
      { name: 'a.com', type: 'A', ttl: 60, values: ['192.0.2.9'] },
      { name: '_belt.a.com', type: 'TXT', values: ['belt-cluster=own'] },
    ];
    const held = {
      clusterId: 'own',
      names: ['a.com'],
      addresses: ['192.0.2.1'],
      ttl: 60,
      takeovers: [],
      isHeld: true,
      generation: 5,
    };
    const changes = (request) => planZone(zone, { ...held, ...request }).changes.size;

    expect([changes({}), changes({ names: [] }), changes({ addresses: [] })]).toEqual([0, 0, 0]);
    expect([
      changes({ takeovers: ['a.com'] }),
      changes({ isHeld: false }),
      changes({ addresses: ['192.0.2.1', '192.0.2.9'] }),
    ]).toEqual([1, 1, 1]);
  });

  test('a former cluster that comes back leaves the names of the restored one alone', () => {
    const former = { clusterId: 'own', names: ['a.com'], addresses: ['192.0.2.9'], ttl: 60, takeovers: [] };
    const restored = { ...former, addresses: ['192.0.2.1'], generation: 5 };
    const written = (zone, request) =>
      planZone(zone, request)
        .changes.get('a.com')
        .map(({ set }) => set);
    const zone = written(written([], former), restored);

    expect(planZone(zone, former)).toMatchObject({ changes: { size: 0 }, conflicts: { size: 1 } });
    expect(planZone(zone, { ...former, names: [] }).changes.size).toBe(0);
    expect(written(zone, { ...restored, isHeld: true, addresses: ['192.0.2.2'] })).toMatchObject([
      { values: ['192.0.2.2'] },
    ]);
  });

  test('a recovery orders managers with their own identity apart from workers', () => {
    const nodes = ['manager', 'worker'].map((role) => ({
      name: role,
      role,
      driver: 'ec2',
      region: 'r',
      size: '2gb',
      privateIpv4: null,
    }));
    const batches = planRecreate({
      backup: { agents: { nodes }, machines: [] },
      existing: new Set(),
      withManagerIdentity: ['ec2'],
    });
    expect(batches.map(({ isManager, machines }) => [isManager, machines[0].name])).toEqual([
      [true, 'manager'],
      [undefined, 'worker'],
    ]);
  });
});

describe('certificates', () => {
  const fresh = certificateEntry([], 'a.com', 'ca');
  const issue = (lifetime) => (entry, now) => withIssued(entry, { notBefore: now, notAfter: now + lifetime }, now);

  function orderTimes(forMs, outcome) {
    const times = [];
    for (let now = 0, entry = fresh; now < forMs; now += 60_000) {
      if (!isOrderDue(entry, now)) continue;
      entry = outcome(withOrderBegun(entry, now), now);
      times.push(now);
    }
    return times;
  }

  test('a name fails at most four times an hour, even if each order crashes', () => {
    const times = orderTimes(DAY, (entry) => entry);
    expect(times.at(-1)).toBeGreaterThan(20 * HOUR);
    expect(times.filter((at, index) => times[index + 4] - at <= HOUR)).toEqual([]);
  });

  test('renewal follows the lifetime, within five a week', () => {
    expect(orderTimes(61 * DAY, issue(45 * DAY))).toEqual([0, 30 * DAY, 60 * DAY]);
    expect(orderTimes(7 * DAY, issue(HOUR))).toHaveLength(5);
  });

  test('rate limits are obeyed', () => {
    expect(orderTimes(2 * DAY, (entry, now) => withOrderFailed(entry, 'limited', now + DAY))).toEqual([0, DAY]);
    const many = Array(260).fill(withOrderBegun(fresh, 0));
    expect([ordersLeft(many, HOUR), ordersLeft(many, 3 * HOUR)]).toEqual([0, 250]);
  });

  /** The times of a name's orders, if belt's check sees `reachAt(now)` and the CA fails every order. */
  function failedOrders(forMs, reachAt, { isManaged = false } = {}) {
    const times = [];
    for (let now = 0, entry = fresh; now < forMs; now += 30_000) {
      const facts = { entries: [entry], reachOf: () => reachAt(now), isManaged: () => isManaged, now };
      const { orders, postponed } = planOrders(isOrderDue(entry, now) ? [entry] : [], facts);
      entry = postponed[0] ?? entry;
      if (orders.length === 0) continue;
      entry = withOrderBegun(entry, now, orders[0].certainty);
      times.push(now);
    }
    return times;
  }

  test.each([
    ['blocked', false, 0],
    ['blocked', true, 30_000],
    ['rejected', false, 0],
    ['elsewhere', false, 0],
    ['unknown', false, 0],
    ['missing', false, HOUR / 4],
  ])('a name that is %s (managed: %s) is still ordered, in the end once a day', (reach, isManaged, first) => {
    const times = failedOrders(6 * DAY, () => reach, { isManaged });
    expect([times[0], times.at(-1) - times.at(-2)]).toEqual([first, DAY]);
    expect(times.filter((at, index) => times[index + 3] - at < HOUR)).toEqual([]);
  });

  test.each([1, 13, 20, 50, 300])('a record that is created after %i minutes gets its order at once', (minutes) => {
    const createdAt = minutes * 60_000;
    for (const before of ['missing', 'elsewhere', 'partly']) {
      const times = failedOrders(DAY, (now) => (now < createdAt ? before : 'ours'));
      expect(times).toContain(createdAt);
      expect(times.filter((at, index) => times[index + 4] - at < HOUR)).toEqual([]);
    }
  });

  test("unconfirmed names leave most of the account's orders to the others, and obey the CA's pause", () => {
    const due = Array.from({ length: 400 }, (_, at) => certificateEntry([], `${at}.a.com`, 'ca'));
    const reachOf = (host) => (host === '399.a.com' ? 'ours' : 'elsewhere');
    const { orders } = planOrders(due, { entries: [], reachOf, isManaged: () => false, now: 0 });
    expect([orders.length, orders[0].entry.host]).toEqual([100, '399.a.com']);

    expect(isOrderDue(withOrderFailed(withOrderBegun(fresh, 0, 'unconfirmed'), 'limited', DAY), HOUR)).toBe(false);
  });

  test('another server issues a new one, and the old one serves until then', () => {
    const entry = certificateEntry([issue(90 * DAY)(fresh, 0)], 'a.com', 'production');
    expect([isOrderDue(entry, 1), entry.issued.server]).toEqual([true, 'ca']);
  });
});

describe('health', () => {
  const good = { status: 404, certificate: { notBefore: 0, notAfter: 90 * DAY } };

  test.each([
    [[good], {}, 'healthy', null],
    [[good], { lookup: { reach: 'unknown' } }, 'healthy', null],
    [[], {}, 'unrouted', 'no proxy'],
    [[{ ...good, status: 502 }], {}, 'unreachable', 'port 8080'],
    [[good, { ...good, status: null }], {}, 'error', 'on n1'],
    [[{ ...good, status: 500 }], {}, 'error', '500'],
    [[good], { lookup: { reach: 'missing' } }, 'no-dns', 'a.com A 192.0.2.1'],
    [[good], { lookup: { reach: 'partly', addresses: ['2001:db8::1'] } }, 'no-dns', 'AAAA 2001:db8::1'],
    [[good], { lookup: { reach: 'elsewhere', addresses: ['2001:db8::1'] } }, 'no-dns', 'AAAA 2001:db8::1'],
    [[good, { ...good, certificate: null }], { orderError: 'CAA' }, 'no-certificate', 'CAA'],
    [[good], { now: 80 * DAY }, 'expiring', '1970-04-01'],
    [[good], { now: 91 * DAY }, 'no-certificate', 'expired'],
  ])('%# is judged', (answers, facts, status, problem) => {
    const probes = new Map(answers.map((probe, at) => [`n${at}`, probe]));
    const route = { host: 'a.com', path: '', port: 8080, service: 'shop_web' };
    const health = judgeRoute(route, {
      probes,
      lookup: { reach: 'ours' },
      targets: ['192.0.2.1'],
      orderError: null,
      now: DAY,
      ...facts,
    });
    expect(health).toMatchObject({ status, problem: problem && expect.stringContaining(problem) });
  });
});

describe('sockets', () => {
  const row = (local, state = '0A') => `   0: ${local} 00000000:0000 ${state} 00000000:00000000\n`;

  test.each([
    [row('00000000:0BB8'), null],
    [row(`${'0'.repeat(32)}:0BB8`), null],
    [row('0501000A:0BB8'), null],
    [row(`${'0'.repeat(16)}FFFF00000502000A:0BB8`), 'only on 10.0.2.5, but the proxy connects to 10.0.1.5'],
    [row(`${'0'.repeat(24)}01000000:0BB8`), 'only on ::1,'],
    [row('00000000:1F90') + row('0B00007F:9C40'), 'listens on port 8080.'],
    [row('0501000A:0BB8', '01'), 'no port'],
  ])('%j explains port 3000', (table, cause) =>
    expect(explainListeners({ sockets: listeningSockets(table), proxied: '10.0.1.5' }, 3000)).toEqual(
      cause && expect.stringContaining(cause),
    ),
  );
});

describe("the proxy's update", () => {
  const answer = (status, certificate = {}) => ({ status, certificate });

  test.each([
    [answer(200), answer(200), null],
    [answer(502), undefined, null],
    [answer(200), undefined, 'not loaded the route'],
    [answer(200), answer(502), '502'],
    [answer(200), answer(404), '404'],
    [answer(404), answer(404), null],
    [answer(200), answer(200, null), 'certificate'],
  ])('from %j to %j loses %s', (before, after, loss) =>
    expect(regression({ path: '' }, before, after)).toEqual(loss && expect.stringContaining(loss)),
  );

  const current = { deployed: proxyVariables({ settings: null, deployed: null }, []), updatedAt: 0 };
  const former = { deployed: { PROXY_IMAGE: 'traefik:v3.7' } };
  const digest = (digit) => `sha256:${digit.repeat(64)}`;

  test.each([
    [current, digest('1'), 400 * DAY, null],
    [current, digest('2'), DAY, 'a newer traefik:v3.7'],
    [current, null, DAY, null],
    [current, null, 100 * DAY, 'last update'],
    [former, digest('1'), DAY, 'earlier release'],
  ])('%# is reported as due or not', (proxy, newest, now, why) =>
    expect(whyOutdated(proxy, { running: `traefik:v3.7@${digest('1')}`, newest }, now)).toEqual(
      why && expect.stringContaining(why),
    ),
  );

  test('is the only command that restarts the proxy of an earlier release', () =>
    expect(proxyVariables({ ...former, settings: null }, [])).toEqual(former.deployed));
});
