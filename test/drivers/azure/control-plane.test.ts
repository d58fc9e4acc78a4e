/** Paged lists, asynchronous operations, and the keys and security types that Azure accepts. */
import { describe, expect, test } from 'vitest';

import { controllerPolicy } from '../../../src/operations/controller/controller-policy.ts';
import { azureFixture, CLUSTER, GROUP, KEY, signal } from '../azure-fixture.ts';

const WEB1 = [`${GROUP}/web1`];

describe('lists', () => {
  test("machines are read by name if the whole list fails, and the role may not list a region's", async () => {
    const { fake, create, driver } = await azureFixture();
    await create(['web1', 'web2']);
    fake.settings.role = JSON.parse(controllerPolicy('azure')).Actions;
    const on = ({ path }) => /resourceGroups.*virtualMachines$/i.test(path);
    fake.faults.add({ kind: 'answer', status: 503, body: '{}', on, times: Number.POSITIVE_INFINITY });

    expect((await driver().list(CLUSTER, signal)).map(({ name }) => name).sort()).toEqual(['web1', 'web2']);
    expect(fake.denied).not.toEqual([]);
  });

  test('every machine has its addresses, and is not active before', async () => {
    const { create, driver, pace } = await azureFixture();
    const { made } = await create(['web1', 'web2', 'web3', 'web4', 'web5'], {}, { scale_set_from: 2 });
    expect(made.filter(({ status, publicIpv4 }) => status === 'active' && publicIpv4 === null)).toEqual([]);
    await pace.sleep(8_000, signal);
    const addressed = { status: 'active', privateIpv4: expect.any(String), publicIpv4: expect.any(String) };
    expect(await driver().list(CLUSTER, signal)).toMatchObject(Array(5).fill(addressed));
  });

  test.each([
    ['on a later page', ['*']],
    ['that the role cannot read', ['Microsoft.Compute/*', 'Microsoft.Network/*', 'Microsoft.Resources/*']],
  ])('a storage account %s survives the last machine', async (_what, role) => {
    const { fake, create, driver, all } = await azureFixture();
    await create(['web1']);
    fake.subscription.put(GROUP, 'Microsoft.Storage/storageAccounts', 'invoices', { location: 'swedencentral' });
    fake.settings.role = role;
    expect(await driver().destroy(WEB1, signal)).toMatchObject([
      { ok: true, note: expect.stringContaining('was not deleted') },
    ]);
    expect([all('Storage/storageAccounts').length, all('Compute/virtualMachines').length]).toEqual([1, 0]);
  });
});

describe('operations', () => {
  test('resize returns when Azure has finished', async () => {
    const { create, driver, all } = await azureFixture({ bootMs: 40_000 });
    await create(['web1']);
    expect(await driver().resize(WEB1, 'Standard_B2s', signal)).toMatchObject([{ ok: true }]);
    expect(all('Compute/virtualMachines')[0].change).toBeNull();
  });

  test('a failed resize fails every time, and the machine is listed with its real size', async () => {
    const { fake, create, driver } = await azureFixture();
    await create(['web1']);
    fake.settings.failing.add('resize');
    for (const _ of [1, 2])
      expect(await driver().resize(WEB1, 'Standard_B2s', signal)).toMatchObject([
        { ok: false, error: { code: 'driver_capacity', message: expect.stringContaining('AllocationFailed') } },
      ]);
    expect(await driver().list(CLUSTER, signal)).toMatchObject([{ size: 'Standard_B1s', status: 'active' }]);
  });

  test.each([
    ['start', 'start'],
    ['reboot', 'restart'],
  ])('a failed %s reports the reason, and can be rerun', async (action, operation) => {
    const { fake, create, driver } = await azureFixture();
    await create(['web1']);
    if (action === 'start') await driver().power(WEB1, 'stop', signal);
    fake.settings.failing.add(operation);
    expect(await driver().power(WEB1, action, signal)).toMatchObject([{ error: { code: 'driver_capacity' } }]);
    fake.settings.failing.clear();
    expect(await driver().power(WEB1, action, signal)).toMatchObject([{ ok: true, note: undefined }]);
  });

  test('stop deallocates a machine that is powered off and still billed', async () => {
    const { create, driver, all } = await azureFixture();
    await create(['web1']);
    await driver().power(WEB1, 'kill', signal);
    expect(await driver().power(WEB1, 'stop', signal)).toMatchObject([{ ok: true, note: undefined }]);
    expect(all('Compute/virtualMachines')[0].power).toBe('deallocated');
    expect(await driver().power(WEB1, 'kill', signal)).toMatchObject([{ note: 'already off' }]);
  });
});

describe.each([
  ['single machines', {}],
  ['scale sets', { scale_set_from: 2 }],
])('%s', (_what, options) => {
  test('are created without the SSH keys that Azure refuses', async () => {
    const { create, all } = await azureFixture();
    const rsa = (bytes: number) => `ssh-rsa ${Buffer.alloc(bytes, 1).toString('base64')}`;
    const sshPublicKeys = [KEY, 'ecdsa-sha2-nistp256 AAAA', 'sk-ssh-ed25519@openssh.com AAAA', rsa(151), rsa(279)];
    expect((await create(['web1', 'web2'], { sshPublicKeys }, options)).errors).toEqual([]);
    const { publicKeys } = all('Compute/virtualMachines')[0].body.properties.osProfile.linuxConfiguration.ssh;
    expect(publicKeys.map(({ keyData }) => keyData)).toEqual([KEY, rsa(279)]);
  });

  test('are restored from a snapshot by a controller, in a subscription that defaults to Trusted Launch', async () => {
    const { fake, create, snapshots } = await azureFixture({ securityType: 'TrustedLaunch' });
    const { made } = await create(['web1', 'web2'], {}, options);
    const [taken] = await Array.fromAsync(snapshots().take(CLUSTER, made.slice(0, 1), 'daily', signal));
    fake.settings.role = JSON.parse(controllerPolicy('azure')).Actions;
    const restored = await create(['db1', 'db2'], { id: 'c'.repeat(32), image: taken.value.id }, options);
    expect([restored.made.length, restored.errors, fake.denied]).toEqual([2, [], []]);
  });

  test('are created where Azure refuses the security type Standard', async () => {
    const { create } = await azureFixture({ takesStandardSecurity: false });
    expect(await create(['web1', 'web2'], {}, options)).toMatchObject({ made: [{}, {}], errors: [] });
  });

  test('use a fallback type when the size family has no quota', async () => {
    const { create } = await azureFixture({ familyQuota: new Map([['standardBSFamily', 0]]) });
    const { made } = await create(['web1', 'web2'], {}, { ...options, fallback_types: ['Standard_B2ats_v2'] });
    expect(made.map(({ size }) => size)).toEqual(['Standard_B2ats_v2', 'Standard_B2ats_v2']);
  });
});
