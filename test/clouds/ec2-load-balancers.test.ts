/** Network Load Balancers on moto. Its targets are healthy at once, so nlb-state.test.ts covers the other states. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { Ec2Region } from '../../drivers/ec2/api.ts';
import { createDriver } from '../../drivers/ec2/driver.ts';
import * as elb from '../../drivers/ec2/elb-sdk.ts';
import { createLoadBalancers } from '../../drivers/ec2/load-balancers.ts';
import { groupsOf } from '../../drivers/ec2/network.ts';
import { createParts } from '../../drivers/ec2/parts.ts';
import { ruleTexts } from '../../drivers/ec2/rules.ts';
import { CLUSTER, never, order } from '../drivers/order.ts';
import { scaledPace } from '../drivers/scaled-pace.ts';
import { fakeEc2Options } from '../fakes/ec2/driver-options.ts';
import { motoFound, startMoto } from '../fakes/moto.ts';

const region = 'eu-west-1';
const SETTINGS = { ports: [80, 443], health: { port: 80, path: '/ping' }, proxyProtocol: true };
const WEB = { name: 'web', region, settings: SETTINGS };

describe.skipIf(!motoFound)('load balancers on moto', () => {
  const pace = scaledPace(20);
  let [moto, options, driver, cloud, api, client] = [];
  let [first, second, address] = [];
  const instanceIn = async (zone) => {
    const { ids } = await order(driver, region, 't3.nano', 1, { machines: [{ name: zone, region, zone }] });
    return (await driver.list(CLUSTER, never)).find(({ id }) => id === ids[0]);
  };
  const balancer = async () => (await cloud.list(CLUSTER, never))[0];
  const rules = async () => {
    const groups = await groupsOf(api, CLUSTER.clusterId, never);
    const own = groups.find(({ GroupName }) => GroupName.endsWith('-lb-web'));
    const all = groups.flatMap(({ IpPermissions }) => ruleTexts(IpPermissions));
    const admitted = all.filter((text) => text.endsWith(own.GroupId)).map((text) => text.split(' ')[1]);
    return { public: ruleTexts(own.IpPermissions).sort(), admitted: admitted.sort() };
  };

  beforeAll(async () => {
    moto = await startMoto();
    options = fakeEc2Options(moto.url, { whole_batches: true, image: moto.image, regions: [region] });
    [driver, cloud] = [createDriver(options, { pace }), createLoadBalancers(options, { pace })];
    api = await Ec2Region.open(region, options, { pace });
    const credentials = { accessKeyId: 'AKIAFAKE', secretAccessKey: 'x' };
    client = new elb.ElasticLoadBalancingV2Client({ region, endpoint: moto.url, credentials });
  });
  afterAll(() => moto.close());

  test('a balancer is created with its rules, and grows into the zone of a new member', async () => {
    [first, second] = [await instanceIn('eu-west-1a'), await instanceIn('eu-west-1b')];
    await cloud.put(CLUSTER, WEB, [first], never);
    await cloud.addMembers(CLUSTER, WEB, [first, second], never);
    ({ address } = await balancer());
    const members = new Map([first, second].map(({ id }) => [id, 'healthy']));
    expect(await balancer()).toEqual({ ...WEB, address: expect.stringContaining('amazonaws.com'), members });
    expect(await rules()).toEqual({ public: ['tcp 443 0.0.0.0/0', 'tcp 80 0.0.0.0/0'], admitted: ['443', '80'] });
    const [created] = (await client.send(new elb.DescribeLoadBalancersCommand({}))).LoadBalancers;
    expect(created.AvailabilityZones.map(({ ZoneName }) => ZoneName).sort()).toEqual(['eu-west-1a', 'eu-west-1b']);
    expect((await createParts(options, { pace }).find(CLUSTER, never)).parts).toEqual([]);
  });

  test('a change of ports keeps the address and the members', async () => {
    const settings = { ports: [443, 8443], health: { port: 8080, path: '/up' }, proxyProtocol: false };
    await cloud.put(CLUSTER, { ...WEB, settings }, [], never);
    await cloud.removeMembers(CLUSTER, WEB, [first.id], never);
    expect(await balancer()).toEqual({ ...WEB, settings, address, members: new Map([[second.id, 'healthy']]) });
    expect((await rules()).admitted).toEqual(['443', '8080', '8443']);
  });

  test('the balancer outlives all instances, and is admitted to their replacements', async () => {
    await cloud.removeMembers(CLUSTER, WEB, [second.id], never);
    expect(await driver.destroy([first.id, second.id], never)).toMatchObject([{ ok: true }, { ok: true }]);
    first = await instanceIn('eu-west-1a');
    expect(await balancer()).toMatchObject({ address, settings: null });
    await cloud.put(CLUSTER, WEB, [first], never);
    expect(await balancer()).toMatchObject({ address, settings: SETTINGS });
  });

  test('a removal that was interrupted is still listed, and a rerun leaves nothing', async () => {
    const [{ LoadBalancerArn }] = (await client.send(new elb.DescribeLoadBalancersCommand({}))).LoadBalancers;
    await client.send(new elb.DeleteLoadBalancerCommand({ LoadBalancerArn }));
    expect(await balancer()).toMatchObject({ name: 'web', address: null, settings: null });
    await cloud.remove(CLUSTER, WEB, never);
    expect((await client.send(new elb.DescribeTargetGroupsCommand({}))).TargetGroups).toEqual([]);
    await cloud.put(CLUSTER, WEB, [first], never);
    await cloud.remove(CLUSTER, WEB, never);
    await driver.destroy([first.id], never);
    expect((await client.send(new elb.DescribeLoadBalancersCommand({}))).LoadBalancers).toEqual([]);
    expect(await groupsOf(api, CLUSTER.clusterId, never)).toEqual([]);
  });
});
