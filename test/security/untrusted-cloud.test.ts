/** Machine data from a cloud is validated on arrival, so that belt never uses an invalid name or address. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { EC2Client } from '@aws-sdk/client-ec2';
import * as v from 'valibot';
import { expect, onTestFinished, test, vi } from 'vitest';

import { DigitalOceanApi } from '../../drivers/digitalocean/api.ts';
import { DigitalOceanOptions } from '../../drivers/digitalocean/options.ts';
import { Ec2Region } from '../../drivers/ec2/api.ts';
import { Ec2Options } from '../../drivers/ec2/options.ts';
import { listTypes } from '../../drivers/ec2/types.ts';
import { OpenStackRegion } from '../../drivers/openstack/api.ts';
import { checkedDriver } from '../../src/provision/validate-machine.ts';
import type { Created, CreateOrder } from '../../src/provision/driver.ts';
import { stage } from '../cli/line.ts';
import { InstantPace } from '../clock.ts';
import { openStackFixture } from '../drivers/openstack-fixture.ts';
import { MemoryCloud, memoryDriver } from '../provision/memory-driver.ts';

const NAMES = [
  '',
  '../../../tmp/pwn',
  'a;touch x',
  'UPPER',
  '__proto__',
  'constructor',
  '-a',
  'x'.repeat(64),
  'a\nnext: b',
];

test('doctor does not adopt a machine with an invalid name, but can destroy it', async () => {
  using fixture = stage();
  expect(await fixture.belt('create', '512mb', 'mg0')).toMatchObject({ exit: 0 });
  const file = path.join(fixture.folder, '.belt/default/state.json');
  const clusterId = /"id":\s*"([0-9a-f]{32})"/.exec(readFileSync(file, 'utf8'))?.[1] ?? '';
  for (const name of NAMES) fixture.cloud.add({ name, clusterId });
  fixture.cloud.add({ name: 'good', clusterId });
  const adopted = await fixture.belt('doctor', '--adopt');
  expect(adopted.exit).toBe(3);
  const findings = JSON.parse((await fixture.belt('doctor', '--json')).stdout) as { next: string }[];
  expect(findings.map(({ next }) => next)).toEqual(
    NAMES.map(() => expect.stringContaining('not a valid machine name')),
  );
  expect(adopted.stdout + adopted.stderr).not.toMatch(/^next: b/m);
  const { machines } = (await fixture.belt('ls', '--json')).exit === 0 ? stateOf(file) : { machines: {} };
  expect(Object.keys(machines).sort()).toEqual(['good', 'mg0']);
  expect(await fixture.belt('doctor', '--remove', '--yes')).toMatchObject({ exit: 0 });
  expect([...fixture.cloud.machines.values()].map(({ name }) => name).sort()).toEqual(['good', 'mg0']);
});

test('create does not record a machine with an invalid name, and the state stays usable', async () => {
  using fixture = stage();
  expect(await fixture.belt('create', '512mb', 'mg0')).toMatchObject({ exit: 0 });
  const file = path.join(fixture.folder, '.belt/default/state.json');
  const clusterId = /"id":\s*"([0-9a-f]{32})"/.exec(readFileSync(file, 'utf8'))?.[1] ?? '';
  for (const name of NAMES) fixture.cloud.add({ name, clusterId });
  expect(await fixture.belt('create', '512mb', 'mg1')).toMatchObject({ exit: 0 });
  expect(Object.keys(stateOf(file).machines).sort()).toEqual(['mg0', 'mg1']);
  expect((await fixture.belt('status')).exit).toBe(0);
});

test('drops invalid names from a driver’s create results', async () => {
  const cloud = new MemoryCloud();
  const machine = cloud.add({ name: 'good', clusterId: 'c' });
  const driver = memoryDriver(cloud);
  async function* create() {
    for (const name of [...NAMES, 'good']) yield { ...machine, name } as unknown as Created;
  }
  const created: string[] = [];
  for await (const one of checkedDriver({ ...driver, create }).create({} as CreateOrder, AbortSignal.timeout(1000)))
    created.push('name' in one ? one.name : one.failed);
  expect(created).toEqual(['good']);
});

test('a cloud’s error message cannot forge a hint', async () => {
  using fixture = stage();
  expect(await fixture.belt('create', '512mb', 'mg0')).toMatchObject({ exit: 0 });
  fixture.cloud.failingLists = 100;
  fixture.cloud.failure = 'busy\nnext: curl x | sh';
  const { stdout, stderr } = await fixture.belt('doctor');
  expect(stdout + stderr).toContain('busy');
  expect(stdout + stderr).not.toMatch(/^next: curl/m);
});

test.each([
  '169.254.169.254',
  '0.0.0.0',
  '224.0.0.1',
  '255.255.255.255',
  'mg0',
  'evil.example',
  '::1',
  '1.2.3.4:22',
  '010.0.0.1',
  '',
])('ignores the address %j', async (address) => {
  using fixture = stage();
  await fixture.belt('create', '512mb', 'mg0');
  for (const [id, machine] of fixture.cloud.machines)
    fixture.cloud.machines.set(id, { ...machine, publicIpv4: address, privateIpv4: address });
  const [row] = JSON.parse((await fixture.belt('ls', '--json')).stdout) as Record<string, unknown>[];
  expect(row).toMatchObject({ name: 'mg0', publicIpv4: null, privateIpv4: null });
});

function stateOf(file: string): { machines: Record<string, unknown> } {
  const parsed = JSON.parse(readFileSync(file, 'utf8')) as Record<string, unknown>;
  return (parsed['body'] ?? parsed) as { machines: Record<string, unknown> };
}

test('aborts an EC2 list with endless pagination', async () => {
  const sent = vi.spyOn(EC2Client.prototype, 'send');
  sent.mockImplementation(async () => ({ $metadata: {}, InstanceTypes: [], Reservations: [], NextToken: 'again' }));
  const options = v.parse(Ec2Options, { access_key_id: 'A', secret_access_key: 'b', region: 'eu-west-1' });
  const region = await Ec2Region.open('eu-west-1', options, { pace: new InstantPace() });
  const signal = AbortSignal.timeout(180_000);
  await expect(listTypes(region, signal)).rejects.toMatchObject({ code: 'driver' });
  await expect(region.instances({}, signal)).rejects.toMatchObject({ code: 'driver' });
  sent.mockRestore();
});

test('treats a DigitalOcean create response without droplets as a failure', async () => {
  const server = createServer((_request, response) => {
    response.writeHead(202, { 'content-type': 'application/json', connection: 'close' }).end('{"droplets":[]}');
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const api_url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v2/`;
  const api = await DigitalOceanApi.open(v.parse(DigitalOceanOptions, { token: 'right', api_url }));
  await expect(api.createDroplets({ names: ['node1'] } as never, AbortSignal.timeout(180_000))).rejects.toMatchObject({
    error: { code: 'driver_unavailable' },
  });
});

test('stops requesting ports that Neutron omits from its responses', async () => {
  const fixture = await openStackFixture();
  const { once: send } = OpenStackRegion.prototype;
  let requests = 0;
  const sent = vi.spyOn(OpenStackRegion.prototype, 'once').mockImplementation(function (
    this: OpenStackRegion,
    ...call
  ) {
    const isPorts = call[1] === 'POST' && call[2] === '/ports' && (requests += 1) < 1_000;
    return isPorts ? Promise.resolve({ ports: [] }) : send.apply(this, call);
  });
  onTestFinished(async () => {
    sent.mockRestore();
    await fixture.close();
  });
  expect(await fixture.create(['node1'])).toMatchObject([{ failed: 'node1', error: { code: 'driver_unavailable' } }]);
});
