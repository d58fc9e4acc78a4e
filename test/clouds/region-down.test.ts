/** Commands in the healthy regions of a cloud, while the API of another region fails. */
import { expect, test } from 'vitest';

import { FAILURES, failRegion } from '../fakes/region-outage.ts';
import { atNight } from '../nightly.ts';
import { commandLine } from './command-line.ts';
import { EVERY_CLOUD } from './every-cloud.ts';

/** The clouds with an API in each region. */
const REGIONAL = ['ec2', ...atNight('azure', 'openstack')];
const LIMIT = { timeout: 600_000 };
const FOREVER = Number.POSITIVE_INFINITY;

/** node1 is in the cloud's first region, and node2 in the other. */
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
  const statuses = async () => JSON.parse((await belt('ls --json')).stdout).map(({ status }) => status);
  await belt('create 1gb node[1:2]');
  return { cloud, belt, statuses };
}

test.concurrent.for(REGIONAL)('%s works in one region, however another fails', LIMIT, async (name, context) => {
  const { cloud, belt, statuses } = await clusterOn(name, context.onTestFinished);

  for (const [at, failure] of FAILURES.entries()) {
    const end = failRegion(name, cloud.fake, cloud.region, failure);
    await belt(`create 1gb extra${at} --region ${cloud.otherRegion}`);
    expect(cloud.machines(), failure).toBe(3 + at);
    end();
  }

  const end = failRegion(name, cloud.fake, cloud.region, 'rejects the credentials');
  await belt('stop extra0');
  await belt('rm extra[1:4] --yes --allow-data-loss');
  expect(await statuses()).toEqual(['off', 'unknown', 'active']);
  await belt('rm node1 --yes --allow-data-loss', 1);
  await belt('cluster rm default --yes', 5);
  expect((await belt('cluster update open=8080', 3)).stderr).toContain('next: belt network apply');
  expect((await belt('network apply', 1)).stderr).toContain(`firewall on ${name} in ${cloud.region}`);

  end();
  const { rules } = JSON.parse((await belt('network apply --json')).stdout);
  expect(rules.filter(({ added }) => added.length > 0).map(({ region }) => region)).toEqual([cloud.region]);
  expect(await statuses()).toEqual(['off', 'active', 'active']);
});

test.concurrent.for(REGIONAL)('%s tells an outage from failures of the account', LIMIT, async (name, context) => {
  const { cloud, belt, statuses } = await clusterOn(name, context.onTestFinished);
  const isRegional = (call) => !/token/i.test(`${call.name} ${call.path}`);

  cloud.fake.faults.add({ kind: 'answer', status: 429, on: isRegional, times: 6 });
  expect(await statuses(), 'throttling that ends').toEqual(['active', 'active']);

  const isList = ({ name: action, path }) => action === 'DescribeInstances' || /\/(usages|servers\/detail)$/.test(path);
  cloud.fake.faults.add({ kind: 'slow', delayMs: 12_000, on: isList });
  const { stderr } = await belt(`create 1gb node3 --region ${cloud.region}`);
  expect(stderr, 'one slow reply').not.toContain('unreachable');

  cloud.fake.faults.add({ kind: 'answer', status: 401, on: isRegional, times: FOREVER });
  expect((await belt('create 1gb node4', 2)).stderr, 'credentials that every region rejects').toContain('401');
});

test.concurrent("azure ignores the outage of a region with other people's machines", LIMIT, async (context) => {
  const { cloud, belt } = await clusterOn('azure', context.onTestFinished);
  await belt('cluster new other');
  await belt('create --cluster other 1gb far1 --region northeurope');

  for (const failure of ['has a bad gateway', 'hangs']) {
    const end = failRegion('azure', cloud.fake, 'northeurope', failure);
    expect(JSON.parse((await belt('ls --cluster default --json')).stdout), failure).toMatchObject([
      { status: 'active' },
      { status: 'active' },
    ]);
    end();
  }
});

test.concurrent('ec2 waits for an unused region once, and removes the cluster without it', LIMIT, async (context) => {
  const other = await EVERY_CLOUD.digitalocean();
  context.onTestFinished(() => other.close());
  const { cloud, belt } = await clusterOn('ec2', context.onTestFinished, other.env);
  await belt('create --driver digitalocean 1gb node3 --region sgp1');

  // If the list of regions is slow, belt also asks ap-southeast-1 for it. It never asks eu-central-1.
  const requests = [];
  const isIn = (region, call) => call.headers.authorization.includes(`/${region}/`);
  const on = (call) => isIn('ap-southeast-1', call) || (isIn('eu-central-1', call) && requests.push(call.name) > 0);
  cloud.fake.faults.add({ kind: 'hang', on, times: FOREVER });
  cloud.fake.faults.add({ kind: 'slow', delayMs: 3_500, on: ({ name }) => name === 'DescribeRegions' });
  await belt('create 1gb node4');
  expect(requests, 'the list, and the request that tells slow from silent').toEqual([
    'DescribeInstances',
    'DescribeRegions',
  ]);
  expect([cloud.machines(), other.machines()], 'the configured region is that of the configured cloud').toEqual([3, 1]);

  await belt('cluster rm default --yes');
  expect([cloud.machines(), other.machines()]).toEqual([0, 0]);
});
