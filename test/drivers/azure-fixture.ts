/** The Azure driver on its fake, in scaled time. The fake is closed when the test ends. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import * as v from 'valibot';
import { onTestFinished } from 'vitest';

import { createQuotaReader } from '../../drivers/azure/quota.ts';
import { createDriver } from '../../drivers/azure/driver.ts';
import { createFirewalls } from '../../drivers/azure/firewalls.ts';
import { AzureOptions } from '../../drivers/azure/options.ts';
import { createSnapshots } from '../../drivers/azure/snapshots.ts';
import type { CreateOrder } from '../../src/provision/driver.ts';
import { azureBlock, startAzure } from '../fakes/azure/service.ts';
import { scaledPace } from './scaled-pace.ts';

export const { signal } = new AbortController();
export const CLUSTER = { cluster: 'c', clusterId: '0123456789abcdef0123456789abcdef' };
export const GROUP = 'belt-0123456789ab';
export const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIKlPcpBnzv3sGwrkISTvVVkZvjlPZ3gMUmfe1AzkpYP9 t';

export async function azureFixture(subscription: Parameters<typeof startAzure>[0] = {}) {
  const pace = scaledPace(40);
  const fake = await startAzure({ clock: pace.now, bootMs: 8_000, ...subscription });
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-azure-'));
  onTestFinished(() => (rmSync(folder, { recursive: true }), fake.close()));
  writeFileSync(path.join(folder, 'ca.pem'), fake.ca);
  const options = (more = {}) =>
    v.parse(AzureOptions, { ...azureBlock(fake, path.join(folder, 'ca.pem')), allow_from: ['203.0.113.7'], ...more });
  const ports = { pace, operationPollMs: 5 };
  const driver = (more = {}) => createDriver(options(more), ports);
  async function create(names: readonly string[], asked: Partial<CreateOrder> = {}, more = {}) {
    const machines = names.map((name) => ({ name, region: 'swedencentral', zone: null }));
    const plain = { type: 'Standard_B1s', memoryMb: null, image: null, userData: null, tags: {}, spot: false };
    const order = { ...CLUSTER, ...plain, id: 'b'.repeat(32), machines, sshPublicKeys: [KEY], ...asked };
    const results = await Array.fromAsync(driver(more).create(order, signal));
    return {
      made: results.filter((one) => 'id' in one),
      errors: results.flatMap((one) => ('failed' in one ? [one.error] : [])),
    };
  }
  return {
    fake,
    pace,
    options,
    ports,
    driver,
    create,
    firewalls: (more = {}) => createFirewalls(options(more), ports),
    snapshots: () => createSnapshots(options(), ports),
    allowances: () => createQuotaReader(options(), ports),
    all: (type: string) => fake.subscription.list(null, `Microsoft.${type}`),
  };
}
