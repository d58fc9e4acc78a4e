/** The balancer conformance check on real Octavia, whose amphora provider runs with no-op back ends. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { createDriver } from '../../../drivers/openstack/driver.ts';
import { createLoadBalancers } from '../../../drivers/openstack/load-balancers.ts';
import { OpenStackOptions } from '../../../drivers/openstack/options.ts';
import { checkBalancers, SETTINGS } from '../../conformance/load-balancers.ts';
import { order, signal } from '../../drivers/openstack-fixture.ts';
import { clouds } from './cloud.ts';

// The no-op network driver creates no port for a floating IP, so the balancer is in the shared network.
test('Octavia accepts every call of a balancer’s life', { timeout: 1_500_000 }, async () => {
  execFileSync(fileURLToPath(new URL('bed', import.meta.url)), ['balancers'], { stdio: 'inherit' });
  const block = { ...clouds().bed.auth, image: 'debian-13', network: 'shared', allow_from: ['203.0.113.7'] };
  const options = v.parse(OpenStackOptions, block);
  const cluster = { cluster: 'lb', clusterId: randomBytes(16).toString('hex') };
  const driver = createDriver(options);
  await Array.fromAsync(driver.create(order(['web1', 'web2'], { ...cluster, id: cluster.clusterId }), signal));
  const list = () => driver.list(cluster, signal);
  await expect
    .poll(list, { timeout: 300_000, interval: 2_000 })
    .toMatchObject([{ status: 'active' }, { status: 'active' }]);
  const machines = await list();
  await checkBalancers(createLoadBalancers(options), cluster, machines, { ...SETTINGS, proxyProtocol: true });
  const ids = machines.map(({ id }) => id);
  expect(await driver.destroy(ids, signal)).toMatchObject([{ ok: true }, { ok: true }]);
});
