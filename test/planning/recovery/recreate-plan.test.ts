/** Which machines a restore recreates, and where it restores belt's state and Docker's Swarm state. */
import { describe, expect, test } from 'vitest';

import { isBeltError } from '../../../src/errors.ts';
import type { FullBackup } from '../../../src/swarm/recovery/backup-archive.ts';
import { inheritAddresses, planRecreate, orderManagers } from '../../../src/planning/recovery/recreate-plan.ts';
import type { BackupNode } from '../../../src/schemas/backup-state.ts';

const node = (name: string, role: 'manager' | 'worker', privateIpv4: string, region = 'a'): BackupNode =>
  ({ name, role, privateIpv4, driver: 'docker', region, datacenter: `docker:${region}/z1`, size: '1gb' }) as BackupNode;
const NODES = [
  node('mg0', 'manager', '10.0.0.1'),
  node('mg1', 'manager', '10.0.0.2', 'b'),
  node('node1', 'worker', '10.0.0.3'),
];
const input = {
  backup: { agents: { nodes: NODES } as unknown as FullBackup['agents'], machines: [] },
  existing: new Set<string>(),
  taken: new Set<string>(),
  managers: null,
  workers: null,
  givesAddress: () => true,
};

describe('recreating machines', () => {
  const planned = (change: Partial<typeof input> | { workers: string } | { managers: string }): string[] =>
    planRecreate({ ...input, ...change }).flatMap(({ size, machines }) =>
      machines.map(({ name, region, zone, privateIpv4 }) => [name, size, region, zone, privateIpv4 ?? '?'].join(' ')),
    );

  test('recreates every lost node with its location and address', () =>
    expect(planned({})).toEqual(['mg0 1gb a z1 10.0.0.1', 'mg1 1gb b z1 10.0.0.2', 'node1 1gb a z1 10.0.0.3']));

  test('skips existing machines, applies the specified sizes, and avoids addresses in use', () => {
    expect(planned({ existing: new Set(['mg0', 'node1']), taken: new Set(['10.0.0.2']) })).toEqual(['mg1 1gb b z1 ?']);
    expect(planned({ managers: '8gb', workers: 'none' }).map((line) => line.slice(0, 7))).toEqual([
      'mg0 8gb',
      'mg1 8gb',
    ]);
  });

  test('recreates spot machines as spot machines', () => {
    const machines = [{ name: 'node1', image: 'ami-1', spot: true }] as unknown as FullBackup['machines'];
    const batches = planRecreate({ ...input, backup: { ...input.backup, machines } });
    expect(batches.map(({ spot, machines: all }) => [spot, all.map(({ name }) => name)])).toEqual([
      [false, ['mg0', 'mg1']],
      [true, ['node1']],
    ]);
  });

  test('is refused if the backup lacks the machine’s settings', () => {
    const nodes = [{ ...NODES[0], driver: null }] as BackupNode[];
    const backup = { ...input.backup, agents: { nodes } as unknown as FullBackup['agents'] };
    expect(() => planRecreate({ ...input, backup })).toThrow('Cannot recreate mg0: no region or size');
  });
});

describe('mesh addresses', () => {
  const kept: [string, string][] = [
    ['100.64.0.1', 'mg0'],
    ['100.64.0.2', 'mg1'],
    ['100.64.0.3', 'node1'],
  ];
  const backup = {
    agents: { nodes: NODES, mesh: { subnet: '100.64.0.0/16', kept } },
    docker: { facts: { address: '100.64.0.2' } },
  } as unknown as FullBackup;

  test.each([
    ['stay with their names', ['mg0', 'mg1'], ['mg0', 'mg1', 'node1']],
    ['pass to the replacements, the backup source’s address first', ['new0', 'new1'], ['new1', 'new0', 'node1']],
    ['pass to a single replacement', ['new0'], ['mg0', 'new0', 'node1']],
    ['are swapped if the backup source is not restored', ['mg0'], ['mg1', 'mg0', 'node1']],
  ])('%s', (_what, managers, owners) =>
    expect(inheritAddresses(backup, managers).agents.mesh?.kept).toEqual(
      kept.map(([address], at) => [address, owners[at]]),
    ),
  );
});

describe('the machine that receives Docker’s Swarm state', () => {
  const docker = { facts: { address: '10.0.0.2', machine: 'mg1', locked: false } } as unknown as NonNullable<
    FullBackup['docker']
  >;
  const managers = [
    { name: 'mg0', address: '10.0.0.1' },
    { name: 'mg1', address: '10.0.0.2' },
  ];
  test('has the address that its nodes know', () => {
    expect(orderManagers({ docker, managers, isCreating: false })).toEqual(['mg1', 'mg0']);
    expect(orderManagers({ docker: null, managers, isCreating: false })).toEqual(['mg0', 'mg1']);
  });

  test.each<[string, Parameters<typeof orderManagers>[0], string]>([
    [
      'no machine has the address',
      { docker, managers: managers.slice(0, 1), isCreating: false },
      '--create to recreate mg1',
    ],
    [
      'no machine can get the address',
      { docker, managers: managers.slice(0, 1), isCreating: true },
      'mg1 cannot get that address',
    ],
    [
      'autolock was on',
      { docker: { ...docker, facts: { ...docker.facts, locked: true } }, managers, isCreating: true },
      'autolock',
    ],
  ])('is refused if %s', (_what, request, message) => {
    try {
      orderManagers(request);
      expect.unreachable();
    } catch (error) {
      expect(isBeltError(error, 'refused') && `${error.message} ${error.next}`).toContain(message);
    }
  });
});
