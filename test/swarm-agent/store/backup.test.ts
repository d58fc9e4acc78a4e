/** What a restored state preserves from the backed-up state. */
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { Backup } from '../../../src/schemas/backup-state.ts';
import { restoreChanges, takeBackup } from '../../../src/swarm-agent/store/backup.ts';
import { applyChange } from '../../../src/swarm-agent/store/changes.ts';
import type { Change } from '../../../src/swarm-agent/store/commands.ts';
import { joinedWith, wasRemoved } from '../../../src/swarm-agent/store/machine-keys.ts';
import type { SealedText } from '../../../src/swarm-agent/store/records.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';
import { newNode } from './new-node.ts';

const [NODE, SELF] = ['a'.repeat(32), 'b'.repeat(32)];

function stateOf(changes: readonly Change[]): ReplicatedState {
  const state = new ReplicatedState();
  for (const change of changes) applyChange(state.tables, { index: 1, at: 0 }, change);
  return state;
}

/** The state after `before`, a backup, its restore, and `after`. */
function restored(before: readonly Change[], after: readonly Change[]): ReplicatedState['tables'] {
  const state = stateOf([
    { type: 'cluster.init', clusterId: 'c'.repeat(32), name: 'shop' },
    { type: 'authority.set', authority: { generation: 1, phase: 'steady', roots: [''], key: '' as SealedText } },
    ...before,
  ]);
  const backup = v.parse(Backup, takeBackup(state, 0, 0));
  return stateOf([...restoreChanges(backup, { id: SELF, name: 'mg9' }), ...after]).tables;
}

test('removing a worker after a restore revokes its machine certificate and its key', () => {
  const certificate = {
    serial: 'f1',
    name: 'web1',
    role: 'machine',
    fingerprint: '',
    issuedAt: 0,
    notAfter: 9,
  } as const;
  const tables = restored(
    [
      { type: 'node.add', node: newNode(NODE, { name: 'web1' }) },
      { type: 'certificate.issued', certificate },
      ...joinedWith(NODE, { key: 'd1', serial: 'f1' }),
    ],
    [{ type: 'node.remove', node: NODE }],
  );
  expect([tables.revocations.has('f1'), wasRemoved(tables, 'd1')]).toEqual([true, true]);
});
