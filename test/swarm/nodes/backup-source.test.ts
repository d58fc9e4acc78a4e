/** Which manager a backup is copied from. */
import * as fc from '../../property.ts';
import { describe, expect, test } from 'vitest';

import { canSpare, dockerManagers, type DockerManager, rankSources } from '../../../src/swarm/nodes/backup-source.ts';

const manager = (machine: string, overrides: Partial<DockerManager> = {}): DockerManager => ({
  machine,
  nodeId: machine,
  address: '10.0.0.1',
  isLeader: false,
  reachable: true,
  ...overrides,
});
const [mg0, mg1, mg2] = [manager('mg0', { isLeader: true }), manager('mg1'), manager('mg2')];

describe('the source manager', () => {
  test.each<[string, DockerManager[], string | null, string | null, string[]]>([
    ['a follower in both belt and Docker', [mg0, mg1, mg2], 'mg1', null, ['mg2', 'mg1', 'mg0']],
    ['not the previous source', [mg0, mg1, mg2], 'mg0', 'mg1', ['mg2', 'mg1', 'mg0']],
    ['the previous source in preference to a leader', [mg0, mg1], 'mg0', 'mg1', ['mg1', 'mg0']],
    ['never an unreachable manager', [mg0, { ...mg1, reachable: false }], null, null, ['mg0']],
    ['the only manager', [mg0], 'mg0', 'mg0', ['mg0']],
  ])('is %s', (_what, managers, leader, last, ranked) =>
    expect(rankSources({ managers, leader, last }).map(({ machine }) => machine)).toEqual(ranked),
  );

  test('is never the previous source while another follower is available', () =>
    fc.assert(
      fc.property(fc.integer({ min: 3, max: 9 }), fc.nat(), fc.nat(), fc.nat(), (count, lead, agents, last) => {
        const managers = Array.from({ length: count }, (_, at) => manager(`m${at}`, { isLeader: at === lead % count }));
        const [first] = rankSources({ managers, leader: `m${agents % count}`, last: `m${last % count}` });
        expect(first?.isLeader).toBe(false);
        if (count > 3) expect(first?.machine).not.toBe(`m${last % count}`);
      }),
    ));

  test('can be stopped if the others have quorum without it', () =>
    expect([[mg0], [mg0, mg1], [mg0, mg1, mg2], [mg0, mg1, { ...mg2, reachable: false }]].map(canSpare)).toEqual([
      false,
      false,
      true,
      false,
    ]));

  test('is read from Docker’s node list, without workers and unknown nodes', () => {
    const list = [
      { ID: 'a', ManagerStatus: { Addr: '10.0.0.5:2377', Reachability: 'reachable', Leader: true } },
      { ID: 'b' },
      { ID: 'c', ManagerStatus: { Addr: '10.0.0.6:2377', Reachability: 'unreachable' } },
    ];
    const names = new Map([
      ['a', 'mg0'],
      ['b', 'node1'],
    ]);
    expect(dockerManagers(list, names)).toEqual([
      { machine: 'mg0', nodeId: 'a', address: '10.0.0.5', isLeader: true, reachable: true },
    ]);
  });
});
