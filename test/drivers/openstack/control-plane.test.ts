/** A new project, paged lists, failing operations, and rules that belt did not create. */
import { expect, onTestFinished, test } from 'vitest';

import { NEW_PROJECT } from '../../fakes/openstack/service.ts';
import { CLUSTER, openStackFixture, signal } from '../openstack-fixture.ts';

async function start() {
  const fixture = await openStackFixture();
  onTestFinished(fixture.close);
  return fixture;
}

test('a new project gets the command for an application credential, and names the quota that is too small', async () => {
  const { fake, driver, create } = await start();
  Object.assign(fake.settings, NEW_PROJECT);
  expect(await driver().validate(signal)).toMatchObject([
    {
      message: expect.stringContaining('multi-factor'),
      hint: { commands: [expect.arrayContaining(['application', 'credential', 'create'])] },
    },
  ]);
  const login = {
    auth_type: 'v3applicationcredential',
    application_credential_id: 'a',
    application_credential_secret: 'right',
  };
  const results = await create(['web1', 'web2', 'web3'], {}, driver(login));
  expect(results.filter((one) => 'failed' in one)).toMatchObject([
    { error: { code: 'driver_quota', next: expect.stringContaining('floatingip') } },
  ]);
});

test('a list continues after an empty page, and starts again when its marker was deleted', async () => {
  const { fake, driver, create } = await start();
  await create(['web1', 'web2', 'web3']);
  fake.settings.pageSize = 1;
  let pages = 0;
  fake.faults.add({
    kind: 'answer',
    status: 400,
    body: '{}',
    on: ({ name }) => name === 'GET servers' && ++pages === 3,
  });
  expect((await driver().list(CLUSTER, signal)).map(({ name }) => name).sort()).toEqual(['web1', 'web2', 'web3']);
});

test('a stop that Nova accepts and does not carry out fails', async () => {
  const { fake, driver, create } = await start();
  const [{ id }] = await create(['web1']);
  fake.settings.failing.add('os-stop');
  expect(await driver().power([id], 'stop', signal)).toMatchObject([{ ok: false, error: { code: 'driver' } }]);
});

test('foreign rules are kept whole, and one for other sources does not stand in for a rule of belt', async () => {
  const { region, driver, create } = await start();
  await create(['web1']);
  const [{ id: security_group_id }] = region.of('security-groups').values();
  const ssh = {
    security_group_id,
    direction: 'ingress',
    ethertype: 'IPv4',
    protocol: 'tcp',
    port_range_min: 22,
    port_range_max: 22,
  };
  const foreign = [
    { ...ssh, remote_ip_prefix: '198.51.100.0/24', future_field: 1 },
    { ...ssh, ethertype: 'IPv6' },
    { ...ssh, remote_address_group_id: 'office' },
  ].map((rule) => structuredClone(region.add('security-group-rules', rule)));
  await create(['web1', 'web2'], {}, driver({ allow_from: ['anywhere'] }));
  const rules = [...region.of('security-group-rules').values()];
  expect(rules).toEqual(expect.arrayContaining(foreign));
  const own = rules.filter((rule) => rule.description === 'belt' && rule.port_range_min === 22);
  expect(own.map((rule) => rule.remote_ip_prefix)).toEqual(['0.0.0.0/0']);
});
