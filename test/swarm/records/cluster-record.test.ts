import * as v from 'valibot';
import { expect, test } from 'vitest';

import { BeltError, type ErrorCode } from '../../../src/errors.ts';
import { GroupState } from '../../../src/operations/declaration/group-state.ts';
import { ClusterRecord, type RecordClient } from '../../../src/swarm/records/cluster-record.ts';
import { isLeaseHeld } from '../../../src/swarm/records/lease.ts';
import { noteLostManagers, readLostManagers } from '../../../src/swarm/records/lost-managers.ts';
import { readPendingNodes } from '../../../src/swarm/records/pending-nodes.ts';
import { readRestarts } from '../../../src/swarm/records/restarts.ts';
import { NOTE_MAX } from '../../../src/swarm-agent/protocol/journal-calls.ts';

/** Managers that store one record, with compare-and-swap. */
function managers(text: string | null = null) {
  const stored = { text, revision: text === null ? 0 : 1 };
  const cluster = async (call: string, params: typeof stored) => {
    if (call === 'notes.read') return { ...stored };
    if (params.revision !== stored.revision) throw new BeltError('refused', 'changed');
    return { ...Object.assign(stored, { text: params.text, revision: stored.revision + 1 }) };
  };
  return { stored, cluster: cluster as RecordClient['cluster'] };
}
const failing = (code: ErrorCode): RecordClient => ({ cluster: () => Promise.reject(new BeltError(code, code)) });
const names = new ClusterRecord('names', v.array(v.string()), { empty: [] });

test('a record starts empty, is stored as JSON, and is written only when it changes', async () => {
  const swarm = managers();
  expect(await names.update(swarm, (all) => all)).toEqual([]);
  expect(swarm.stored).toEqual({ text: null, revision: 0 });
  await names.update(swarm, (all) => [...all, 'a']);
  await names.write(swarm, ['a'], swarm.stored);
  expect(swarm.stored).toEqual({ text: '["a"]', revision: 1 });
});

test('a write based on an outdated revision is refused', async () => {
  const swarm = managers('["a"]');
  await expect(names.write(swarm, ['b'], { revision: 0 })).rejects.toMatchObject({ code: 'refused' });
  expect(swarm.stored.text).toBe('["a"]');
});

test('a large value is compressed', async () => {
  const [swarm, large] = [managers(), ['a'.repeat(NOTE_MAX)]];
  await names.update(swarm, () => large);
  expect(swarm.stored.text).toMatch(/^~/);
  expect((await names.read(swarm))?.value).toEqual(large);
});

const readers = [
  readPendingNodes,
  readLostManagers,
  GroupState.read,
  (swarm: RecordClient) => readRestarts(swarm, ['a']),
];

test.each(['not json', '~not deflate', '7'])('invalid text (%s) is an error and is not overwritten', async (text) => {
  const swarm = managers(text);
  for (const use of [...readers, () => noteLostManagers(swarm, [])])
    await expect(use(swarm)).rejects.toMatchObject({ code: 'state_newer' });
  expect(swarm.stored).toEqual({ text, revision: 1 });
  expect(await isLeaseHeld(swarm)).toBe(true);
});

test('a failed read is an error', async () => {
  for (const read of [...readers, isLeaseHeld])
    await expect(read(failing('certificate'))).rejects.toMatchObject({ code: 'certificate' });
});

test('without quorum, a rebuild can be planned but the lost managers cannot be updated', async () => {
  expect(await readLostManagers(failing('no_quorum'))).toEqual({ lost: [] });
  await expect(noteLostManagers(failing('no_quorum'), [])).rejects.toMatchObject({ code: 'no_quorum' });
});
