/** How the replicated state stores scheduled backups. */
import { expect, test } from 'vitest';

import {
  storeBackupHistory,
  backupHistory,
  nextName,
  surplus,
} from '../../../src/swarm-agent/store/backup-schedule.ts';
import { applyChange } from '../../../src/swarm-agent/store/changes.ts';
import { Tables } from '../../../src/swarm-agent/store/tables.ts';

test('stores the maximum number of retained backups, and expires the oldest first', () => {
  const tables = new Tables();
  const backup = (hoursAgo: number) => {
    const at = 1_800_000_000_000 - hoursAgo * 3_600_000;
    const after = String(hoursAgo).padStart(16, '0');
    return { name: nextName({ good: [] }, at), at, bytes: 1e9, by: 'm'.repeat(63), after };
  };
  const older = Array.from({ length: 999 }, (_, at) => backup(at + 1));
  const stray = older.slice(0, 20).map(({ name }) => name);
  applyChange(
    tables,
    { index: 1, at: 0 },
    storeBackupHistory({ good: [backup(0), ...older], problem: 'x'.repeat(2000), stray }),
  );
  const history = backupHistory(tables);
  expect(history.good).toMatchObject([backup(0), ...older.map(({ name, after }) => ({ name, after }))]);
  expect(surplus({ keep: 1000 }, history)).toEqual([backup(999).name]);
});
