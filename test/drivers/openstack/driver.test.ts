/** Configuration and authentication of the openstack driver, and behavior outside the conformance suite. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { formatHint } from '../../../src/hint.ts';
import { readAccess } from '../../../drivers/openstack/credentials.ts';
import { isPrivate } from '../../../src/net/cidr.ts';
import { OpenStackOptions } from '../../../drivers/openstack/options.ts';
import { createParts } from '../../../drivers/openstack/cluster-resources.ts';
import { createSnapshots } from '../../../drivers/openstack/snapshots.ts';
import { clusterTag } from '../../../drivers/openstack/tags.ts';
import type { Machine } from '../../../src/machines/machine.ts';
import { ListedInPart } from '../../../src/provision/driver.ts';
import { selfSigned } from '../../fakes/self-signed.ts';
import { CLUSTER, openStackFixture, signal, type OpenStackFixture } from '../openstack-fixture.ts';

describe('credentials', () => {
  let folder: string;
  beforeEach(() => void (folder = mkdtempSync(path.join(tmpdir(), 'belt-clouds-'))));
  afterEach(() => rmSync(folder, { recursive: true }));
  const file = (name: string, text: string): string => {
    writeFileSync(path.join(folder, name), text);
    return path.join(folder, name);
  };
  const read = (options: object) => readAccess(v.parse(OpenStackOptions, options));
  const auth = 'auth_url: https://c.example:5000, username: u, project_name: p';

  test('merges a clouds.yaml entry with the adjacent secure.yaml', () => {
    const clouds_file = file('clouds.yaml', `clouds: {a: {region_name: R1, auth: {${auth}}}, b: {}}`);
    file('secure.yaml', 'clouds: {a: {auth: {password: secret}}}');
    const access = read({ cloud: 'a', clouds_file });
    expect([access.region, access.interface, access.problems, access.login]).toEqual([
      'R1',
      'public',
      [],
      {
        authUrl: 'https://c.example:5000/v3',
        auth: {
          identity: {
            methods: ['password'],
            password: { user: { name: 'u', domain: { id: 'default' }, password: 'secret' } },
          },
          scope: { project: { name: 'p', domain: { id: 'default' } } },
        },
      },
    ]);
  });

  test('ignores a secure.yaml in another folder, whose password could be sent to an untrusted URL', () => {
    mkdirSync(path.join(folder, 'project'));
    file('secure.yaml', 'clouds: {a: {auth: {password: secret}}}');
    const clouds_file = file('project/clouds.yaml', `clouds: {a: {auth: {${auth}}}}`);
    const access = read({ clouds_file });
    expect([access.login, access.problems.map(({ key }) => key)]).toEqual([null, ['password']]);
  });

  test('accepts openrc variables, and an application credential without a scope', () => {
    const project = { auth_url: 'https://c/v3/', username: 'u', password: 'p', project_id: 'i', user_domain_name: 'D' };
    expect(read(project).login).toMatchObject({ authUrl: 'https://c/v3', auth: { scope: { project: { id: 'i' } } } });
    const credential = { auth_url: 'https://c', application_credential_id: 'i', application_credential_secret: 's' };
    expect(read(credential).login?.auth).toEqual({
      identity: { methods: ['application_credential'], application_credential: { id: 'i', secret: 's' } },
    });
  });

  test('reports all errors at once and never prints a password', () => {
    const { problems } = read({ auth_url: 'https://c', username: 'u', cacert: '/nowhere' });
    expect(problems.map(({ key, message, hint = '' }) => [key, message, formatHint(hint)])).toEqual([
      [
        'password',
        'The credentials are missing password, project_name',
        'read -rs OS_PASSWORD && export OS_PASSWORD && read -rs OS_PROJECT_NAME && export OS_PROJECT_NAME',
      ],
      ['cacert', '/nowhere not found', expect.stringContaining('CA certificate')],
    ]);
    const clouds_file = file('clouds.yaml', 'clouds: {a: {verify: false, profile: x, identity_api_version: 2}}');
    const keys = read({ clouds_file }).problems.map(({ key }) => key);
    expect(keys).toEqual(['cacert', 'cloud', 'cloud', 'auth_url']);
    const broken = read({ clouds_file: file('broken.yaml', 'clouds:\n  a: {password: "hunter2\n') });
    expect(JSON.stringify(broken.problems)).not.toContain('hunter2');
    expect(formatHint(read({ cloud: 'x', clouds_file }).problems[0]?.hint ?? '')).toBe('export OS_CLOUD=a');
  });
});

describe('on a cloud', () => {
  let fixture: OpenStackFixture;
  beforeEach(async () => void (fixture = await openStackFixture()));
  afterEach(() => fixture.close());
  const tokens = (): number => fixture.fake.calls.get('POST tokens') ?? 0;

  test('shares one token per run, and renews it once before expiry or after revocation', async () => {
    const driver = fixture.driver();
    const parts = createParts(fixture.options(), { pace: fixture.pace });
    const runConcurrentCalls = async (): Promise<void> => {
      await Promise.all([driver.list(CLUSTER, signal), parts.find(CLUSTER, signal), driver.types(signal)]);
    };
    await runConcurrentCalls();
    expect(tokens()).toBe(1);
    for (let renewal = 1; renewal <= 5; renewal += 1) {
      await fixture.pace.sleep(fixture.fake.settings.tokenMs - 60_000, signal);
      await runConcurrentCalls();
      expect(tokens()).toBe(1 + renewal);
    }
    fixture.fake.revoke();
    await runConcurrentCalls();
    expect(tokens()).toBe(7);
  });

  test('the last of many servers takes no longer than the first', async () => {
    const startedAt = fixture.pace.now();
    await fixture.create(Array.from({ length: 640 }, (_, at) => `node${at}`));
    // Ten batches of 64.
    expect(fixture.pace.now() - startedAt).toBeLessThan(15_000);
  });

  test('reuses an address, spreads managers, and deletes all resources with the last machine', async () => {
    const driver = fixture.driver();
    const [first] = (await fixture.create(['mg0', 'node1'])) as Machine[];
    const [, node] = await driver.list(CLUSTER, signal);
    const region = fixture.fake.region('RegionOne');
    const hinted = [...region.servers.values()].filter(({ hints }) => hints !== undefined);
    expect([hinted.map(({ name }) => name), region.serverGroups.size]).toEqual([['mg0'], 1]);
    const listed = (await driver.list(CLUSTER, signal)).find(({ name }) => name === 'mg0') as Machine;
    await driver.destroy([listed.id], signal);
    const again = [{ name: 'mg0', region: 'RegionOne', zone: 'az2', privateIpv4: listed.privateIpv4 ?? '' }];
    await fixture.create([], { id: 'c'.repeat(32), machines: again });
    const machines = await driver.list(CLUSTER, signal);
    const recreated = machines.find(({ name }) => name === 'mg0');
    expect([recreated?.privateIpv4, recreated?.datacenter]).toEqual([listed.privateIpv4, 'openstack:RegionOne/az2']);
    expect(first?.network).toBe(node?.network);
    await driver.destroy(
      machines.map(({ id }) => id),
      signal,
    );
    const remaining = ['networks', 'subnets', 'routers', 'ports', 'floatingips', 'security-groups'].map(
      (kind) => region.of(kind).size,
    );
    // The cloud's own resources remain: an external network, a shared network and a subnet.
    expect([remaining, region.keyPairs.size, region.serverGroups.size]).toEqual([[2, 1, 0, 0, 0, 0], 0, 0]);
  });

  test('deletes a server even if one list omits it', async () => {
    const [first] = (await fixture.create(['node1'])) as Machine[];
    const headers = { 'content-type': 'application/json' };
    fixture.fake.faults.add({ kind: 'answer', status: 200, headers, body: '{"servers":[]}', on: 'GET servers' });
    await fixture.driver().destroy([first?.id ?? ''], signal);
    expect(fixture.fake.servers()).toHaveLength(0);
  });

  test('keeps the addresses of the remaining servers if one list is wrongly empty', async () => {
    const [first] = (await fixture.create(['node1', 'node2'])) as Machine[];
    const region = fixture.fake.region('RegionOne');
    let lists = 0;
    const isSecond = ({ name }: { name: string }): boolean =>
      name === 'GET servers' && fixture.fake.servers().length === 1 && (lists += 1) === 1;
    const headers = { 'content-type': 'application/json' };
    fixture.fake.faults.add({ kind: 'answer', status: 200, headers, body: '{"servers":[]}', on: isSecond });
    expect(await fixture.driver().destroy([first?.id ?? ''], signal)).toMatchObject([{ ok: true }]);
    expect([lists > 0, region.of('floatingips').size]).toEqual([true, 1]);
    expect((await fixture.driver().list(CLUSTER, signal)).map(({ publicIpv4 }) => publicIpv4)).toEqual([
      expect.any(String),
    ]);
  });

  test('boots a diskless flavor from a volume, and uses the addresses of an existing network', async () => {
    const driver = fixture.driver({ network: 'shared' });
    await fixture.create(['node1'], { type: 'v1.small' }, driver);
    const [machine] = await driver.list(CLUSTER, signal);
    const [server] = fixture.fake.servers();
    expect([machine?.publicIpv4, machine?.publicOnInterface, machine?.privateIpv4, machine?.image]).toEqual([
      expect.stringMatching(/^198\.18\./),
      true,
      null,
      'debian-13',
    ]);
    expect(server?.body['block_device_mapping_v2']).toMatchObject([{ volume_size: 20, delete_on_termination: true }]);
    expect(fixture.fake.region('RegionOne').of('floatingips').size).toBe(0);
  });

  test('snapshots a boot volume, creates a machine from it, and leaks neither volume nor snapshot', async () => {
    const { cinder } = fixture.region;
    const machines = (await fixture.create(['node1', 'node2'], { type: 'v1.small' })) as Machine[];
    const snapshots = createSnapshots(fixture.options(), { pace: fixture.pace });
    for (const label of ['a', 'b']) for await (const _ of snapshots.take(CLUSTER, machines, label, signal));
    const taken = await snapshots.list(CLUSTER, signal);
    expect(taken.map(({ name, sizeGb }) => `${name} ${sizeGb}`).sort()).toEqual([
      'node1@a 20',
      'node1@b 20',
      'node2@a 20',
      'node2@b 20',
    ]);
    const image = taken.find(({ name }) => name === 'node1@a')?.id ?? '';
    await fixture.create(['copy'], { id: 'c'.repeat(32), image });
    const existing = await fixture.driver().list(CLUSTER, signal);
    expect(existing.map(({ name, status }) => `${name} ${status}`)).toContain('copy active');
    const idsOf = (names: readonly string[]) => existing.flatMap(({ name, id }) => (names.includes(name) ? [id] : []));
    await fixture.driver().destroy(idsOf(['node1', 'copy']), signal);
    // The disk of node1 remains because it has snapshots.
    expect([cinder.volumes.size, cinder.snapshots.size]).toEqual([2, 4]);
    const outcomes = await snapshots.remove(CLUSTER, taken, signal);
    expect([outcomes.length, outcomes.every(({ ok }) => ok)]).toEqual([4, true]);
    expect([cinder.volumes.size, cinder.snapshots.size, fixture.region.images.size]).toEqual([1, 0, 1]);
  });

  test('lists a snapshot once, with all regions, if the regions share Glance', async () => {
    const machines = (await fixture.create(['node1'])) as Machine[];
    const snapshots = createSnapshots(fixture.options({ regions: undefined }), { pace: fixture.pace });
    for await (const _ of snapshots.take(CLUSTER, machines, 'a', signal));
    for (const [id, image] of fixture.region.images) fixture.fake.region('RegionTwo').images.set(id, image);
    const taken = await snapshots.list(CLUSTER, signal);
    expect(taken.map(({ name, regions }) => [name, ...regions])).toEqual([['node1@a', 'RegionOne', 'RegionTwo']]);
  });

  test('reports all unknown names before creating anything', async () => {
    const problems = await fixture.driver({ image: 'none', network: 'nowhere' }).validate(signal);
    expect(problems.map(({ key, message }) => [key, message])).toEqual([
      ['image', "RegionOne has no image 'none' (available: debian-13)"],
      ['network', "RegionOne has no network 'nowhere' (available: public, shared)"],
    ]);
  });

  test('suggests a command to choose among several external networks', async () => {
    const other = { name: 'other', 'router:external': true, shared: false, subnets: [] };
    fixture.fake.region('RegionOne').add('networks', other);
    const expected = {
      message: 'RegionOne has 2 external networks (available: public, other)',
      next: 'belt cluster update openstack.external_network=public',
    };
    expect(await fixture.create(['node1'])).toMatchObject([{ failed: 'node1', error: expected }]);
  });

  test('finds unused resources and removes them in dependency order', async () => {
    const parts = createParts(fixture.options(), { pace: fixture.pace });
    await fixture.create(['node1', 'node2']);
    expect((await parts.find(CLUSTER, signal)).parts).toEqual([]);
    const region = fixture.fake.region('RegionOne');
    for (const server of fixture.fake.servers()) region.remove(server);
    const { parts: found } = await parts.find(CLUSTER, signal);
    expect(found.map(({ kind }) => kind)).toEqual([
      'floating IP',
      'floating IP',
      'port',
      'port',
      'router',
      'network',
      'security group',
      'key pair',
    ]);
    const outcomes = await parts.mend(CLUSTER, found, signal);
    expect([outcomes.filter(({ ok }) => !ok), (await parts.find(CLUSTER, signal)).parts]).toEqual([[], []]);
    expect(
      [...region.of('networks').values()].some((one) => one['description'] === clusterTag(CLUSTER.clusterId)),
    ).toBe(false);
  });

  test('negotiates the microversion of a 2018 cloud, and rejects an older cloud', async () => {
    fixture.fake.settings.microversion = 65;
    expect(await fixture.create(['node1'])).toHaveLength(1);
    fixture.fake.settings.microversion = 60;
    await expect(fixture.driver().types(signal)).rejects.toMatchObject({ code: 'config' });
  });

  test('without public addresses, machines get private addresses and a router for outbound traffic', async () => {
    const driver = fixture.driver({ public_addresses: false });
    await fixture.create(['mg0', 'node1'], {}, driver);
    const machines = await driver.list(CLUSTER, signal);
    expect(machines.map(({ publicIpv4, privateIpv4 }) => [publicIpv4, isPrivate(privateIpv4 ?? '')])).toEqual([
      [null, true],
      [null, true],
    ]);
    expect([fixture.region.of('floatingips').size, fixture.region.of('routers').size]).toEqual([0, 1]);
    expect(await driver.validate(signal)).toEqual([]);
  });

  test('takes prices from the configuration, because the cloud has none', async () => {
    const types = await fixture.driver({ price: { 'm1.small': 0.02 } }).types(signal);
    expect(types.map(({ name, pricePerHour }) => [name, pricePerHour])).toEqual([
      ['m1.tiny', null],
      ['m1.small', 0.02],
      ['v1.small', null],
      ['m1.medium', null],
    ]);
  });

  test('lists machines in all regions, and does not treat those in an unavailable region as deleted', async () => {
    const both = fixture.driver({ regions: undefined });
    const machines = [
      { name: 'node1', region: 'RegionOne', zone: 'az3' },
      { name: 'node2', region: 'RegionTwo', zone: null },
    ];
    await fixture.create([], { machines }, both);
    expect((await both.list(CLUSTER, signal)).map(({ name, region }) => [name, region]).sort()).toEqual([
      ['node1', 'RegionOne'],
      ['node2', 'RegionTwo'],
    ]);
    fixture.fake.faults.add({
      kind: 'answer',
      status: 503,
      times: Infinity,
      on: ({ path: at }) => at.startsWith('/compute/RegionTwo/'),
    });
    const partialResult = await both.list(CLUSTER, signal).catch((error: unknown) => error);
    expect(
      partialResult instanceof ListedInPart && [
        partialResult.machines.map(({ name }) => name),
        [...partialResult.regions.keys()],
      ],
    ).toEqual([['node1'], ['RegionTwo']]);
  });

  test('replaces rules even if the old and new rules together exceed the project’s quota', async () => {
    const from = (net: number) => ({ allow_from: Array.from({ length: 20 }, (_, n) => `203.0.${net}.${n + 1}`) });
    await fixture.create(['node1'], {}, fixture.driver(from(1)));
    expect(await fixture.create(['node2'], {}, fixture.driver(from(2)))).toMatchObject([{ name: 'node2' }]);
    const sources = [...fixture.region.of('security-group-rules').values()].map(
      (rule) => `${rule['remote_ip_prefix']}`,
    );
    expect([1, 2].map((net) => sources.filter((one) => one.startsWith(`203.0.${net}.`)).length)).toEqual([0, 60]);
  });
});

describe('a cloud with a private CA', () => {
  test('is trusted only with the configured CA file', async () => {
    const certificate = selfSigned();
    const fixture = await openStackFixture(certificate);
    const folder = mkdtempSync(path.join(tmpdir(), 'belt-ca-'));
    try {
      const cacert = path.join(folder, 'ca.pem');
      writeFileSync(cacert, certificate.cert);
      expect((await fixture.driver({ cacert }).types(signal)).length).toBeGreaterThan(0);
      await expect(fixture.driver().types(signal)).rejects.toMatchObject({
        code: 'driver',
        message: expect.stringContaining('certificate'),
      });
    } finally {
      rmSync(folder, { recursive: true });
      await fixture.close();
    }
  });
});
