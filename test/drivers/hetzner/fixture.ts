/** The Hetzner driver on its fake, in virtual time. */
import * as v from 'valibot';
import { expect, onTestFinished } from 'vitest';

import { createDriver } from '../../../drivers/hetzner/driver.ts';
import { createFirewalls } from '../../../drivers/hetzner/firewalls.ts';
import { createLoadBalancers } from '../../../drivers/hetzner/load-balancers.ts';
import { HetznerOptions } from '../../../drivers/hetzner/options.ts';
import { createParts } from '../../../drivers/hetzner/cluster-resources.ts';
import { createSnapshots } from '../../../drivers/hetzner/snapshots.ts';
import { startHetzner } from '../../fakes/hetzner/service.ts';
import { CLUSTER, never, order } from '../order.ts';
import { virtualPace } from '../virtual-pace.ts';

export const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9 test';
const KINDS = ['servers', 'networks', 'firewalls', 'placement_groups', 'ssh_keys', 'load_balancers'];

export const range = (stem: string, count: number) => Array.from({ length: count }, (_, n) => `${stem}${n + 1}`);

export async function hetznerFixture(settings = {}, block = {}) {
  const pace = virtualPace();
  const fake = await startHetzner({ clock: pace.now, ...settings });
  onTestFinished(async () => {
    pace.close();
    await fake.close();
    expect(fake.violations).toEqual([]);
  });
  const login = { token: 'right', api_url: fake.apiUrl, allow_from: ['203.0.113.7'] };
  const options = v.parse(HetznerOptions, { ...login, ...block });
  const driver = createDriver(options, { pace });
  return {
    fake,
    pace,
    options,
    driver,
    firewalls: createFirewalls(options, { pace }),
    parts: createParts(options, { pace }),
    snapshots: createSnapshots(options, { pace }),
    balancers: createLoadBalancers(options, { pace }),
    create: (names: string[], region = 'fsn1', more = {}) =>
      order(driver, region, 'cx23', 0, {
        machines: names.map((name) => ({ name, region, zone: null })),
        sshPublicKeys: [KEY],
        ...more,
      }),
    list: () => driver.list(CLUSTER, never),
    all: (kind: string) => fake.project.all(kind),
    /** The kinds of resources that the project still has. */
    left: () => KINDS.filter((kind) => fake.project.all(kind).length > 0),
  };
}
