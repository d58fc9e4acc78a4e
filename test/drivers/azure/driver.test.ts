/** Azure behavior that the conformance suite does not cover: retained resources, and cleanup after a failed create. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { afterEach, expect, test } from 'vitest';

import { createQuotaReader } from '../../../drivers/azure/quota.ts';
import { createDriver } from '../../../drivers/azure/driver.ts';
import { AzureOptions } from '../../../drivers/azure/options.ts';
import { createParts } from '../../../drivers/azure/parts.ts';
import { createSnapshots } from '../../../drivers/azure/snapshots.ts';
import type { Pace } from '../../../src/concurrency/clock.ts';
import type { Created, Driver } from '../../../src/provision/driver.ts';
import { azureBlock, type AzureFake, startAzure } from '../../fakes/azure/service.ts';
import { scaledPace } from '../scaled-pace.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'belt-azure-'));
const PACE = scaledPace(40);
let fake: AzureFake;
afterEach(async () => {
  await fake.close();
  rmSync(folder, { recursive: true, force: true });
});

async function start(limits: Parameters<typeof startAzure>[0] = {}): Promise<void> {
  fake = await startAzure({ clock: PACE.now, bootMs: 4_000, ...limits });
  mkdirSync(folder, { recursive: true });
  writeFileSync(path.join(folder, 'ca.pem'), fake.ca);
}

const count = (kind: string): number => fake.subscription.list(null, `Microsoft.${kind}`).length;

const optionsWith = (overrides: object = {}): AzureOptions =>
  v.parse(AzureOptions, {
    ...azureBlock(fake, path.join(folder, 'ca.pem')),
    allow_from: ['203.0.113.7'],
    ...overrides,
  });
const driverWith = (overrides?: object, pace: Pace = PACE): Driver =>
  createDriver(optionsWith(overrides), { operationPollMs: 5, pace });

const CLUSTER = { cluster: 'c', clusterId: '0123456789abcdef0123456789abcdef' };
const neverAborted = new AbortController().signal;

/** Creates the named machines with a new driver instance and returns the results. */
async function create(
  names: readonly string[],
  overrides: object = {},
  pace?: Pace,
  onEach = (): unknown => null,
): Promise<Created[]> {
  const order = {
    ...CLUSTER,
    id: 'b'.repeat(32),
    machines: names.map((name) => ({ name, region: 'westeurope', zone: null })),
    type: 'Standard_B1s',
    memoryMb: null,
    image: null,
    sshPublicKeys: ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9 t'],
    userData: null,
    tags: {},
    spot: false,
  };
  const created: Created[] = [];
  for await (const one of driverWith(overrides, pace).create(order, neverAborted)) {
    created.push(one);
    onEach();
  }
  return created;
}

test.each([
  ['a quota', { coreQuota: 2 }],
  [
    'no capacity, including the fallback size',
    { capacity: new Map(['Standard_B1s', 'Standard_B2s'].map((one) => [one, 1])) },
  ],
])('%s: a rejected machine leaves no interface or billable address', async (_what, limits) => {
  await start(limits);
  const created = await create(
    ['node1', 'node2', 'node3'],
    'capacity' in limits ? { fallback_types: ['Standard_B2s'] } : {},
  );
  expect([created.length, created.filter((one) => 'failed' in one).length]).toEqual([3, 1]);
  // The failed machine takes a moment to be deleted.
  const remaining = async (): Promise<number[]> => {
    await driverWith().list(CLUSTER, neverAborted);
    return ['Compute/virtualMachines', 'Network/networkInterfaces', 'Network/publicIPAddresses'].map(count);
  };
  await expect.poll(remaining, { timeout: 60_000 }).toEqual([2, 2, 2]);
});

test('deletes the interface of a rejected machine after its three-minute reservation', async () => {
  const pace = scaledPace(400);
  await start({ clock: pace.now, coreQuota: 1, reservedMs: 180_000 });
  const created = await create(['node1', 'node2', 'node3'], {}, pace);
  expect(created.filter((one) => 'failed' in one)).toHaveLength(2);
  expect(['Network/networkInterfaces', 'Network/publicIPAddresses'].map(count)).toEqual([1, 1]);
});

test('deletes the address of a rejected machine even if polling the others fails', async () => {
  await start({ coreQuota: 1 });
  const on = ({ path }) => path.endsWith('/virtualMachines');
  const forbid = () =>
    fake.faults.add({ kind: 'answer', status: 403, body: '{}', on, times: Number.POSITIVE_INFINITY });
  await expect(create(['node1', 'node2'], {}, scaledPace(100), forbid)).rejects.toThrow('Azure');
  expect(count('Network/publicIPAddresses')).toBe(1);
});

test('accepts overlapping allow_from entries', async () => {
  await start();
  const allow_from = ['203.0.113.7', '203.0.113.0/24', '198.51.100.1', '198.51.100.1/32'];
  expect(await create(['node1'], { allow_from }, scaledPace(100))).toMatchObject([{ name: 'node1' }]);
  const [group] = fake.subscription.list(null, 'Microsoft.Network/networkSecurityGroups');
  expect(JSON.stringify(group?.body)).toContain('["203.0.113.0/24","198.51.100.1/32"]');
});

test('creates the other scale set members if Azure deletes one before it is named', async () => {
  await start();
  const body = JSON.stringify({ error: { code: 'ResourceNotFound', message: 'The Resource was not found.' } });
  const headers = { 'content-type': 'application/json' };
  fake.faults.add({ kind: 'answer', status: 404, body, headers, on: 'PATCH virtualMachines' });
  const created = await create(['node1', 'node2', 'node3'], { scale_set_from: 2 }, scaledPace(100));
  expect(created.filter((one) => 'id' in one).length).toBeGreaterThanOrEqual(2);
});

test('neither reports a user’s resources as unused nor deletes them with the last machine', async () => {
  await start();
  const pace = scaledPace(100);
  const created = await create(['node1', 'node2'], { scale_set_from: 2 }, pace);
  const { subscription } = fake;
  const { group = '', body = {} } = subscription.list(null, 'Microsoft.Compute/virtualMachines')[0] ?? {};
  const put = (kind: string, name: string, properties: object = {}) =>
    Object.assign(subscription.put(group, `Microsoft.${kind}`, name, { location: 'westeurope', properties }).resource, {
      doneMs: 0,
    });
  put('Compute/disks', 'rescued', { osType: 'Linux' });
  put('Network/publicIPAddresses', 'ip-nat-20260101');
  put('Network/networkInterfaces', 'endpoint');
  put('Network/virtualNetworks', 'office');
  const { id } = put('Compute/virtualMachineScaleSets', 'set-db-prod');
  expect((await createParts(optionsWith(), { operationPollMs: 5 }).find(CLUSTER, neverAborted)).parts).toEqual([]);
  const ids = created.flatMap((one) => ('id' in one ? [one.id] : []));
  expect((await driverWith({}, pace).destroy(ids, neverAborted)).at(-1)).toMatchObject({
    note: `removed; resource group ${group} was not deleted because it is in use by rescued, ip-nat-20260101, endpoint, office, set-db-prod`,
  });
  put('Compute/virtualMachines', 'set-db-prod_0a1b2c3d', {
    ...(body['properties'] as object),
    virtualMachineScaleSet: { id },
  });
  expect(await driverWith().list(CLUSTER, neverAborted)).toEqual([]);
});

test('create preserves a user’s NAT gateway and subnets', async () => {
  await start();
  await create(['node1'], { public_addresses: false });
  const [network] = fake.subscription.list(null, 'Microsoft.Network/virtualNetworks');
  const networkProperties = network?.body['properties'] as {
    subnets: { name: string; properties: Record<string, unknown> }[];
  };
  const natGateway = { id: `${network?.id.replace(/virtualNetworks.*/, 'natGateways/way-out')}` };
  const [machines] = networkProperties.subnets;
  Object.assign(machines?.properties ?? {}, { natGateway });
  networkProperties.subnets.push({ name: 'mine', properties: { addressPrefix: '10.250.0.0/24' } });
  const subnetGateways = (): unknown =>
    (network!.body['properties'] as typeof networkProperties).subnets.map((one) => [
      one.name,
      one.properties['natGateway'],
    ]);
  const all = [
    ['machines', natGateway],
    ['mine', undefined],
  ];
  await create(['node1', 'node2'], { public_addresses: false });
  expect(subnetGateways()).toEqual(all);
  // The same holds when belt has to reattach its security group.
  delete machines?.properties['networkSecurityGroup'];
  await create(['node1', 'node2', 'node3'], { public_addresses: false });
  expect([subnetGateways(), JSON.stringify(network?.body).includes('networkSecurityGroup'), fake.violations]).toEqual([
    all,
    true,
    [],
  ]);
});

test('reports which machines are spot instances', async () => {
  await start();
  await create(['node1', 'node2']);
  const [vm] = fake.subscription.list(null, 'Microsoft.Compute/virtualMachines');
  Object.assign(vm?.body['properties'] ?? {}, { priority: 'Spot' });
  expect((await driverWith().list(CLUSTER, neverAborted)).map(({ spot }) => spot)).toEqual([true, undefined]);
});

test('creates machines in the existing resource group after the cluster’s region changes', async () => {
  await start();
  await create(['node1']);
  const created = await create(['node1', 'node2'], { region: 'northeurope' });
  expect([created.filter((one) => 'failed' in one), count('Compute/virtualMachines')]).toEqual([[], 2]);
});

test('reuses a removed name immediately, although Azure rejects changes to a VM that is being deleted', async () => {
  await start({ bootMs: 30_000 });
  const created = await create(['node1', 'node2']);
  const old = created.flatMap((one) => ('id' in one && one.name === 'node1' ? [one.id] : []));
  expect(await driverWith().destroy(old, neverAborted)).toEqual([{ name: old[0], ok: true, value: undefined }]);
  const again = await create(['node1', 'node2']);
  expect([again.filter((one) => 'failed' in one), count('Compute/virtualMachines')]).toEqual([[], 2]);
});

test('creates machines in a new resource group that has not propagated yet', async () => {
  await start();
  const message = "Resource group 'belt-0123456789ab' could not be found.";
  const body = JSON.stringify({ error: { code: 'ResourceGroupNotFound', message } });
  const headers = { 'content-type': 'application/json' };
  for (const on of ['LIST networkSecurityGroups', 'PUT publicIPAddresses', 'PUT virtualMachines'])
    fake.faults.add({ kind: 'answer', status: 404, body, headers, on });
  expect((await create(['node1'])).map((one) => 'failed' in one && one.error.message)).toEqual([false]);
});

test.each([
  ['is empty', 200, { value: [] }],
  ['reports an unknown group', 404, { error: { code: 'ResourceGroupNotFound', message: 'could not be found.' } }],
])('removes exactly the requested machine after one list that %s', async (_what, status, result) => {
  await start();
  const node = (await create(['node1', 'node2', 'node3'])).find((one) => 'id' in one && one.name === 'node1');
  const headers = { 'content-type': 'application/json' };
  fake.faults.add({ kind: 'answer', status, body: JSON.stringify(result), headers, on: 'LIST virtualMachines' });
  const outcomes = await driverWith().destroy(node !== undefined && 'id' in node ? [node.id] : [], neverAborted);
  const remaining = fake.subscription.list(null, 'Microsoft.Compute/virtualMachines').map(({ name }) => name);
  expect([outcomes, remaining.sort()]).toEqual([
    [expect.objectContaining({ ok: true, note: undefined })],
    ['node2', 'node3'],
  ]);
});

test('does not report a disallowed resize as a quota error', async () => {
  await start();
  const [node] = await create(['node1', 'node2']);
  const message =
    "Unable to resize the VM 'node1' because the requested size is not available in the hardware cluster.";
  const body = JSON.stringify({ error: { code: 'OperationNotAllowed', message } });
  const headers = { 'content-type': 'application/json' };
  fake.faults.add({ kind: 'answer', status: 409, body, headers, on: 'PATCH virtualMachines' });
  const ids = node !== undefined && 'id' in node ? [node.id] : [];
  expect(await driverWith().resize(ids, 'Standard_B2s', neverAborted)).toMatchObject([
    {
      ok: false,
      error: {
        code: 'driver',
        message: `Azure: OperationNotAllowed: ${message}`,
        next: expect.stringContaining('belt stop'),
      },
    },
  ]);
});

test('neither lists nor deletes a foreign VM in the cluster’s resource group', async () => {
  await start();
  const [node] = await create(['node1']);
  const { group = '', body = {} } = fake.subscription.list(null, 'Microsoft.Compute/virtualMachines')[0] ?? {};
  const { tags: _, ...foreignVm } = structuredClone(body);
  fake.subscription.put(group, 'Microsoft.Compute/virtualMachines', 'bastion', foreignVm);
  expect((await driverWith().list(CLUSTER, neverAborted)).map(({ name }) => name)).toEqual(['node1']);
  await driverWith().destroy(node !== undefined && 'id' in node ? [node.id, `${group}/bastion`] : [], neverAborted);
  const remaining = fake.subscription.list(null, 'Microsoft.Compute/virtualMachines').map(({ name }) => name);
  expect([remaining, fake.subscription.groups.size]).toEqual([['bastion'], 1]);
});

test('keeps a user’s disk when the last machine is removed, as on every cloud', async () => {
  await start();
  const [node] = await create(['node1']);
  const [{ group = '' } = {}] = fake.subscription.list(null, 'Microsoft.Compute/virtualMachines');
  const disk = { location: 'westeurope', properties: { diskSizeGB: 500 } };
  fake.subscription.put(group, 'Microsoft.Compute/disks', 'database', disk);
  await driverWith().destroy(node !== undefined && 'id' in node ? [node.id] : [], neverAborted);
  expect(fake.subscription.list(null, 'Microsoft.Compute/disks').map(({ name }) => name)).toEqual(['database']);
  const { parts } = await createParts(optionsWith(), { operationPollMs: 5 }).find(CLUSTER, neverAborted);
  expect(parts).toEqual([
    expect.objectContaining({ state: 'altered', why: 'contains resources not created by belt: database' }),
  ]);
});

test('keeps a user’s other resources in the group when the last machine is removed', async () => {
  await start();
  const [node] = await create(['node1']);
  const [{ group = '' } = {}] = fake.subscription.list(null, 'Microsoft.Compute/virtualMachines');
  fake.subscription.put(group, 'Microsoft.Storage/storageAccounts', 'invoices', { location: 'westeurope' });
  const result = await driverWith().destroy(node !== undefined && 'id' in node ? [node.id] : [], neverAborted);
  const note = `removed; resource group ${group} was not deleted because it is in use by invoices`;
  expect([result, count('Storage/storageAccounts'), count('Compute/virtualMachines')]).toEqual([
    [expect.objectContaining({ ok: true, note })],
    1,
    0,
  ]);
  const { parts } = await createParts(optionsWith(), { operationPollMs: 5 }).find(CLUSTER, neverAborted);
  expect(parts).toEqual([
    expect.objectContaining({ state: 'altered', why: 'contains resources not created by belt: invoices' }),
  ]);
});

test.each(['Compute/disks', 'Storage/storageAccounts'])(
  'keeps a user’s %s when the last snapshot is removed',
  async (kind) => {
    await start();
    const group = `belt-${CLUSTER.clusterId.slice(0, 12)}-snapshots`;
    const tags = { 'belt.snapshot': 'node1@a' };
    fake.subscription.groups.set(group, { name: group, location: 'westeurope', tags: {}, deleteAtMs: null });
    fake.subscription.put(group, 'Microsoft.Compute/snapshots', 'a', { location: 'westeurope', tags, properties: {} });
    const body = { location: 'westeurope', properties: { osType: 'Linux' } };
    fake.subscription.put(group, `Microsoft.${kind}`, 'restored', body);
    const snapshots = createSnapshots(optionsWith(), { operationPollMs: 5 });
    const taken = await snapshots.list(CLUSTER, neverAborted);
    expect(await snapshots.remove(CLUSTER, taken, neverAborted)).toMatchObject([{ name: 'node1@a', ok: true }]);
    expect([count('Compute/snapshots'), count(kind)]).toEqual([0, 1]);
    const { parts } = await createParts(optionsWith(), { operationPollMs: 5 }).find(CLUSTER, neverAborted);
    expect(parts).toEqual([]);
  },
);

test('checks spot machines against the spot quota', async () => {
  await start();
  const value = [
    { name: { value: 'cores' }, currentValue: 10, limit: 10, unit: 'Count' },
    { name: { value: 'lowPriorityCores' }, currentValue: 2, limit: 100, unit: 'Count' },
  ];
  const body = JSON.stringify({ value });
  const headers = { 'content-type': 'application/json' };
  fake.faults.add({ kind: 'answer', status: 200, body, headers, times: 2, on: ({ path }) => path.endsWith('/usages') });
  const readQuotas = createQuotaReader({ ...optionsWith(), public_addresses: false }, { operationPollMs: 5 });
  const quotaUsage = async (spot: boolean) =>
    (await readQuotas(['westeurope'], neverAborted, spot)).map(({ most, used }) => [used, most]);
  expect([await quotaUsage(false), await quotaUsage(true)]).toEqual([[[10, 10]], [[2, 100]]]);
});

test('validates the image in every requested region before creating anything', async () => {
  await start();
  const driver = driverWith();
  const result = async (image: string, ...regions: string[]): Promise<string[]> =>
    (await driver.validate(neverAborted, image, regions)).map(({ key, message }) => `${key}: ${message}`);
  const ubuntu = 'canonical:ubuntu-24_04-lts:server';
  expect(await result(`${ubuntu}:latest`, 'westeurope', 'eastus')).toEqual([]);
  expect(await result(`${ubuntu}:24.04.202409120`, 'eastus')).toEqual([]);
  for (const image of [`${ubuntu}:1.2.3`, `${ubuntu}s:latest`, 'nobody:a:b:latest'])
    expect(await result(image, 'eastus')).toEqual([`image: Azure has no image ${image} in eastus`]);
  // The caller reports an unknown region and lists the valid ones.
  expect(await result(`${ubuntu}:latest`, 'nowhere')).toEqual([]);

  const { id } = fake.subscription.put('g', 'Microsoft.Compute/images', 'own', { location: 'eastus' }).resource;
  fake.subscription.groups.set('g', { name: 'g', location: 'eastus', tags: {}, deleteAtMs: null });
  expect(await result(id, 'eastus')).toEqual([]);
  expect(await result(id, 'eastus', 'westeurope')).toEqual([`image: Azure has no image ${id} in westeurope`]);
  expect(await result(`${id}2`, 'eastus')).toHaveLength(1);
  expect(await result(`${id}2`.replace('/00000000-', '/ffffffff-'), 'eastus')).toEqual([]);
});

test('rejects an unknown configured region', async () => {
  await start();
  expect(await driverWith({ region: 'westeurop' }).validate(neverAborted)).toMatchObject([{ key: 'region' }]);
});

test('accepts a role that cannot read the marketplace', async () => {
  await start();
  fake.settings.readsMarketplace = false;
  expect(await driverWith().validate(neverAborted)).toEqual([]);
});
