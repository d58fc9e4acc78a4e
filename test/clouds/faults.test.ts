/**
 * Injects network, proxy and overload faults between belt and a cloud. Every kind of call fails twice, and each command
 * must have the same result as without faults. The OpenStack tests are in `test/drivers`.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';

import { createDriver as createAzure } from '../../drivers/azure/driver.ts';
import { AzureOptions } from '../../drivers/azure/options.ts';
import { createDriver as createDigitalOcean } from '../../drivers/digitalocean/driver.ts';
import { DigitalOceanOptions } from '../../drivers/digitalocean/options.ts';
import { createDriver as createEc2 } from '../../drivers/ec2/driver.ts';
import { Ec2Options } from '../../drivers/ec2/options.ts';
import type { Created, Driver } from '../../src/provision/driver.ts';
import type { Machine } from '../../src/machines/machine.ts';
import type { Outcome } from '../../src/errors.ts';
import { virtualPace, type VirtualPace } from '../drivers/virtual-pace.ts';
import { FAKE_SUBSCRIPTION, FAKE_TENANT, startAzure } from '../fakes/azure/service.ts';
import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import type { FaultKind } from '../fakes/fault-plan.ts';
import type { RunningFake } from '../fakes/http-fake.ts';

const CLUSTER = { cluster: 'c', clusterId: '0123456789abcdef0123456789abcdef' };
const { signal } = new AbortController();
const allow_from = ['203.0.113.7'];

interface Fixture {
  readonly fake: RunningFake;
  readonly driver: Driver;
  readonly region: string;
  readonly types: readonly [string, string];
}

const FIXTURES: Readonly<Record<string, (pace: VirtualPace) => Promise<Fixture>>> = {
  async digitalocean(pace) {
    const fake = await startDigitalOcean({ clock: pace.now, bootMs: 3_000, token: 'right' });
    const options = v.parse(DigitalOceanOptions, { token: 'right', api_url: fake.apiUrl, allow_from });
    const driver = createDigitalOcean(options, { pace });
    return { fake, driver, region: 'nyc3', types: ['s-1vcpu-1gb', 's-1vcpu-2gb'] };
  },
  async ec2(pace) {
    const fake = await startEc2({ clock: pace.now, bootMs: 3_000 });
    const region = 'eu-west-1';
    const login = { access_key_id: 'AKIAFAKE', secret_access_key: 'x', endpoint: fake.url };
    const options = v.parse(Ec2Options, { ...login, region, regions: [region], allow_from });
    return { fake, driver: createEc2(options, { pace }), region, types: ['t3.nano', 't3.small'] };
  },
  async azure(pace) {
    const fake = await startAzure({ clock: pace.now, bootMs: 3_000 });
    const folder = mkdtempSync(path.join(tmpdir(), 'belt-faults-'));
    const ca_file = path.join(folder, 'ca.pem');
    writeFileSync(ca_file, fake.ca);
    const login = { subscription_id: FAKE_SUBSCRIPTION, tenant_id: FAKE_TENANT, client_id: 'c', ca_file };
    const endpoints = { client_secret: 'fake-secret', endpoint: fake.url, authority_host: fake.url };
    const driver = createAzure(v.parse(AzureOptions, { ...login, ...endpoints, allow_from }), {
      pace,
      operationPollMs: 20,
    });
    const close = async (): Promise<void> => {
      await fake.close();
      rmSync(folder, { recursive: true });
    };
    return { fake: { ...fake, close }, driver, region: 'westeurope', types: ['Standard_B1s', 'Standard_B2s'] };
  },
};

type Results = readonly (Created | Outcome)[];

async function create({ driver, region, types }: Fixture, pace: VirtualPace): Promise<Results> {
  const created: Created[] = [];
  const machines = ['node1', 'node2', 'node3'].map((name) => ({ name, region, zone: null }));
  const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9 t';
  const spec = {
    type: types[0],
    memoryMb: 1024,
    image: null,
    sshPublicKeys: [key],
    userData: null,
    tags: {},
    spot: false,
  };
  for await (const one of driver.create({ ...CLUSTER, id: 'b'.repeat(32), machines, ...spec }, signal))
    created.push(one);
  await pace.sleep(20_000, signal);
  return created;
}

const idsOf = (machines: readonly Machine[]): string[] => machines.map(({ id }) => id);
const COMMANDS: Readonly<
  Record<string, (fixture: Fixture, existing: readonly Machine[], pace: VirtualPace) => Promise<Results>>
> = {
  create: (fixture, _existing, pace) => create(fixture, pace),
  stop: ({ driver }, existing) => driver.power(idsOf(existing), 'stop', signal),
  resize: ({ driver, types }, existing) => driver.resize(idsOf(existing), types[1], signal),
  rm: ({ driver }, existing) => driver.destroy(idsOf(existing), signal),
};
const FAULTS: Readonly<Record<string, FaultKind>> = {
  'the response is lost': { kind: 'lost-reply' },
  'a proxy replaces the response of a successful call': { kind: 'garbage' },
  'the cloud is down': { kind: 'answer', status: 503, body: '<html>Busy</html>' },
  'a proxy throttles': { kind: 'answer', status: 429, headers: { 'retry-after': '3' }, body: '' },
};

/** Returns the reported failures and the resulting machines. */
async function outcomeAfter(cloud: string, command: string, fault: FaultKind | null): Promise<unknown> {
  const pace = virtualPace();
  const fixture = await (FIXTURES[cloud] as (typeof FIXTURES)[string])(pace);
  try {
    if (command !== 'create') await create(fixture, pace);
    const existing = command === 'create' ? [] : await fixture.driver.list(CLUSTER, signal);
    const seen = new Map<string, number>();
    const isDue = ({ name }: { readonly name: string }): boolean => {
      seen.set(name, (seen.get(name) ?? 0) + 1);
      return (seen.get(name) ?? 0) <= 2;
    };
    if (fault !== null) fixture.fake.faults.add({ ...fault, times: Infinity, on: isDue });
    const results = await (COMMANDS[command] as (typeof COMMANDS)[string])(fixture, existing, pace);
    fixture.fake.faults.clear();
    await pace.sleep(60_000, signal);
    const machines = await fixture.driver.list(CLUSTER, signal);
    const failures = results.flatMap((one) => ('error' in one ? [one.error.message] : []));
    return [failures, machines.map(({ name, status, size }) => `${name} ${status} ${size}`).sort()];
  } finally {
    pace.close();
    await fixture.fake.close();
  }
}

describe.each(Object.keys(FIXTURES))('%s', (cloud) => {
  test.each(Object.keys(COMMANDS))(
    '%s',
    async (command) => {
      const baseline = await outcomeAfter(cloud, command, null);
      expect(baseline).toEqual([[], expect.any(Array)]);
      for (const [name, fault] of Object.entries(FAULTS))
        expect([name, await outcomeAfter(cloud, command, fault)]).toEqual([name, baseline]);
    },
    600_000,
  );
});
