/**
 * Checks that the lab drops the same packets as EC2. Two regions with overlapping addresses use the firewall rules that
 * the driver derives from belt's plan. The machines are only network namespaces, so the test takes seconds.
 */
import * as v from 'valibot';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { createDriver } from '../../drivers/ec2/driver.ts';
import { createFirewalls } from '../../drivers/ec2/firewalls.ts';
import { Ec2Options } from '../../drivers/ec2/options.ts';
import { placeOf } from '../../src/planning/network/place.ts';
import { planNetwork } from '../../src/planning/network/plan.ts';
import { DEFAULT_RULES } from '../../src/planning/network/rules.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { BARE } from '../lab/bare.ts';
import { Ec2Cloud } from '../lab/ec2.ts';
import { deviations, type Expectation } from '../lab/flows.ts';
import { Lab } from '../lab/lab.ts';
import { HOST, namespacePath, type Namespace } from '../lab/namespaces.ts';
import { OPERATOR, PublicAddresses } from '../lab/model.ts';
import { clusterTag, make, order, skipReason, until } from './stage.ts';

const KEY = `ssh-ed25519 ${Buffer.from('\0\0\0\x0bssh-ed25519\0\0\0 12345678901234567890123456789012').toString('base64')} t`;
const HOME_REGION = 'eu-west-1';
const OTHER_REGION = 'us-east-1';
const MANAGERS = ['m0', 'm1'];

describe.skipIf(skipReason !== null)('packets in two regions of EC2', () => {
  const tag = clusterTag('packets');
  const addresses = new PublicAddresses();
  let lab: Lab;
  let cloud: Ec2Cloud;
  let machines: Machine[];

  beforeAll(async () => {
    lab = await Lab.open(BARE);
    cloud = await Ec2Cloud.start(addresses, [HOME_REGION, OTHER_REGION]);
    lab.add(cloud);
    const options = v.parse(Ec2Options, {
      endpoint: cloud.fake.url,
      access_key_id: 'AKIAFAKE',
      secret_access_key: 'x',
      regions: [HOME_REGION, OTHER_REGION],
      allow_from: [OPERATOR],
    });
    const wanted: [string, string][] = [
      ['m0', HOME_REGION],
      ['w0', HOME_REGION],
      ['w1', HOME_REGION],
      ['m1', OTHER_REGION],
      ['w2', OTHER_REGION],
    ];
    const driver = createDriver(options);
    await make(driver, order(tag, wanted, KEY, 't3.micro'));
    machines = await until('public addresses', 10_000, async () => {
      const found = await driver.list(tag, AbortSignal.timeout(10_000));
      return found.length === wanted.length && found.every(({ publicIpv4 }) => publicIpv4 !== null) && found;
    });
    const places = machines.map((one) => placeOf(one, MANAGERS.includes(one.name) ? 'manager' : 'worker', true));
    const rules = { ...DEFAULT_RULES, allowFrom: [OPERATOR] };
    const plan = planNetwork({ places, kind: 'private', rules, peerings: [], limits: {} });
    const planned = plan.networks.map(({ region, network, rules: networkRules }) => {
      const members = machines.filter((one) => one.region === region);
      const managers = members.filter(({ name }) => MANAGERS.includes(name));
      return { region, network, rules: networkRules, managers, labelled: [], machines: members };
    });
    await createFirewalls(options).apply(tag, planned, [], AbortSignal.timeout(30_000));
    await lab.settled();
  });
  afterAll(async () => {
    await lab.close();
    await cloud.fake.close();
  });

  const instance = ({ id }: Machine): string => id.split('/').at(-1) ?? '';
  const machineOf = (name: string): Machine => machines.find((one) => one.name === name) as Machine;
  const namespaceOf = (sender: string): Namespace => {
    if (sender === 'operator') return HOST;
    return sender === 'outsider' ? namespacePath('internet') : lab.namespaceOf(instance(machineOf(sender)));
  };
  const flow = (from: string, to: string, by: 'public' | 'private', port: string, passes: boolean): Expectation => {
    const { publicIpv4, privateIpv4 } = machineOf(to);
    const [number, protocol = 'tcp'] = port.split('/');
    const address = (by === 'public' ? publicIpv4 : privateIpv4) ?? '';
    return { from, to, address, port: Number(number), protocol: protocol as 'tcp', passes };
  };
  const flows = (
    senders: readonly string[],
    receivers: readonly string[],
    by: 'public' | 'private',
    ports: string,
    passes: boolean,
  ): Expectation[] =>
    senders.flatMap((from) =>
      receivers
        .filter((to) => to !== from)
        .flatMap((to) => ports.split(' ').map((port) => flow(from, to, by, port, passes))),
    );

  /** Derived from EC2's documentation, not from belt's plan. */
  const expected = (): Expectation[] => {
    const local = ['m0', 'w0', 'w1'];
    const all = [...local, 'm1', 'w2'];
    return [
      ...flows(['operator'], all, 'public', '22 2376 2378', true),
      ...flows(['operator'], all, 'public', '2375 2377 7946 7946/udp 4789/udp', false),
      ...flows(['outsider'], all, 'public', '22 2375 2376 2377 2378 7946 7946/udp 4789/udp', false),
      ...flows(local, local, 'private', '2377 7946 7946/udp 4789/udp', true),
      ...flows(local, ['m0'], 'private', '2378', true),
      ...flows(local, ['w0', 'w1'], 'private', '2378 2376 22', false),
      // A packet to a neighbor's public address leaves through the gateway and returns as external traffic.
      ...flows(local, local, 'public', '2377 7946 4789/udp', false),
      ...flows(['w2', 'm1'], ['m0'], 'public', '2378', true),
      ...flows(['w2', 'm1'], local, 'public', '2377 7946 4789/udp', false),
      // An address that exists only in the other region is unreachable.
      ...flows(['w2', 'm1'], ['w1'], 'private', '2377 7946', false),
    ];
  };

  test('required flows pass, and forbidden flows are silently dropped', async () => {
    const startedAt = performance.now();
    expect(expected().length).toBeGreaterThan(120);
    expect(await deviations(expected(), namespaceOf)).toEqual([]);
    console.log(`${expected().length} flows in ${Math.round(performance.now() - startedAt)} ms`);
  });

  test('detects a manually opened security group', async () => {
    const [group] = [...cloud.fake.region(HOME_REGION).groups.values()].filter(
      ({ name }) => !name.endsWith('managers'),
    );
    group?.rules.push({ protocol: '-1', from: undefined, to: undefined, source: '0.0.0.0/0' });
    await lab.settled();
    const found = await deviations(expected(), namespaceOf);
    expect(found.filter((one) => one.startsWith('outsider → ')).length).toBe(24);
    group?.rules.pop();
  });

  test('detects that a replaced public address is no longer translated', async () => {
    const [one] = [...cloud.fake.region(HOME_REGION).instances.values()];
    const before = one?.publicIp ?? '';
    if (one !== undefined) one.publicIp = addresses.take();
    await lab.settled();
    const found = await deviations(expected(), namespaceOf);
    expect(found.length).toBeGreaterThan(0);
    expect(found.every((text) => text.includes(before))).toBe(true);
  });

  test('a partitioned region keeps internal and operator traffic, and recovers', async () => {
    const across = flows(['w2'], ['m0'], 'public', '2378', true);
    const [network] = cloud.networks();
    await lab.partition(network?.name ?? '');
    expect(await deviations(across, namespaceOf)).toHaveLength(1);
    expect(await deviations(flows(['w0'], ['w1'], 'private', '7946', true), namespaceOf)).toEqual([]);
    expect(await deviations(flows(['operator'], ['w0'], 'public', '22', true), namespaceOf)).toEqual([]);
    await lab.partition();
    expect(await deviations(flows(['w2'], ['w0'], 'public', '2378', false), namespaceOf)).toEqual([]);
  });
});
