import { setImmediate as turn } from 'node:timers/promises';

import { expect, test } from 'vitest';

import { MeshFollower, type MeshFollowerOptions } from '../../../src/swarm-agent/mesh/follower.ts';
import { ManualClock } from '../../clock.ts';
import { keyOf, MemoryLink } from './memory-link.ts';

const PLACE = { address: '100.71.0.1', subnet: '100.71.0.0/16', phase: 'used' } as const;
const UPDATE = { ...PLACE, epoch: 1, after: 0, upTo: 5, members: [] };

interface FollowerFixtureOptions extends Pick<MeshFollowerOptions, 'link' | 'clock'> {
  readonly nodes: number;
  /** The membership revision that the node was notified of. */
  readonly mesh?: number;
  readonly report?: MeshFollowerOptions['report'];
}

/** A worker's follower. Its leader has no updates unless `report` returns some. */
function startFollower({
  nodes,
  mesh = 5,
  report = () => Promise.resolve(UPDATE),
  ...ports
}: FollowerFixtureOptions): MeshFollower {
  return new MeshFollower({
    ...ports,
    identity: {
      node: { membership: { mesh, epoch: 1, nodes } },
      config: { networks: [], publicIpv4: null },
      role: 'worker',
    } as unknown as MeshFollowerOptions['identity'],
    random: () => 0.5,
    log: () => undefined,
    report,
    engineWaits: () => false,
    onPhaseChange: () => undefined,
  });
}

test('reconfigures the interface four times per second during a stream of changes', async () => {
  const clock = new ManualClock();
  const link = new MemoryLink('node0');
  let created = 0;
  const set = link.set;
  link.set = (setup) => {
    created += 1;
    return set(setup);
  };
  const follower = startFollower({ link, clock, nodes: 5000 });
  await clock.pass(10_000);
  const before = created;
  const other = { address: '100.71.0.2', key: keyOf('b'), network: null, privateIpv4: null, publicIpv4: null };
  for (let upTo = 6; upTo < 1006; upTo += 1) {
    follower.receiveChange({ epoch: 1, after: upTo - 1, upTo, members: [other] });
    await turn();
    if (upTo % 10 === 0) await clock.pass(10);
  }
  // One second has passed. The node applies pushed changes without waiting for its turn among thousands.
  expect(created - before).toBeGreaterThan(2);
  expect(created - before).toBeLessThanOrEqual(5);
  void follower.stop();
});

test('stops paging if the leader’s member list never ends', async () => {
  const clock = new ManualClock();
  let requests = 0;
  const report: MeshFollowerOptions['report'] = ({ heard = 0 }) => {
    requests += 1;
    return Promise.resolve({ ...UPDATE, after: heard, upTo: heard + 1 });
  };
  const follower = startFollower({ link: new MemoryLink('node0'), clock, nodes: 5, mesh: 100_000, report });
  await turn();
  expect(requests).toBeGreaterThan(66);
  expect(requests).toBeLessThanOrEqual(100);
  void follower.stop();
});

test.each([
  [5, 'at every poll after the first', (polls: number) => polls - 1],
  [5000, 'every five minutes', () => 2],
])('an idle node in a cluster of %i reads its peers %s', async (nodes, _when, wanted) => {
  const clock = new ManualClock();
  const link = new MemoryLink('node0');
  const polls: boolean[] = [];
  link.repair = (peers) => Promise.resolve(polls.push(peers) < 0);
  const follower = startFollower({ link, clock, nodes });
  for (let passed = 0; passed < 660_000; passed += 1_000) await clock.pass(1_000);
  expect(polls.length).toBeGreaterThan(80);
  expect(polls.filter(Boolean)).toHaveLength(wanted(polls.length));
  void follower.stop();
});
