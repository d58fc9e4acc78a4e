/** Arm types get the matching image, and nothing changes a machine's architecture. */
import * as v from 'valibot';
import { expect, onTestFinished, test, vi } from 'vitest';

import { imageFor } from '../../drivers/azure/image.ts';
import { createDriver } from '../../drivers/ec2/driver.ts';
import { alternatives } from '../../drivers/ec2/launch.ts';
import { Ec2Options } from '../../drivers/ec2/options.ts';
import { isArmType } from '../../drivers/ec2/types.ts';
import { resolveResize, resolveSize } from '../../src/provision/sizes.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { ARM_IMAGE } from '../fakes/ec2/state.ts';
import { azureFixture } from './azure-fixture.ts';
import { CLUSTER, never, order } from './order.ts';
import { virtualPace } from './virtual-pace.ts';

vi.setConfig({ testTimeout: 120_000 });

test('EC2 starts a Graviton type from the Arm image, and resizes it only to Arm types', async () => {
  const pace = virtualPace();
  const fake = await startEc2({ clock: pace.now });
  onTestFinished(() => fake.close().finally(() => pace.close()));
  const login = { endpoint: fake.url, access_key_id: 'AKIAFAKE', secret_access_key: 'x', allow_from: ['203.0.113.7'] };
  const driver = createDriver(v.parse(Ec2Options, { ...login, region: 'us-east-1', regions: ['us-east-1'] }), { pace });
  await order(driver, 'us-east-1', 't4g.medium', 1);
  await pace.sleep(60_000, never);
  const [machines, types] = [await driver.list(CLUSTER, never), await driver.types(never)];
  expect(machines).toMatchObject([{ size: 't4g.medium', image: ARM_IMAGE }]);
  expect([resolveSize(types, '4gb', []).type, resolveResize(types, '4gb', machines).type]).toEqual([
    't3.medium',
    'm7g.medium',
  ]);
  expect(() => resolveResize(types, 't3.large', machines)).toThrow('another CPU architecture');
});

test('EC2 falls back only to types of the same architecture', () => {
  const arm = ['a1.large', 'c6gn.large', 'im4gn.large', 'g5g.xlarge', 'c7g.metal'];
  const x86 = ['g4dn.xlarge', 'gr6.4xlarge', 'm7i-flex.large', 't3a.large'];
  expect([...arm, ...x86].filter(isArmType)).toEqual(arm);
  const candidates = alternatives('t4g.small', { zone: null }, { fallback_types: [...x86, ...arm] });
  expect([...candidates].map(({ type }) => type)).toEqual(['t4g.small', ...arm]);
});

test('Azure starts machines and scale sets of an Arm size from the Arm image', async () => {
  const fixture = await azureFixture();
  const arm = { name: 'Standard_B2pls_v2', memoryMb: 4096, vcpus: 2, family: 'standardBpsv2Family' };
  fixture.fake.subscription.sizes = [arm, ...fixture.fake.subscription.sizes];
  const one = await fixture.create(['a'], { type: arm.name });
  const set = await fixture.create(['b1', 'b2'], { type: arm.name, id: 'c'.repeat(32) }, { scale_set_from: 2 });
  expect([...one.made, ...set.made].map(({ image }) => image.split(':')[2])).toEqual(Array(3).fill('13-arm64'));
  expect((await fixture.driver().types(never)).filter(({ isArm }) => isArm)).toMatchObject([{ name: arm.name }]);
});

test.each([
  ['Debian:debian-12:12-gen2:latest', 'Standard_D2ps_v5', '12-arm64'],
  ['Debian:debian-12:12-arm64:latest', 'Standard_D2ps_v5', '12-arm64'],
  ['Debian:debian-12:12-gen2:latest', 'Standard_NP10s', '12-gen2'],
  ['Debian:debian-12:12-gen2:latest', 'Standard_D2_v2_Promo', '12-gen2'],
  ['Other:linux:9:latest', 'Standard_D2ps_v5', '9'],
])('%s on %s has the SKU %s', (image, type, sku) => expect(imageFor(image, type).split(':')[2]).toBe(sku));
