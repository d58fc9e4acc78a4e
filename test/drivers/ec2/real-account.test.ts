/** What a real EC2 account does beyond the happy path: roles, credits, failed starts, and rules of others. */
import { expect, onTestFinished, test } from 'vitest';

import { createDriver } from '../../../drivers/ec2/driver.ts';
import { compareRules, ruleTexts } from '../../../drivers/ec2/rules.ts';
import { controllerPolicy } from '../../../src/operations/controller/controller-policy.ts';
import { fakeEc2Options } from '../../fakes/ec2/driver-options.ts';
import { startEc2 } from '../../fakes/ec2/service.ts';
import { CLUSTER, never, order } from '../order.ts';
import { virtualPace } from '../virtual-pace.ts';
import { MANAGER_TAGS } from '../../../src/machines/manager-identity.ts';

const REGION = 'eu-west-1';

async function account(options = {}, cloud = {}) {
  const pace = virtualPace();
  const fake = await startEc2({ clock: pace.now, bootMs: 20_000, addressLagMs: 10_000, ...cloud });
  onTestFinished(() => (pace.close(), fake.close()));
  const driver = createDriver(fakeEc2Options(fake.url, options), { pace });
  const running = async () => {
    const { ids } = await order(driver, REGION, 't3.micro');
    await pace.sleep(40_000, never);
    return ids;
  };
  return { fake, driver, running, instances: () => [...fake.region(REGION).instances.values()] };
}

test.each(['belt-node', 'arn:aws:iam::123456789012:instance-profile/belt-node'])(
  'new instances get the instance profile %s, also under the controller’s policy',
  async (profile) => {
    const { fake, driver, instances } = await account({ instance_profile: profile, metadata_hop_limit: 2 });
    fake.settings.policy = JSON.parse(controllerPolicy('ec2'));
    expect((await order(driver, REGION, 't3.micro')).errors).toEqual([]);
    expect(instances()).toMatchObject([{ profile, hopLimit: '2', httpTokens: 'required' }]);
  },
);

test('only an order of managers gets their profile', async () => {
  const { driver, instances } = await account({
    instance_profile: 'belt-node',
    manager_instance_profile: 'belt-manager',
  });
  for (const tags of [MANAGER_TAGS, {}]) await order(driver, REGION, 't3.micro', 1, { tags });
  expect(instances().map(({ profile }) => profile)).toEqual(['belt-manager', 'belt-node']);
});

test.each([
  [undefined, 'admin', '/dev/xvda'],
  ['ubuntu-24.04', 'ubuntu', '/dev/sda1'],
])('the image %s gets the user %s and an encrypted root disk', async (image, sshUser, rootDevice) => {
  const { driver, running, instances } = await account(image && { image });
  await running();
  expect(await driver.list(CLUSTER, never)).toMatchObject([{ sshUser }]);
  expect(instances()).toMatchObject([{ encrypted: [rootDevice] }]);
});

test('cpu_credits reaches burstable types only', async () => {
  const { driver, instances } = await account({ cpu_credits: 'standard' });
  for (const type of ['t3.nano', 'm6i.4xlarge']) await order(driver, REGION, type);
  expect(instances().map(({ credits }) => credits)).toEqual(['standard', undefined]);
});

test('the controller’s policy can launch the account’s first spot instance', async () => {
  const { fake, driver } = await account({}, { hasSpotRole: false });
  const policy = JSON.parse(controllerPolicy('ec2'));
  fake.settings.policy = { Statement: policy.Statement.filter(({ Action }) => !`${Action}`.startsWith('iam:')) };
  expect((await order(driver, REGION, 't3.micro', 1, { spot: true })).errors).toMatchObject([
    { next: 'aws iam create-service-linked-role --aws-service-name spot.amazonaws.com' },
  ]);
  fake.settings.policy = policy;
  expect((await order(driver, REGION, 't3.micro', 1, { spot: true })).errors).toEqual([]);
});

test('the controller’s policy covers a machine’s whole life, and no machine of others', async () => {
  const { fake, driver, running, instances } = await account();
  fake.settings.policy = JSON.parse(controllerPolicy('ec2'));
  const ids = await running();
  expect(await driver.resize(ids, 't3.small', never)).toMatchObject([{ ok: true }]);
  expect(await driver.power(ids, 'reboot', never)).toMatchObject([{ ok: true }]);
  expect(await driver.destroy(ids, never)).toEqual([{ name: ids[0], ok: true, value: undefined }]);
  expect([instances()[0].target, fake.region(REGION).groups.size]).toEqual(['terminated', 0]);
  instances()[0].tags.clear();
  const reply = await fetch(fake.url, {
    method: 'POST',
    headers: { authorization: `Credential=AKIAFAKE/20260101/${REGION}/ec2/` },
    body: `Action=TerminateInstances&InstanceId.1=${instances()[0].id}`,
  });
  expect(await reply.text()).toContain('UnauthorizedOperation');
});

test.each([
  ['kill', true],
  ['stop', false],
])('%s skips the shutdown of the operating system: %s', async (action, wasCut) => {
  const { driver, running, instances } = await account();
  await driver.power(await running(), action, never);
  expect(instances()).toMatchObject([{ target: 'stopped', wasCut }]);
});

test('start ends when the new public address is listed, and leaves the creation time alone', async () => {
  const { driver, running, instances } = await account();
  const ids = await running();
  const [{ createdAt }] = await driver.list(CLUSTER, never);
  await driver.power(ids, 'stop', never);
  await driver.power(ids, 'start', never);
  expect(await driver.list(CLUSTER, never)).toMatchObject([{ createdAt, publicIpv4: instances()[0].publicIp }]);
});

test('a start that EC2 accepts and then abandons fails with EC2’s reason', async () => {
  const { fake, driver, running } = await account();
  const ids = await running();
  fake.options.failsStarts = true;
  expect(await driver.resize(ids, 't3.small', never)).toMatchObject([
    { ok: false, error: { code: 'driver_capacity', message: expect.stringContaining('Insufficient capacity') } },
  ]);
  fake.options.failsStarts = false;
  expect(await driver.power(ids, 'start', never)).toMatchObject([{ ok: true }]);
});

test('resize waits for an instance that is still booting', async () => {
  const { driver } = await account();
  const { ids } = await order(driver, REGION, 't3.micro');
  expect(await driver.resize(ids, 't3.small', never)).toMatchObject([{ ok: true }]);
  expect(await driver.list(CLUSTER, never)).toMatchObject([{ size: 't3.small', status: 'active' }]);
});

test('in a group that predates descriptions, belt’s rules are recognized and a user’s are kept', () => {
  const tcp = (port, sources) => ({ IpProtocol: 'tcp', FromPort: port, ToPort: port, ...sources });
  const from = (...blocks) => ({ IpRanges: blocks.map((CidrIp) => ({ CidrIp })) });
  const IpPermissions = [
    tcp(22, from('198.51.100.1/32', '192.0.2.9/32')),
    tcp(2378, from('198.51.100.1/32')),
    tcp(2377, { UserIdGroupPairs: [{ GroupId: 'sg-1' }] }),
  ];
  const { surplus, foreign } = compareRules({ IpPermissions }, [], 'sg-1');
  expect(ruleTexts(surplus)).toEqual(['tcp 22 198.51.100.1/32', 'tcp 2378 198.51.100.1/32', 'tcp 2377 sg-1']);
  expect(foreign).toEqual(['tcp 22 192.0.2.9/32']);
});
