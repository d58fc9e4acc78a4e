/** Listing the journal, and closing entries that a killed run left open. */
import { expect, test } from 'vitest';

import {
  detailText,
  journalEntries,
  closeInterruptedEntries,
  readDetail,
} from '../../../src/swarm-agent/control/journal.ts';
import { type Change, command } from '../../../src/swarm-agent/store/commands.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';

function journalOf(changes: readonly Change[]): ReplicatedState {
  const state = new ReplicatedState();
  const all: Change[] = [{ type: 'cluster.init', clusterId: 'c'.repeat(32), name: 'c' }, ...changes];
  for (const [at, change] of all.entries())
    expect(state.apply(at + 1, command(`r${at}`, at * 1000, change)).ok).toBe(true);
  return state;
}
const begin = (operation: string, kind: string, subject: string): Change => {
  const detail = detailText({ actor: 'operator alice', why: 'since', keeps: '{"managers":3}' });
  return { type: 'operation.intend', operation, kind, subject, detail };
};

test('lists entries newest first, with their actor and saved state', () => {
  const state = journalOf([begin('a', 'drain', 'node1'), begin('b', 'swarm remove', 'mg1')]);
  expect(journalEntries(state, 1)).toEqual([
    {
      id: 'b',
      action: 'swarm remove',
      subject: 'mg1',
      state: 'intended',
      by: 'operator alice',
      why: 'since',
      says: '',
      keeps: '{"managers":3}',
      intendedAt: '1970-01-01T00:00:02.000Z',
      endedAt: null,
    },
  ]);
});

test('reports a removed node by its former name', () => {
  const detail = detailText({ actor: null, name: 'mg3' });
  const state = journalOf([{ type: 'operation.intend', operation: 'a', kind: 'promote', subject: 'eae13b', detail }]);
  expect(journalEntries(state, 1)).toMatchObject([{ action: 'promote', subject: 'mg3' }]);
});

test('a rerun closes only the entries that its previous run left open', () => {
  const state = journalOf([begin('a', 'drain', 'node1'), begin('b', 'drain', 'node2'), begin('c', 'reboot', 'node1')]);
  const [end, ...more] = closeInterruptedEntries(state, 'drain', 'node1');
  expect(more).toEqual([]);
  expect(state.apply(9, command('end', 9000, end as Change)).ok).toBe(true);
  expect(journalEntries(state, 9).map(({ id, state: now }) => `${id} ${now}`)).toEqual([
    'c intended',
    'b intended',
    'a failed',
  ]);
  expect(closeInterruptedEntries(state, 'drain', 'node1')).toEqual([]);
});

test('tolerates entry details from another release', () => {
  const nothing = { why: '', says: '', keeps: '', name: '' };
  expect(readDetail('{"actor":"operator bob"}')).toEqual({ actor: 'operator bob', ...nothing });
  for (const text of ['', '{', '7', '{"actor":7}']) expect(readDetail(text).actor).toBeNull();
});
