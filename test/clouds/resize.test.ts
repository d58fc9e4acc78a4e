/** On clouds that only resize stopped machines, a running machine is restarted even if the first resize was killed. */
import { expect, test } from 'vitest';

import { startDigitalOcean } from '../fakes/digitalocean/service.ts';
import { startEc2 } from '../fakes/ec2/service.ts';
import { digitalOceanLine, ec2Line } from './cloud-lines.ts';
import { rows } from './command-line.ts';

const CLOUDS = {
  digitalocean: async () => {
    const fake = await startDigitalOcean({ token: 'right' });
    return { fake, line: digitalOceanLine(fake), stops: 'dropletActions_post' };
  },
  ec2: async () => {
    const fake = await startEc2();
    return { fake, line: ec2Line(fake), stops: 'StopInstances' };
  },
} as const;

test.each(['digitalocean', 'ec2'] as const)('on %s', { timeout: 120_000 }, async (cloud) => {
  const { fake, line, stops } = await CLOUDS[cloud]();
  try {
    expect((await line.belt('create', '1gb', 'node[1:2]')).exit).toBe(0);
    expect((await line.belt('stop', 'node2')).exit).toBe(0);
    const { child, ended } = line.start('resize', 'node[1:2]', '2gb');
    const kill = (): boolean => child.kill('SIGKILL');
    // The API call itself still succeeds.
    fake.faults.add({ kind: 'refused', on: ({ name }) => name === stops && kill() && false });
    expect((await ended).exit).toBe(null);
    expect((await line.belt('resize', 'node[1:2]', '2gb')).exit).toBe(0);
    const seen = rows((await line.belt('ls')).stdout).map((row) => [row[0], row[2], row.at(-1)]);
    expect(seen.slice(1)).toEqual([
      ['node1', '2048', 'active'],
      ['node2', '2048', 'off'],
    ]);
  } finally {
    line.remove();
    await fake.close();
  }
});
