/**
 * One cluster on several clouds and regions: they are asked at once, and one that is down is shown as such and takes no
 * other with it.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { startDigitalOcean, type DigitalOceanFake } from '../fakes/digitalocean/service.ts';
import { startEc2, type Ec2Fake } from '../fakes/ec2/service.ts';
import { startHosts, type FakeHosts } from '../fakes/hosts.ts';
import { commandLine, rows, type CommandLine, type Ran } from './command-line.ts';

describe('several clouds', () => {
  let ocean: DigitalOceanFake;
  let ec2: Ec2Fake;
  let hosts: FakeHosts;
  let line: CommandLine;
  const belt = (words: string): Promise<Ran> => line.belt(...words.split(' '));
  const statuses = (ran: Ran): Record<string, string | undefined> =>
    Object.fromEntries(
      rows(ran.stdout)
        .slice(1)
        .map((row) => [row[0], row.at(-1)]),
    );
  const warnings = (ran: Ran): string[] =>
    [...ran.stderr.matchAll(/^belt: warning: (.*)$/gm)].map(([, text]) => text as string);
  beforeAll(async () => {
    [ocean, ec2, hosts] = await Promise.all([
      startDigitalOcean({ token: 'right' }),
      startEc2(),
      startHosts(1, '91.31'),
    ]);
    line = commandLine(
      `driver: generic\ngeneric:\n  timeout: 2\n  hosts: [{name: mg0, address: ${hosts.addresses[0]}, port: ${hosts.port}}]\n` +
        `digitalocean:\n  allow_from: [203.0.113.7]\nec2:\n  region: eu-west-1\n  regions: [eu-west-1, us-east-1]\n  allow_from: [203.0.113.7]\n`,
      {
        DIGITALOCEAN_ACCESS_TOKEN: 'right',
        DIGITALOCEAN_API_URL: ocean.apiUrl,
        AWS_ACCESS_KEY_ID: 'AKIAFAKE',
        AWS_SECRET_ACCESS_KEY: 'x',
        AWS_ENDPOINT_URL: ec2.url,
      },
    );
    for (const words of [
      'create any mg0',
      '-d digitalocean create 1gb node[1:2]',
      '-d ec2 create 1gb eu[1:2]',
      '-d ec2 create 1gb us[1:2] --region us-east-1',
    ])
      expect([words, await belt(words)]).toMatchObject([words, { exit: 0 }]);
  }, 180_000);
  afterAll(async () => {
    line.remove();
    await Promise.all([ocean.close(), ec2.close(), hosts.close()]);
  });

  test('ls and status show all of them', async () => {
    const ran = await belt('ls');
    // Progress is told of what takes over a second, which a busy machine makes of it.
    expect([ran.exit, ran.stderr.replace(/^Listing.* \(\w+\)\n/gm, ''), statuses(ran)]).toEqual([
      0,
      '',
      { eu1: 'active', eu2: 'active', mg0: 'active', node1: 'active', node2: 'active', us1: 'active', us2: 'active' },
    ]);
    expect((await belt('status')).stdout).toMatch(/^active +7 +eu\[1:2\],mg0,node\[1:2\],us\[1:2\]$/m);
  });

  test('a create that finds its names on another cloud says where', async () => {
    const { exit, stderr } = await belt('-d digitalocean create 1gb eu1');
    expect([exit, stderr]).toEqual([0, expect.stringMatching(/^eu1: already created as \S+ on ec2, skipping$/m)]);
  });

  test('a cloud that fails is said to be down; its machines are unknown, all others as they are', async () => {
    ocean.faults.add({ kind: 'answer', status: 503, times: 1_000 });
    const [ran, status] = await Promise.all([belt('ls'), belt('status')]);
    expect(statuses(ran)).toEqual({
      eu1: 'active',
      eu2: 'active',
      mg0: 'active',
      node1: 'unknown',
      node2: 'unknown',
      us1: 'active',
      us2: 'active',
    });
    expect([ran.exit, warnings(ran)]).toEqual([
      0,
      ['digitalocean is unreachable, so its machines are shown as last seen: DigitalOcean: status 503'],
    ]);
    expect([status.exit, rows(status.stdout).slice(1)]).toEqual([
      0,
      [
        ['active', '5', 'eu[1:2],mg0,us[1:2]'],
        ['unknown', '2', 'node[1:2]'],
      ],
    ]);
    ocean.faults.clear();
  }, 180_000);

  test('a cloud that refuses connections is no different', async () => {
    ocean.faults.add({ kind: 'refused', times: 1_000 });
    const ran = await belt('ls node[1:2] mg0');
    ocean.faults.clear();
    expect([ran.exit, statuses(ran), warnings(ran)]).toEqual([
      0,
      { mg0: 'active', node1: 'unknown', node2: 'unknown' },
      [expect.stringMatching(/^digitalocean is unreachable.*ECONNRESET/)],
    ]);
  });

  test('a region that is down is said to be down; the other regions answer, and machines are made in them', async () => {
    ec2.settings.downRegion = 'us-east-1';
    const [ran, doctor] = await Promise.all([belt('ls'), belt('doctor --json')]);
    expect(statuses(ran)).toEqual({
      eu1: 'active',
      eu2: 'active',
      mg0: 'active',
      node1: 'active',
      node2: 'active',
      us1: 'unknown',
      us2: 'unknown',
    });
    expect([ran.exit, warnings(ran)]).toEqual([
      0,
      [expect.stringMatching(/^ec2 in us-east-1 is unreachable, so its machines are shown as last seen: /)],
    ]);
    expect([doctor.exit, JSON.parse(doctor.stdout)]).toEqual([
      1,
      [expect.objectContaining({ finding: 'cloud is down', region: 'us-east-1', driver: 'ec2' })],
    ]);
    const created = await belt('-d ec2 create 1gb eu3 us1');
    expect([created.exit, statuses(created)]).toEqual([0, { eu3: 'active', us1: 'active' }]);
    expect(warnings(created)[0]).toMatch(
      /^ec2 in us-east-1 is unreachable, so belt uses the last known list of its machines: /,
    );
    expect(created.stderr).toContain('us1: already created, skipping');
    ec2.settings.downRegion = null;
    expect((await belt('rm eu3 --yes')).exit).toBe(0);
  }, 180_000);

  test('everything down: all machines as remembered, exit 1 only where nothing is known', async () => {
    ocean.faults.add({ kind: 'answer', status: 500, times: 1_000 });
    ec2.settings.accessKey = 'AKIAOTHER';
    const ran = await belt('status --json');
    expect([ran.exit, JSON.parse(ran.stdout)]).toEqual([
      0,
      [
        { status: 'active', count: 1, names: ['mg0'] },
        { status: 'unknown', count: 6, names: ['eu1', 'eu2', 'node1', 'node2', 'us1', 'us2'] },
      ],
    ]);
    expect(warnings(ran)).toHaveLength(3);
    ocean.faults.clear();
    ec2.settings.accessKey = 'AKIAFAKE';
  });

  test('cluster ls counts clusters of several drivers, whichever cloud is down', async () => {
    expect((await belt('--cluster other cluster new other -d local')).exit).toBe(0);
    expect((await belt('--cluster default ls mg0')).exit).toBe(0);
    ocean.faults.add({ kind: 'answer', status: 500, times: 1_000 });
    expect(rows((await belt('cluster ls')).stdout).slice(1)).toEqual([
      ['default', '-', '-', '-', '7 / 7'],
      ['other *', '-', '-', '-', '0 / 0'],
    ]);
    ocean.faults.clear();
  });
});
