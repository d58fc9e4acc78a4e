import { expect, test } from 'vitest';

import { ec2Fixture } from '../../cli/cloud-fixture.ts';
import { startEc2 } from '../../fakes/ec2/service.ts';

test('an adopted machine reports the memory of its type', async () => {
  const cloud = await startEc2();
  using site = ec2Fixture(cloud, ['us-east-1']);
  try {
    expect((await site.belt('create', '1gb', 'node1')).exit).toBe(0);
    const { instances } = cloud.region('us-east-1');
    const [one] = instances.values();
    if (one === undefined) throw new Error('no instance');
    const id = 'i-0123456789abcdef0';
    const tags = new Map([...one.tags].map(([key, value]) => [key, value === 'node1' ? 'stray' : value]));
    instances.set(id, { ...one, id, tags });
    const output = await site.belt('doctor', '--adopt');
    expect([output.exit, output.stdout, output.stderr]).toEqual([
      0,
      expect.not.stringContaining('belt doctor'),
      expect.stringContaining('Fixed 1 of 1'),
    ]);
    const listed = JSON.parse((await site.belt('ls', '--json')).stdout) as { name: string; memoryMb: number }[];
    expect(listed.map(({ name, memoryMb }) => [name, memoryMb])).toEqual([
      ['node1', 1024],
      ['stray', 1024],
    ]);
  } finally {
    await cloud.close();
  }
});
