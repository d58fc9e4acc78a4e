/** On clouds that only resize stopped machines, a running machine is restarted even if the first resize was killed. */
import { expect, test } from 'vitest';

import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { digitalOceanLine, ec2Line } from './cloud-lines.ts';
import { rows } from './command-line.ts';

const CLOUDS = {
  digitalocean: async () => {
    const fake = await startDigitalOcean({ token: 'right' });
    return { fake, cli: digitalOceanLine(fake), stopCall: 'dropletActions_post' };
  },
  ec2: async () => {
    const fake = await startEc2();
    return { fake, cli: ec2Line(fake), stopCall: 'StopInstances' };
  },
} as const;

test.each(['digitalocean', 'ec2'] as const)('on %s', async (cloud) => {
  const { fake, cli, stopCall } = await CLOUDS[cloud]();
  try {
    expect((await cli.belt('create', '1gb', 'node[1:2]')).exit).toBe(0);
    expect((await cli.belt('stop', 'node2')).exit).toBe(0);
    const { child, ended } = cli.start('resize', 'node[1:2]', '2gb');
    const kill = (): boolean => child.kill('SIGKILL');
    // The API call itself still succeeds.
    fake.faults.add({ kind: 'refused', on: ({ name }) => name === stopCall && kill() && false });
    expect((await ended).exit).toBe(null);
    expect((await cli.belt('resize', 'node[1:2]', '2gb')).exit).toBe(0);
    const seen = rows((await cli.belt('ls')).stdout).map((row) => [row[0], row[2], row.at(-1)]);
    expect(seen.slice(1)).toEqual([
      ['node1', '2048', 'active'],
      ['node2', '2048', 'off'],
    ]);
  } finally {
    cli.remove();
    await fake.close();
  }
});
