/** The file of a backup, and what a restore decides before it touches anything. */
import { describe, expect, test } from 'vitest';

import type { Machine } from '../../../src/machines/machine.ts';
import { decodeBackup, encodeBackup } from '../../../src/swarm/recovery/backup-file.ts';
import { planNodes } from '../../../src/planning/recovery/restore-nodes.ts';
import type { Answer, Health, RaftView } from '../../../src/planning/swarm/survey.ts';
import type { Backup, BackupNode } from '../../../src/schemas/backup-state.ts';
import { leaveBehind } from '../../../src/swarm-agent/store/engine-settings.ts';
import { restoreChanges } from '../../../src/swarm-agent/store/backup.ts';
import { isBeltError } from '../../../src/errors.ts';

const CLUSTER = 'c'.repeat(32);
const id = (digit: number): string => String(digit).repeat(32);
const node = (name: string, role: 'manager' | 'worker', digit: number): BackupNode => ({
  id: id(digit),
  name,
  role,
  availability: 'active',
  address: `127.0.0.1:${digit}`,
  publicIpv4: null,
  privateIpv4: null,
  network: null,
  driver: null,
  datacenter: null,
  region: null,
  size: null,
  labels: {},
  engine: 'none',
  dockerId: null,
  agentVersion: '1',
  certificate: null,
});
const BACKUP: Backup = {
  clusterId: CLUSTER,
  clusterName: 'prod',
  epoch: 2,
  index: 9,
  takenAt: '2026-01-01T00:00:00.000Z',
  root: 'PEM',
  generation: 1,
  certificates: [],
  mesh: null,
  nodes: [node('mg0', 'manager', 1), node('node1', 'worker', 2), node('node2', 'worker', 3)],
};

function failure(act: () => unknown): [string, string] {
  try {
    act();
  } catch (error) {
    if (isBeltError(error)) return [error.code, error.message];
    throw error;
  }
  return ['none', ''];
}

describe('the file', () => {
  test('comes back as it was written', () => expect(decodeBackup(encodeBackup(BACKUP), 'b.json')).toEqual(BACKUP));

  test.each<[string, (text: string) => string, string, string]>([
    ['empty', () => '', 'state_damaged', 'it is empty'],
    ['half written', (text) => text.slice(0, 90), 'state_damaged', 'truncated or not valid JSON'],
    ['something else', () => '{"format":"belt-state"}', 'state_damaged', 'its header is missing'],
    ['changed', (text) => text.replace('node2', 'node3'), 'state_damaged', 'its checksum does not match'],
    [
      'newer',
      (text) => text.replace(/"version":\d+/, '"version":99'),
      'state_newer',
      'was written by a newer version of belt',
    ],
  ])('that is %s is refused', (_what, spoil, code, message) => {
    const [thrown, text] = failure(() => decodeBackup(spoil(encodeBackup(BACKUP)), 'b.json'));
    expect([thrown, text.includes(message)]).toEqual([code, true]);
  });
});

describe('what a restore writes', () => {
  test('brings the workers back, and has their engines leave the swarm that died with its managers', () => {
    const nodes = BACKUP.nodes.map(
      (known): BackupNode => ({ ...known, engine: 'docker', dockerId: `docker-${known.name}` }),
    );
    const changes = restoreChanges({ ...BACKUP, nodes }, { id: id(7), name: 'mg5' });
    const added = changes.flatMap((change) =>
      change.type === 'node.add' ? [[change.node.name, change.node.dockerId]] : [],
    );
    expect(added).toEqual([
      ['node1', null],
      ['node2', null],
    ]);
    expect(changes.filter(({ type }) => type === 'setting.set')).toEqual(
      ['docker-node1', 'docker-node2'].map(leaveBehind),
    );
  });
});

describe('what a restore writes where Docker’s swarm came back too', () => {
  test('leaves engines where they are that it knows, has others leave, and gives the first manager no work yet', () => {
    const nodes = BACKUP.nodes.map(
      (known): BackupNode => ({ ...known, engine: 'docker', dockerId: `docker-${known.name}` }),
    );
    const changes = restoreChanges({ ...BACKUP, nodes }, { id: id(7), name: 'mg5' }, new Set(['docker-node1']));
    const added = changes.flatMap((change) =>
      change.type === 'node.add' ? [[change.node.name, change.node.dockerId]] : [],
    );
    expect(added).toEqual([
      ['node1', 'docker-node1'],
      ['node2', null],
    ]);
    expect(changes.filter(({ type }) => type === 'setting.set')).toEqual([leaveBehind('docker-node2')]);
    expect(changes[0]).toEqual({ type: 'node.availability', node: id(7), availability: 'drain' });
  });
});

describe('the plan of a restore', () => {
  const machine = (name: string): Machine => ({ name }) as Machine;
  const answer = (name: string, role: Health['role'], raft: Partial<RaftView> | null = null): Answer => ({
    machine: name,
    health: { machine: name, role, raft, epoch: 0 } as Health,
  });
  const survey = { voters: [], reachable: [], left: [], leader: null, epoch: 0, wrong: [], agreed: true };
  const question = {
    backup: BACKUP,
    clusterId: CLUSTER,
    managers: [machine('mg5'), machine('mg6')] as [Machine, Machine],
    answers: [answer('mg5', 'machine'), answer('mg6', 'machine')],
    survey,
  };

  test('has the workers that answer come, and names those that do not', () => {
    const plan = planNodes({
      ...question,
      answers: [
        ...question.answers,
        answer('node1', 'worker'),
        answer('late', 'worker'),
        { machine: 'node2', health: null },
      ],
    });
    expect(plan).toMatchObject({
      target: { name: 'mg5' },
      others: [{ name: 'mg6' }],
      workers: [{ name: 'node1' }, { name: 'late' }],
      silent: ['node2'],
    });
    expect(plan.epoch).toBeGreaterThan(BACKUP.epoch);
  });

  test('goes on at the epoch of a run that died', () => {
    expect(
      planNodes({
        ...question,
        answers: [answer('mg5', 'manager', { epoch: 1002 }), answer('mg6', 'manager', { epoch: 1002 })],
      }).epoch,
    ).toBe(1002);
  });

  test('begins no second swarm beside the managers that an earlier restore has made', () => {
    const answers = [answer('mg5', 'machine'), answer('mg6', 'manager', { epoch: 1002 })];
    expect(failure(() => planNodes({ ...question, answers }))).toEqual([
      'refused',
      'mg6 is still a manager with newer state than a backup. If the swarm has no quorum, use belt swarm rebuild instead.',
    ]);
  });

  test('refuses, with every reason at once', () => {
    const [code, message] = failure(() =>
      planNodes({
        ...question,
        clusterId: id(9),
        answers: [answer('mg5', 'machine'), answer('mg6', 'worker'), answer('mg1', 'manager', { epoch: 2 })],
      }),
    );
    expect([code, message.split('\n').length]).toEqual(['refused', 3]);
    expect(message).toContain(
      'mg1 is still a manager with newer state than a backup. If the swarm has no quorum, use belt swarm rebuild instead.',
    );
    expect(message).toContain('mg6 is a worker.');
    expect(message).toContain('belongs to cluster prod');
  });
});
