/** How create selects the image and region, and validates them before planning. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import path from 'node:path';
import { expect, test } from 'vitest';

import { cloudFixture, ec2Fixture } from '../../cli/cloud-fixture.ts';
import { EVERY_CLOUD } from '../../clouds/every-cloud.ts';
import { startEc2 } from '../../fakes/ec2/service.ts';

test('docker: validates an image from the command line or the configuration', async () => {
  using fixture = cloudFixture('driver: docker\n');
  const socket = path.join(fixture.folder, 'docker.sock');
  await using engine = createServer(({ url }, response) => {
    response.setHeader('content-type', 'application/json');
    response.end(JSON.stringify(url === '/info' ? { OSType: 'linux' } : []));
  }).listen(socket);
  await once(engine, 'listening');
  fixture.env['BELT_DOCKER_HOST'] = `unix://${socket}`;
  const create = ['create', '1gb', 'node1', '--dry-run'];
  const expected =
    "belt: docker: image: Unknown image 'nonsense' (available: debian-13, debian-12, debian-13-docker)\nnext: belt";
  expect(await fixture.belt(...create, '--image', 'nonsense')).toMatchObject({
    exit: 2,
    stderr: `${expected} create 1gb node1 --dry-run --image debian-13\n`,
  });
  const group = '{ role: manager, topology: 1/1, regions: [a], size: 1gb, image: nonsense }';
  writeFileSync(path.join(fixture.folder, 'shop.yml'), `cluster: shop\ndriver: docker\ngroups:\n  mg: ${group}\n`);
  expect((await fixture.belt('plan', '-f', 'shop.yml')).stderr).toContain(`${expected} plan --help\n`);
  fixture.env['BELT_IMAGE'] = 'nonsense';
  expect(await fixture.belt(...create)).toMatchObject({
    exit: 2,
    stderr: `${expected} cluster update image=debian-13\n`,
  });
  expect((await fixture.belt(...create, '--image', 'debian-12')).exit).toBe(0);
});

test('EC2: validates the image in each machine’s region, because images are regional', async () => {
  const fake = await startEc2();
  using fixture = ec2Fixture(fake, ['us-east-1', 'eu-west-1']);
  const exitIn = async (regions: string, image: string): Promise<number> =>
    (await fixture.belt('create', '1gb', 'node[1:2]', '--dry-run', '--region', regions, '--image', image)).exit;
  try {
    for (const [region, id] of Object.entries({ 'us-east-1': 'ami-01', 'eu-west-1': 'ami-02' }))
      fake.region(region).images.set(id, { id, name: id, madeMs: 0, snapshot: 'snap-1', tags: new Map() });
    expect([await exitIn('eu-west-1', 'ami-02'), await exitIn('us-east-1,eu-west-1', 'ami-01')]).toEqual([0, 2]);
    expect((await fixture.belt('create', '1gb', 'node1', '--no-wait', '--region', 'eu-west-1')).exit).toBe(0);
    expect(await fixture.belt('swarm', 'upgrade', 'node1', '--image', 'ami-01', '--dry-run')).toMatchObject({
      exit: 2,
      stderr: expect.stringContaining('ec2: image: eu-west-1: EC2: InvalidAMIID.NotFound'),
    });
  } finally {
    await fake.close();
  }
});

test('the driver block sets region and image, unless a top-level key has higher precedence', async () => {
  const cloud = await EVERY_CLOUD.digitalocean();
  const block = 'digitalocean:\n  region: nyc3\n  image: debian-13-x64\n';
  using fixture = cloudFixture(`region: sgp1,fra1\nimage: debian-12-x64\nallow_from: 203.0.113.7\n${block}`, cloud.env);
  const createOne = async (name: string): Promise<unknown> =>
    JSON.parse((await fixture.belt('create', '1gb', name, '--no-wait', '--json')).stdout);
  try {
    expect(await createOne('node1')).toMatchObject([{ region: 'nyc3', image: 'debian-13-x64' }]);
    await fixture.belt('cluster', 'update', 'region=fra1', 'image=debian-12-x64');
    expect(await createOne('node2')).toMatchObject([{ region: 'fra1', image: 'debian-12-x64' }]);
  } finally {
    await cloud.close();
  }
});

test('a cloud’s region variable keeps all configured regions if it names one of them', async () => {
  const fake = await startEc2();
  const config = 'driver: ec2\nregion: eu-west-1/eu-west-1b,us-east-1\nallow_from: 203.0.113.7\n';
  const env = { AWS_ACCESS_KEY_ID: 'AKIAFAKE', AWS_SECRET_ACCESS_KEY: 'x', AWS_ENDPOINT_URL: fake.url };
  using fixture = cloudFixture(config, env);
  const regionsWith = async (region: string): Promise<unknown> => {
    fixture.env['AWS_REGION'] = region;
    return (await fixture.belt('create', '1gb', 'node[1:2]', '--dry-run')).stdout.match(
      /(?<=t3\.micro +)[a-z]+-[a-z]+-\d/g,
    );
  };
  try {
    expect(await regionsWith('us-east-1')).toEqual(['eu-west-1', 'us-east-1']);
    expect(await regionsWith('eu-central-1')).toEqual(['eu-central-1']);
  } finally {
    await fake.close();
  }
});

test('accepts a snapshot as the image if the driver has no default', async () => {
  const cloud = await EVERY_CLOUD.openstack();
  using fixture = cloudFixture('driver: openstack\nallow_from: 203.0.113.7\nimage: node1@golden\n', cloud.env);
  try {
    await fixture.belt('create', '1gb', 'node1', '--image', 'debian-13');
    await fixture.belt('snapshot', 'node1', '--label', 'golden');
    expect(await fixture.belt('create', '1gb', 'copy1', '--no-wait')).toMatchObject({ exit: 0 });
  } finally {
    await cloud.close();
  }
});
