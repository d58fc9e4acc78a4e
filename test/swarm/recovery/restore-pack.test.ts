/** A backup of a large cluster and its history fits the size limits of the backup and restore calls. */
import { randomBytes } from 'node:crypto';
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { packForRestore } from '../../../src/swarm/recovery/restore-pack.ts';
import { packBackup, unpackBackup } from '../../../src/swarm-agent/protocol/backup.ts';
import type { Backup } from '../../../src/schemas/backup-state.ts';
import { NODE_CALLS } from '../../../src/swarm-agent/protocol/node-calls.ts';
import { restoreChanges } from '../../../src/swarm-agent/store/backup.ts';
import { newNode } from '../../swarm-agent/store/new-node.ts';

const noise = randomBytes(3_000_000).toString('hex');
let used = 0;
const hex = (digits: number): string => noise.slice(used, (used += digits));

/** A worker that has renewed its certificate once. `revokedAt` is the time of its removal. */
function worker(name: string, revokedAt: number | null) {
  const id = hex(32);
  const issued = (name: string, role: 'machine' | 'worker') => {
    const issuedAt = 1_800_000_000_000 + Number.parseInt(hex(7), 16);
    return { serial: hex(32), name, role, fingerprint: hex(64), issuedAt, notAfter: issuedAt + 2_592e6, revokedAt };
  };
  const certificates = [issued(name, 'machine'), issued(id, 'worker'), issued(id, 'worker')] as const;
  const facts = newNode(id, { name, dockerId: hex(32), certificate: certificates[2] });
  const joinedWith = { key: hex(64), serial: certificates[0].serial };
  return { node: { ...facts, availability: 'active', labels: {}, joinedWith } as const, certificates };
}

test('keeps every revocation of 5,000 nodes that were all replaced within a month', async () => {
  const all = Array.from({ length: 10_000 }, (_, at) => worker(`web${at % 5000}`, at < 5000 ? null : 1));
  const backup: Backup = {
    ...{
      clusterId: hex(32),
      clusterName: 'shop',
      epoch: 0,
      index: 0,
      takenAt: '',
      root: '',
      generation: 1,
      mesh: null,
    },
    nodes: all.slice(0, 5000).map(({ node }) => node),
    certificates: all.flatMap(({ certificates }) => certificates),
  };
  const [whole, packed] = await Promise.all([packBackup(backup), packForRestore(backup)]);
  expect.soft(v.is(NODE_CALLS['node.backup'].result, { backup: whole })).toBe(true);
  expect(v.is(NODE_CALLS['node.restore'].params, { backup: packed, epoch: 1 })).toBe(true);
  const others = (from: Backup): string[] =>
    restoreChanges(from, { id: '', name: 'mg0' }).flatMap((change) => {
      if (change.type === 'node.add') return change.node.id;
      return change.type === 'node.revoke' ? change.node : change.type === 'certificate.revoke' ? change.serial : [];
    });
  expect(others(await unpackBackup(packed)).join()).toBe(others(backup).join());
});
