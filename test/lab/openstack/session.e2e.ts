/**
 * A `belt` session on a real control plane with three zones. After each step, the `openstack` client verifies that
 * exactly the requested resources exist, even after interruptions.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { client, listResources, names, numbered, servers, session, statusOf } from './clients.ts';

const REGIONS = 'RegionOne/az1,RegionOne/az2,RegionOne/az3';
/** The number of machines in the largest create. */
const MANY = Number(process.env['BELT_OPENSTACK_MANY'] ?? 100);

describe('the CLI on a real control plane', () => {
  const { cli, belt } = session('bed');
  beforeAll(() => expect(listResources('bed')).toEqual([]));
  afterAll(() => cli.remove());

  test('one machine: create, ls, ip, stop, start, resize', async () => {
    expect(statusOf(await belt('create 512mb node1'))).toBe('ok');
    const address = (await belt('ip node1')).stdout.trim();
    const floating = client<{ 'Floating IP Address': string }[]>('bed', 'floating', 'ip', 'list');
    expect(floating.map((one) => one['Floating IP Address'])).toEqual([address]);
    expect(statusOf(await belt('stop node1 --force'))).toBe('ok');
    expect(servers('bed')[0]?.Status).toBe('SHUTOFF');
    expect(statusOf(await belt('start node1'))).toBe('ok');
    expect(statusOf(await belt('resize node1 2gb'))).toBe('ok');
    expect(servers('bed').map(({ Name, Status, Flavor }) => [Name, Status, Flavor])).toEqual([
      ['node1', 'ACTIVE', 'm1.small'],
    ]);
  });

  test('spreads twenty machines over three zones, despite duplicate security group names', async () => {
    const duplicates = [1, 2].map(() => client<{ id: string }>('bed', 'security', 'group', 'create', 'twin').id);
    expect(statusOf(await belt(`create 512mb node[2:20] --region ${REGIONS}`))).toBe('ok');
    const listed = servers('bed');
    expect([names(listed), new Set(listed.map(({ Status }) => Status))]).toEqual([numbered(20), new Set(['ACTIVE'])]);
    const zones = Map.groupBy(listed, (one) => one['Availability Zone']);
    expect(['az1', 'az2', 'az3'].map((zone) => (zones.get(zone)?.length ?? 0) >= 6)).toEqual([true, true, true]);
    expect(statusOf(await belt('status --wait active=20'))).toBe('ok');
    client('bed', 'security', 'group', 'delete', ...duplicates);
  });

  test('creates no duplicates if killed and rerun', async () => {
    const args = ['create', '512mb', 'kill[1:12]', '--region', REGIONS];
    const running = cli.start(...args);
    while (!servers('bed').some(({ Name }) => Name.startsWith('kill')));
    running.child.kill('SIGKILL');
    await running.ended;
    expect(statusOf(await cli.belt(...args))).toBe('ok');
    const killed = servers('bed').filter(({ Name }) => Name.startsWith('kill'));
    expect(names(killed)).toEqual(numbered(12, 'kill'));
    expect(statusOf(await belt('rm kill[1:12] --yes'))).toBe('ok');
  });

  test('doctor finds and removes the resources of a manually deleted server', async () => {
    const [one] = servers('bed').filter(({ Name }) => Name === 'node20');
    client('bed', 'server', 'delete', '--wait', one?.ID ?? '');
    const found = async (): Promise<string[]> =>
      (JSON.parse((await belt('doctor --json')).stdout) as { finding: string; name: string }[]).map(
        ({ finding, name }) => `${finding}: ${name}`,
      );
    // The list may only be lagging, so the machine's resources count as unused only after its record is removed.
    expect(await found()).toEqual(['missing machine: node20']);
    expect(statusOf(await belt('rm node20 --yes'))).toBe('ok');
    expect(await found()).toEqual([expect.stringMatching(/^unused part: floating IP /), 'unused part: port node20']);
    expect(statusOf(await belt('doctor --remove --yes'))).toBe('ok');
    expect((await belt('doctor')).stdout).toContain('no problems found');
    expect(statusOf(await belt('rm node[1:19] --yes'))).toBe('ok');
  });

  // The control plane needs about five seconds of CPU time to create and remove each machine.
  test(`creates and removes ${MANY} machines in three zones without leftovers`, { timeout: 1_200_000 }, async () => {
    expect(statusOf(await belt(`create 512mb many[1:${MANY}] --region ${REGIONS}`))).toBe('ok');
    const many = servers('bed').filter(({ Name, Status }) => Name.startsWith('many') && Status === 'ACTIVE');
    expect(names(many)).toEqual(numbered(MANY, 'many'));
    expect(statusOf(await belt(`rm many[1:${MANY}] --yes`))).toBe('ok');
    expect(listResources('bed')).toEqual([]);
  });
});

test('creates ten of twelve machines with a quota of ten, reports the quota, and leaks nothing', async () => {
  const { cli, belt } = session('tight');
  try {
    const result = await belt('create 512mb node[1:12]');
    expect([result.exit, result.stderr]).toEqual([3, expect.stringContaining('Quota exceeded for instances')]);
    expect([servers('tight').length, client<unknown[]>('tight', 'floating', 'ip', 'list').length]).toEqual([10, 10]);
    expect(statusOf(await belt('rm node[1:12] --yes'))).toBe('ok');
    expect(listResources('tight')).toEqual([]);
  } finally {
    cli.remove();
  }
});
