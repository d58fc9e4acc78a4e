/** OpenStack fault injection. Each command must reach the same result whether or not its API calls fail. */
import { afterEach, describe, expect, test } from 'vitest';

import { createParts } from '../../../drivers/openstack/cluster-resources.ts';
import { createSnapshots } from '../../../drivers/openstack/snapshots.ts';
import type { Outcome } from '../../../src/errors.ts';
import type { Machine } from '../../../src/machines/machine.ts';
import type { Created } from '../../../src/provision/driver.ts';
import type { FaultKind } from '../../fakes/fault-plan.ts';
import {
  CLUSTER,
  resourceCounts,
  openStackFixture,
  order,
  signal,
  type OpenStackFixture,
} from '../openstack-fixture.ts';

const NAMES = ['mg0', 'node1', 'node2'];
let openFixtures: OpenStackFixture[] = [];
const createFixture = async (): Promise<OpenStackFixture> => {
  const one = await openStackFixture();
  openFixtures.push(one);
  return one;
};
afterEach(async () => {
  for (const one of openFixtures) await one.close();
  openFixtures = [];
});

type Results = readonly (Created | Outcome<unknown>)[];
const failures = (results: Results): string[] =>
  results.flatMap((one) =>
    'failed' in one
      ? [`${one.failed}: ${one.error.message}`]
      : 'ok' in one && !one.ok
        ? [`${one.name}: ${one.error.message}`]
        : [],
  );
const idsOf = (machines: readonly Machine[]): string[] => machines.map(({ id }) => id);
const statuses = (machines: readonly Machine[]): string[] => machines.map((one) => `${one.name} ${one.status}`).sort();

async function snapshot({ options, pace }: OpenStackFixture, machines: readonly Machine[]): Promise<Results> {
  const results: Outcome<unknown>[] = [];
  for await (const one of createSnapshots(options(), { pace }).take(CLUSTER, machines, 'x', signal)) results.push(one);
  return results;
}

const COMMANDS: Readonly<
  Record<string, (fixture: OpenStackFixture, machines: readonly Machine[]) => Promise<Results>>
> = {
  create: (fixture) => fixture.create(['node3', 'node4'], { id: 'c'.repeat(32) }),
  stop: (fixture, machines) => fixture.driver().power(idsOf(machines), 'stop', signal),
  resize: (fixture, machines) => fixture.driver().resize(idsOf(machines), 'm1.medium', signal),
  'rm of one': (fixture, machines) => fixture.driver().destroy(idsOf(machines).slice(0, 1), signal),
  'rm of all': (fixture, machines) => fixture.driver().destroy(idsOf(machines), signal),
  snapshot,
};
const BUSY = '<html>Busy</html>';
const FAULTS: Readonly<Record<string, FaultKind>> = {
  'the response is lost': { kind: 'lost-reply' },
  'a proxy replaces the response of a completed call': { kind: 'garbage' },
  'the service is down': { kind: 'answer', status: 503, body: BUSY },
  'the proxy throttles': { kind: 'answer', status: 429, body: BUSY, headers: { 'retry-after': '3' } },
};
/** How often each kind of call fails. */
const TIMES = 2;

describe.each(Object.entries(COMMANDS))('%s', (_command, run) => {
  test('succeeds when every kind of call fails twice, for each fault', async () => {
    const baseline = await createFixture();
    await run(baseline, (await baseline.create(NAMES)) as Machine[]);
    for (const [name, fault] of Object.entries(FAULTS)) {
      const fixture = await createFixture();
      const machines = (await fixture.create(NAMES)) as Machine[];
      const seen = new Map<string, number>();
      const shouldFail = (call: { readonly name: string }): boolean => {
        seen.set(call.name, (seen.get(call.name) ?? 0) + 1);
        return (seen.get(call.name) ?? 0) <= TIMES;
      };
      fixture.fake.faults.add({ ...fault, times: Infinity, on: shouldFail });
      const results = await run(fixture, machines);
      await fixture.pace.sleep(40_000, signal);
      const listed = await fixture.driver().list(CLUSTER, signal);
      expect([name, failures(results), resourceCounts(fixture), statuses(listed)]).toEqual([
        name,
        [],
        resourceCounts(baseline),
        statuses(await baseline.driver().list(CLUSTER, signal)),
      ]);
    }
  });
});

describe('create', () => {
  test.each([0, 2_000, 8_000, 20_000])(
    'creates no duplicates if killed and rerun while Nova validates for %i ms',
    async (checksMs) => {
      const fixture = await createFixture();
      fixture.fake.settings.validationMs = checksMs;
      const stop = new AbortController();
      const abortedRun = (async () => {
        for await (const _ of fixture.driver().create(order(NAMES), stop.signal));
      })().catch(() => undefined);
      while ((fixture.fake.calls.get('POST servers') ?? 0) < 2) await new Promise((resolve) => setImmediate(resolve));
      stop.abort();
      await abortedRun;
      expect(failures(await fixture.create(NAMES, { resumed: true }))).toEqual([]);
      await fixture.pace.sleep(40_000, signal);
      expect(statuses(await fixture.driver().list(CLUSTER, signal))).toEqual(NAMES.map((name) => `${name} active`));
      expect(resourceCounts(fixture)).toMatchObject({ servers: 3, ports: 4, floatingips: 3 });
    },
  );

  test('removes a machine that appears late after a lost response and a rejected retry', async () => {
    const fixture = await createFixture();
    fixture.fake.settings.validationMs = 20_000;
    fixture.fake.faults.add({ kind: 'lost-reply', on: 'POST servers' });
    fixture.fake.faults.add({
      kind: 'answer',
      status: 400,
      body: '{"badRequest":{"message":"no"}}',
      on: 'POST servers',
    });
    expect(failures(await fixture.create(['node1']))).toEqual(['node1: Nova: no']);
    await fixture.pace.sleep(40_000, signal);
    expect(statuses(await fixture.driver().list(CLUSTER, signal))).toEqual([]);
  });

  test('cleans up after a capacity failure, and resumes a run that was killed before the cleanup', async () => {
    const fixture = await createFixture();
    fixture.fake.settings.capacity = 0;
    const created = await fixture.create(NAMES);
    expect(created.map((one) => 'failed' in one && one.error.code)).toEqual(NAMES.map(() => 'driver_capacity'));
    expect(resourceCounts(fixture)).toMatchObject({ servers: 0, ports: 1, floatingips: 0 });
    const stop = new AbortController();
    const abortedRun = (async () => {
      for await (const _ of fixture.driver().create(order(NAMES), stop.signal));
    })().catch(() => undefined);
    while (fixture.region.servers.size < 3) await new Promise((resolve) => setImmediate(resolve));
    stop.abort();
    await abortedRun;
    fixture.fake.settings.capacity = 10;
    expect(failures(await fixture.create(NAMES, { resumed: true }))).toEqual([]);
    expect(statuses(await fixture.driver().list(CLUSTER, signal))).toEqual(NAMES.map((name) => `${name} active`));
    expect(resourceCounts(fixture)).toMatchObject({ servers: 3, ports: 4, floatingips: 3 });
  });

  test.each([
    ['instances', 'instances'],
    ['ports', 'port'],
    ['floatingIps', 'floatingip'],
    ['volumes', 'volumes'],
  ] as const)('reports machines that exceed the %s quota, and leaks no resources', async (quota, resourceName) => {
    const fixture = await createFixture();
    // The router has a port of its own.
    fixture.fake.settings[quota] = quota === 'ports' ? 3 : 2;
    const created = await fixture.create(NAMES, quota === 'volumes' ? { type: 'v1.small' } : {});
    const [error, ...more] = created.flatMap((one) => ('failed' in one ? [one.error] : []));
    expect([error?.code, error?.message, more]).toEqual(['driver_quota', expect.stringContaining(resourceName), []]);
    expect(resourceCounts(fixture)).toMatchObject({ servers: 2, ports: 3, floatingips: 2 });
  });
});

describe('changes', () => {
  test('a resize without host capacity fails within seconds', async () => {
    const fixture = await createFixture();
    const [machine] = (await fixture.create(['node1'])) as [Machine];
    fixture.fake.settings.isResizeRefused = true;
    const start = fixture.pace.now();
    const [results] = await fixture.driver().resize([machine.id], 'm1.medium', signal);
    expect([results?.ok, fixture.pace.now() - start < 30_000]).toEqual([false, true]);
  });

  test('confirms a pending resize before the next one', async () => {
    const fixture = await createFixture();
    const [machine] = (await fixture.create(['node1'])) as [Machine];
    const [server] = fixture.fake.servers();
    Object.assign(server ?? {}, { status: 'VERIFY_RESIZE' });
    expect(failures(await fixture.driver().resize([machine.id], 'm1.medium', signal))).toEqual([]);
    expect([server?.status, server?.flavor.name]).toEqual(['ACTIVE', 'm1.medium']);
  });

  test('waits for a running snapshot before stopping the machine', async () => {
    const fixture = await createFixture();
    const [machine] = (await fixture.create(['node1'])) as [Machine];
    fixture.fake.settings.uploadMs = 60_000;
    const pending = snapshot(fixture, [machine]);
    while (fixture.fake.servers()[0]?.task === null) await new Promise((resolve) => setImmediate(resolve));
    expect(failures(await fixture.driver().power([machine.id], 'stop', signal))).toEqual([]);
    expect(failures(await pending)).toEqual([]);
  });

  test.each(['SUSPENDED', 'SHELVED_OFFLOADED'])('treats a %s machine as off, and starts it', async (status) => {
    const fixture = await createFixture();
    const machines = (await fixture.create(['node1'])) as Machine[];
    fixture.region.advance();
    Object.assign(fixture.fake.servers()[0] ?? {}, { status });
    const results = [];
    for (const action of ['stop', 'start'] as const)
      results.push(...(await fixture.driver().power(idsOf(machines), action, signal)));
    expect(results).toMatchObject([{ ok: true, note: 'already off' }, { ok: true }]);
    expect(statuses(await fixture.driver().list(CLUSTER, signal))).toEqual(['node1 active']);
  });

  test('keeps a locked machine, suggests the unlock command, and removes the others', async () => {
    const fixture = await createFixture();
    const [first, second] = (await fixture.create(['node1', 'node2'])) as [Machine, Machine];
    const [server] = fixture.fake.servers();
    Object.assign(server ?? {}, { isLocked: true });
    const results = await fixture.driver().destroy([first.id, second.id], signal);
    const [locked] = results.filter(({ ok }) => !ok);
    expect([results.length, locked?.ok === false && locked.error.next]).toEqual([
      2,
      `openstack server unlock ${server?.id}`,
    ]);
    expect(resourceCounts(fixture)).toMatchObject({ servers: 1, ports: 2, floatingips: 1 });
  });

  test('removes the resources of deleted servers even if every kind of call fails once', async () => {
    const fixture = await createFixture();
    await fixture.create(NAMES);
    for (const server of fixture.fake.servers()) fixture.region.remove(server);
    const parts = createParts(fixture.options(), { pace: fixture.pace });
    const { parts: found } = await parts.find(CLUSTER, signal);
    const seen = new Set<string>();
    const isFirst = ({ name }: { readonly name: string }): boolean => !seen.has(name) && seen.add(name) !== undefined;
    fixture.fake.faults.add({ kind: 'lost-reply', times: Infinity, on: isFirst });
    expect(failures(await parts.mend(CLUSTER, found, signal))).toEqual([]);
    expect(resourceCounts(fixture)).toMatchObject({ networks: 2, subnets: 1, ports: 0, keys: 0, groups: 0 });
  });
});

describe('Keystone', () => {
  test('distinguishes an expired token from a URL that is not Keystone', async () => {
    const fixture = await createFixture();
    const driver = fixture.driver({ auth_type: 'token', auth_token: 'over', username: undefined, password: undefined });
    const expiredError = { code: 'driver_auth', message: expect.stringContaining('has expired') };
    await expect(driver.types(signal)).rejects.toMatchObject(expiredError);
  });

  test('an outage fails a list within seconds, while create retries', async () => {
    const fixture = await createFixture();
    fixture.fake.faults.add({ kind: 'answer', status: 503, body: BUSY, on: 'POST tokens', times: 6 });
    const start = fixture.pace.now();
    await expect(fixture.driver().list(CLUSTER, signal)).rejects.toMatchObject({ code: 'driver_unavailable' });
    expect(fixture.pace.now() - start).toBeLessThan(10_000);
    expect(failures(await fixture.create(['node1']))).toEqual([]);
  });

  test.each([301, 404, 405])('reports a URL that returns %i as a configuration error', async (status) => {
    const fixture = await createFixture();
    fixture.fake.faults.add({ kind: 'answer', status, body: BUSY, on: 'POST tokens' });
    await expect(fixture.driver().types(signal)).rejects.toMatchObject({ code: 'config' });
  });
});

test('keeps a protected snapshot intact and suggests the command to unprotect it', async () => {
  const fixture = await createFixture();
  const machines = (await fixture.create(['node1', 'node2'], { type: 'v1.small' })) as Machine[];
  expect(failures(await snapshot(fixture, machines))).toEqual([]);
  const snapshots = createSnapshots(fixture.options(), { pace: fixture.pace });
  const taken = await snapshots.list(CLUSTER, signal);
  const [kept] = taken;
  Object.assign(fixture.region.images.get(kept?.id ?? '') ?? {}, { protected: true });
  const results = await snapshots.remove(CLUSTER, taken, signal);
  const message = expect.stringContaining(`Image ${kept?.id} is protected and cannot be deleted. (`);
  expect(results.filter(({ ok }) => !ok)).toMatchObject([
    { name: kept?.name, error: { code: 'driver', message, next: `openstack image set --unprotected ${kept?.id}` } },
  ]);
  expect(resourceCounts(fixture)).toMatchObject({ images: 2, copies: 1 });
});

test.each([
  ['a machine in the cluster’s network', 'compute:nova'],
  ['a network behind the cluster’s router', 'network:router_interface'],
])('keeps resources in use when the last machine is removed: %s', async (_, device_owner) => {
  const fixture = await createFixture();
  const machines = (await fixture.create(['node1'])) as Machine[];
  const [network, router] = (['networks', 'routers'] as const).map((kind) =>
    [...fixture.region.of(kind).values()].find(({ description }) => description !== ''),
  );
  const isRouterInterface = device_owner.startsWith('network:');
  const place = {
    network_id: isRouterInterface ? fixture.region.shared : network?.id,
    device_id: isRouterInterface ? router?.id : 'theirs',
  };
  fixture.region.add('ports', { ...place, device_owner, fixed_ips: [] });
  const start = fixture.pace.now();
  expect(failures(await fixture.driver().destroy(idsOf(machines), signal))).toEqual([]);
  expect([fixture.pace.now() - start < 30_000, resourceCounts(fixture)]).toEqual([
    true,
    expect.objectContaining({ networks: 3, routers: 1, ports: 2, floatingips: 0, 'security-groups': 0 }),
  ]);
  const { parts } = await createParts(fixture.options(), { pace: fixture.pace }).find(CLUSTER, signal);
  expect(parts.filter(({ state }) => state === 'unused')).toEqual([]);
});

test('creates machines from a hidden image by its ID', async () => {
  const fixture = await createFixture();
  const [image] = fixture.region.images.values();
  Object.assign(image ?? {}, { os_hidden: true });
  expect(failures(await fixture.create(['node1'], { image: image?.id ?? '' }))).toEqual([]);
  expect(await fixture.driver({ image: image?.id }).validate(signal)).toEqual([]);
  const none = '00000000-0000-4000-8000-000000000000';
  expect(await fixture.driver({ image: none }).validate(signal)).toMatchObject([{ key: 'image' }]);
});

test('validates the image in the requested regions', async () => {
  const fixture = await createFixture();
  const problemsIn = async (...regions: string[]): Promise<string[]> =>
    (await fixture.driver().validate(signal, 'debian-13', regions)).map(({ message }) => message);
  fixture.fake.region('RegionTwo').images.clear();
  expect(await problemsIn('RegionOne', 'RegionTwo')).toEqual(["RegionTwo has no image 'debian-13'"]);
  expect(await problemsIn('RegionOne', 'nowhere')).toEqual([]);
});

test('reports an aborted snapshot within minutes', async () => {
  const fixture = await createFixture();
  const machines = (await fixture.create(['node1', 'node2'])) as Machine[];
  fixture.fake.settings.uploadMs = 120_000;
  const start = fixture.pace.now();
  const pending = snapshot(fixture, machines);
  while (fixture.region.images.size < 3) await new Promise((resolve) => setImmediate(resolve));
  // Nova deletes the image if the host fails to create it.
  for (const [id, { name }] of fixture.region.images)
    if (String(name).includes('/node1/')) fixture.region.images.delete(id);
  expect(failures(await pending)).toEqual([expect.stringMatching(/^node1: OpenStack aborted the snapshot/)]);
  expect(fixture.pace.now() - start).toBeLessThan(300_000);
});
