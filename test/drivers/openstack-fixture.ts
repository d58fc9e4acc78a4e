/** Runs the openstack driver against its fake, in virtual time. */
import * as v from 'valibot';

import { createDriver } from '../../drivers/openstack/driver.ts';
import { OpenStackOptions } from '../../drivers/openstack/options.ts';
import type { Created, CreateOrder, Driver } from '../../src/provision/driver.ts';
import type { FakeRegion } from '../fakes/openstack/region.ts';
import { startOpenStack, type OpenStackFake } from '../fakes/openstack/service.ts';
import { virtualPace, type VirtualPace } from './virtual-pace.ts';

export const { signal } = new AbortController();
export const CLUSTER = { cluster: 'c', clusterId: '0123456789abcdef0123456789abcdef' };

export interface OpenStackFixture {
  readonly pace: VirtualPace;
  readonly fake: OpenStackFake;
  readonly region: FakeRegion;
  readonly options: (overrides?: object) => OpenStackOptions;
  /** Creates a fresh driver, as a new process would. */
  readonly driver: (overrides?: object) => Driver;
  /** Creates machines and advances time until all have booted. */
  readonly create: (names: readonly string[], overrides?: Partial<CreateOrder>, driver?: Driver) => Promise<Created[]>;
  readonly close: () => Promise<void>;
}

export function order(names: readonly string[], overrides: Partial<CreateOrder> = {}): CreateOrder {
  return {
    ...CLUSTER,
    id: 'b'.repeat(32),
    machines: names.map((name) => ({ name, region: 'RegionOne', zone: null })),
    type: 'm1.small',
    memoryMb: null,
    image: null,
    sshPublicKeys: ['ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9 t'],
    userData: null,
    tags: {},
    spot: false,
    ...overrides,
  };
}

export async function openStackFixture(tls?: {
  readonly key: string;
  readonly cert: string;
}): Promise<OpenStackFixture> {
  const pace = virtualPace();
  const fake = await startOpenStack({ clock: pace.now, ...(tls === undefined ? {} : { tls }) });
  const options = (overrides: object = {}): OpenStackOptions =>
    v.parse(OpenStackOptions, {
      auth_url: fake.authUrl,
      username: 'u',
      password: 'right',
      project_name: 'p',
      image: 'debian-13',
      regions: ['RegionOne'],
      allow_from: ['203.0.113.7'],
      calls_per_second: 1000,
      ...overrides,
    });
  const driver = (overrides: object = {}): Driver => createDriver(options(overrides), { pace });
  return {
    pace,
    fake,
    region: fake.region('RegionOne'),
    options,
    driver,
    async create(names, overrides = {}, creator = driver()) {
      const created: Created[] = [];
      for await (const one of creator.create(order(names, overrides), signal)) created.push(one);
      await pace.sleep(5_000, signal);
      return created;
    },
    async close() {
      pace.close();
      await fake.close();
    },
  };
}

/** Counts the region's resources by kind. */
export function resourceCounts({ region }: OpenStackFixture): Readonly<Record<string, number>> {
  const kinds = ['networks', 'subnets', 'routers', 'ports', 'floatingips', 'security-groups'];
  return {
    servers: region.servers.size,
    ...Object.fromEntries(kinds.map((kind) => [kind, region.of(kind).size])),
    keys: region.keyPairs.size,
    groups: region.serverGroups.size,
    images: region.images.size,
    volumes: region.cinder.volumes.size,
    copies: region.cinder.snapshots.size,
  };
}
