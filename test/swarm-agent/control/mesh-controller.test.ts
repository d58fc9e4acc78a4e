/** How the leader distributes mesh membership to thousands of nodes. */
import { expect, test } from 'vitest';

import { MeshController } from '../../../src/swarm-agent/control/mesh-controller.ts';
import type { RaftGroup } from '../../../src/swarm-agent/member/group.ts';
import { MeshPeers } from '../../../src/swarm-agent/mesh/peers.ts';
import { COMMAND_LEVEL, type Change, command } from '../../../src/swarm-agent/store/commands.ts';
import { phaseChange } from '../../../src/swarm-agent/store/mesh.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';
import { ManualClock } from '../../clock.ts';
import { keyOf } from '../mesh/memory-link.ts';
import { newNode } from '../store/new-node.ts';

const NODES = 2500;
const state = new ReplicatedState();
const apply = (change: Change): void => {
  const at = state.index + 1;
  expect(state.apply(at, command(`c${at}`, at, change))).toMatchObject({ ok: true });
};

test('a node receives thousands of members in pages, and later only changes', async () => {
  apply({ type: 'cluster.init', clusterId: 'c', name: 'c' });
  apply({ type: 'cluster.level', level: COMMAND_LEVEL });
  apply({ type: 'mesh.begin', subnet: '100.71.0.0/16' });
  for (let at = 0; at < NODES; at += 1) {
    apply({ type: 'node.add', node: newNode(`n${at}`) });
    apply({ type: 'mesh.key', node: `n${at}`, key: keyOf(`key${at}`) });
  }
  const group = { epoch: 1, state } as unknown as RaftGroup;
  const controller = new MeshController({
    group,
    clock: new ManualClock(),
    ready: () => true,
    peers: { call: () => Promise.reject(new Error('not asked')) },
  });

  const peers = new MeshPeers();
  const sendReport = async (applied: number, received: number): Promise<number> => {
    const update = await controller.report('n7', {
      key: keyOf('key7'),
      epoch: 1,
      applied,
      heard: received,
      packed: false,
    });
    expect(update.after).toBe(received);
    pageSizes.push(update.members.length);
    peers.applyUpdate(update, update.address, { networks: [], publicIpv4: null });
    return update.upTo;
  };
  const pageSizes: number[] = [];
  const all = await sendReport(0, await sendReport(0, await sendReport(0, 0)));
  expect(pageSizes).toEqual([1000, 1000, 500]);
  expect(peers.size).toBe(NODES - 1);
  // A node is not ready until it has applied the members to its interface.
  expect(controller.isMeshReady('n7')).toBe(false);
  expect(await sendReport(all, all)).toBe(all);
  expect(controller.isMeshReady('n7')).toBe(true);

  // A node that starts paging later also receives the change, after the shared sorted list.
  apply({ type: 'node.remove', node: 'n3' });
  await sendReport(all, all);
  expect(pageSizes.slice(3)).toEqual([0, 1]);
  expect([...peers].some(({ key }) => key === keyOf('key3'))).toBe(false);
  expect(peers.size).toBe(NODES - 2);
  const late = new MeshPeers();
  for (let part = 0; part < 4; part += 1) {
    const update = await controller.report('n8', {
      key: keyOf('key8'),
      epoch: 1,
      applied: 0,
      heard: late.upTo,
      packed: false,
    });
    late.applyUpdate(update, update.address, { networks: [], publicIpv4: null });
  }
  expect([late.upTo, late.size]).toEqual([state.index, NODES - 2]);

  // All workers get the same delta. They must fetch it if it is too large or engines are migrating.
  const { upTo } = peers;
  expect(controller.change(all, upTo)?.networks).toEqual([
    { network: null, packed: expect.stringMatching(/^ZEcABAAA/) },
  ]);
  expect(controller.change(all, upTo)?.networks).toBe(controller.change(all, upTo)?.networks);
  expect(controller.change(1, upTo)).toBeNull();
  apply(phaseChange('leaving'));
  expect(controller.change(upTo, state.index)).toBeNull();
});
