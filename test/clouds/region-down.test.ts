/** Commands in the healthy regions of a cloud, while the API of its first configured region is down. */
import { expect, test } from 'vitest';

import { commandLine } from './command-line.ts';
import { EVERY_CLOUD } from './every-cloud.ts';

const OUTAGES = { refuses: { kind: 'answer', status: 503 }, hangs: { kind: 'hang' } };
const CASES = ['ec2', 'azure', 'openstack'].flatMap((cloud) => Object.keys(OUTAGES).map((outage) => [cloud, outage]));

/** EC2's fake has one address, so only a request's signature names the region. */
const concerns = (region) => (call) => `${call.path} ${call.headers.authorization}`.includes(region);

async function clusterOn(name, onTestFinished, env = {}) {
  const cloud = await EVERY_CLOUD[name](100);
  const block = cloud.block.length === 0 ? '' : `${name}: { ${cloud.block} }`;
  const config = `driver: ${name}\nregion: ${cloud.region},${cloud.otherRegion}\nallow_from: [203.0.113.7]\n${block}`;
  const line = commandLine(config, { ...cloud.env, ...env });
  onTestFinished(async () => {
    line.remove();
    await cloud.close();
  });

  const belt = async (command, exit = 0) => {
    const ran = await line.belt(...command.split(' '));
    expect(ran.exit, `belt ${command}\n${ran.stderr}`).toBe(exit);
    return ran;
  };
  await belt('create 1gb node[1:2]');
  return { cloud, belt };
}

test.concurrent.for(CASES)(
  '%s creates machines and updates firewalls while a region %s',
  { timeout: 600_000 },
  async ([name, outage], { onTestFinished }) => {
    const { cloud, belt } = await clusterOn(name, onTestFinished);
    cloud.fake.faults.add({ ...OUTAGES[outage], on: concerns(cloud.region), times: Number.POSITIVE_INFINITY });

    await belt(`create 1gb node3 --region ${cloud.otherRegion}`);
    expect(cloud.machines()).toBe(3);
    await belt('cluster update open=8080');
    expect((await belt('network apply', 1)).stderr).toContain(`firewall on ${name} in ${cloud.region}`);

    cloud.fake.faults.clear();
    const { rules } = JSON.parse((await belt('network apply --json')).stdout);
    expect(rules.filter(({ added }) => added.length > 0).map(({ region }) => region)).toEqual([cloud.region]);
  },
);

test('asks a hanging unused region once, and leaves the configured region to the configured cloud', async ({
  onTestFinished,
}) => {
  const other = await EVERY_CLOUD.digitalocean();
  onTestFinished(() => other.close());
  const { cloud, belt } = await clusterOn('ec2', onTestFinished, other.env);
  await belt('create --driver digitalocean 1gb node3 --region sgp1');

  let requests = 0;
  const on = (call) => concerns('ap-southeast-1')(call) && ++requests > 0;
  cloud.fake.faults.add({ kind: 'hang', on, times: Number.POSITIVE_INFINITY });
  await belt('create 1gb node4');
  expect([requests, cloud.machines(), other.machines()]).toEqual([1, 3, 1]);
});
