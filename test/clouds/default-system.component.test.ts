/** New clusters get Debian 13 on every cloud, and existing ones keep Ubuntu. */
import { expect, onTestFinished, test } from 'vitest';

import { startAzure } from '../fakes/azure/service.ts';
import { UBUNTU_IMAGE } from '../fakes/ec2/images.ts';
import { FAKE_IMAGE, startEc2 } from '../fakes/ec2/service.ts';
import { azureLine, ec2Line } from './cloud-lines.ts';

const UBUNTU_URN = 'Canonical:ubuntu-24_04-lts:server:latest';

function session(fake, line) {
  onTestFinished(() => (line.remove(), fake.close()));
  return async (name, ...flags) => {
    const { exit, stdout, stderr } = await line.belt('create', '1gb', name, '--json', ...flags);
    expect(exit, stderr).toBe(0);
    return { ...JSON.parse(stdout)[0], stderr };
  };
}

test('EC2 starts Debian, and names the charge for CPU credits', async () => {
  const fake = await startEc2({});
  const create = session(fake, ec2Line(fake, ''));

  expect((await create('node1', '--dry-run')).stderr).toContain('CPU credits');
  for (const name of ['node1', 'node2'])
    expect(await create(name)).toMatchObject({
      image: FAKE_IMAGE,
      sshUser: 'admin',
      stderr: expect.stringContaining('CPU credits'),
    });
});

test('a cluster on EC2 whose machines have no tag for their user keeps Ubuntu', async () => {
  const fake = await startEc2({});
  const line = ec2Line(fake, '');
  const create = session(fake, line);
  await create('node1', '--image', UBUNTU_IMAGE);
  for (const { tags } of fake.region('eu-west-1').instances.values()) tags.delete('belt.ssh-user');

  expect(JSON.parse((await line.belt('ls', '--json')).stdout)).toMatchObject([{ sshUser: 'ubuntu' }]);
  expect(await create('node2')).toMatchObject({ image: UBUNTU_IMAGE, sshUser: 'ubuntu' });
});

test.each([
  [[], 'Debian:debian-13:13-gen2:latest'],
  [['--image', UBUNTU_URN], UBUNTU_URN],
])('after a first machine with %j, Azure starts %s', async (flags, image) => {
  const fake = await startAzure({});
  const create = session(fake, azureLine(fake, ''));
  await create('node1', ...flags);
  expect(await create('node2')).toMatchObject({ image });
});
