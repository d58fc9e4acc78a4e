/**
 * belt never loses track of a billed machine. It searches the machine's region even after the configuration changes.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { startEc2, type Ec2Fake } from '../fakes/ec2/service.ts';
import { ec2Fixture } from './cloud-fixture.ts';
import type { Stage } from './line.ts';

const ELEVEN_MINUTES = 660_000;

describe('regions that are not searched', () => {
  let fake: Ec2Fake;
  let cli: Stage;
  beforeAll(async () => {
    fake = await startEc2();
    cli = ec2Fixture(fake, ['us-east-1']);
  });
  afterAll(async () => {
    cli[Symbol.dispose]();
    await fake.close();
  });
  const running = (region: string): number =>
    [...fake.region(region).instances.values()].filter(({ target }) => target !== 'terminated').length;

  test('create refuses such a region, and suggests a complete command that adds it', async () => {
    const refused = await cli.belt('create', '512mb', 'leak1', '--region', 'eu-west-1');
    expect([refused.exit, refused.stderr]).toEqual([
      2,
      'belt: ec2: region: belt would not find machines in eu-west-1, because ec2.regions only lists us-east-1\nnext: belt cluster update ec2.regions=us-east-1,eu-west-1\n',
    ]);
    expect(running('eu-west-1')).toBe(0);
    expect((await cli.belt('cluster', 'update', 'ec2.regions=us-east-1,eu-west-1')).exit).toBe(0);
    expect((await cli.belt('create', '512mb', 'leak1', '--region', 'eu-west-1')).exit).toBe(0);
  });

  test('existing machines are still found after their region is removed from the configuration', async () => {
    expect((await cli.belt('cluster', 'update', 'ec2.regions=us-east-1')).exit).toBe(0);
    expect((await cli.belt('ls')).stdout).toMatch(/^leak1 .* eu-west-1 .* active$/m);
    cli.nowMs += ELEVEN_MINUTES;
    expect((await cli.belt('doctor')).stdout).toMatch(/1 machines?, no problems found/);
    await cli.belt('create', '512mb', 'leak1', '--region', 'us-east-1');
    expect([running('eu-west-1'), running('us-east-1')]).toEqual([1, 0]);
    expect((await cli.belt('cluster', 'rm', 'default', '--yes')).exit).toBe(0);
    expect(running('eu-west-1')).toBe(0);
  });
});
