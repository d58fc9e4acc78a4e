/** Which machine has a name, for each combination of sources. */
import { describe, expect, test } from 'vitest';

import { machineUid } from '../../../src/machines/identity.ts';
import { mergeFleet } from '../../../src/planning/machines/fleet.ts';
import { reconcileInventory } from '../../../src/planning/machines/inventory.ts';
import { record } from '../../../src/state/machine-records.ts';
import { emptyState } from '../../../src/state/state.ts';

const pin = (key, source = 'first-sight') => ({ keys: [`ssh-ed25519 ${key}`], source, pinnedAt: '2026' });
const machine = (day, more = {}) => ({
  ...{ name: 'web1', driver: 'ec2', id: `i-${day}`, status: 'active', createdAt: `2026-01-0${day}`, region: 'a' },
  ...{ publicIpv4: `192.0.2.${day}`, privateIpv4: null, size: 's', memoryMb: 1, tags: {}, ...more },
});
const entry = (of, hostKey = pin('B')) => ({ machine: of, hostKey, agentKey: 'agent', removedAt: null });
const tombstone = (of) => ({ machine: of, hostKey: null, agentKey: null, removedAt: 1 });
const listing = (...machines) => [{ driver: machines[0]?.driver ?? 'ec2', machines, down: [] }];
const OUTAGE = [{ driver: 'ec2', machines: [], down: [{ driver: 'ec2', region: null }] }];

function reconcile({ own, ownKey = pin('A'), shared, isNode = true, clouds = 'not asked', adopts = true, ...folder }) {
  return reconcileInventory({
    folder: {
      machines: own ? { web1: own } : {},
      hostKeys: own && ownKey ? { web1: ownKey } : {},
      orders: {},
      removed: new Set(),
      agentKeyOf: () => (own ? 'own agent' : undefined),
      ...folder,
    },
    cluster: shared ? { shared: [shared], nodes: new Set(isNode ? ['web1'] : []) } : null,
    clouds,
    adopts,
  });
}
const changesOf = (sources) => reconcile(sources).changes;

describe.each([
  ['unique IDs', {}],
  ['IDs that are names', { driver: 'azure', id: 'web1' }],
  ['a reclaimed host', { driver: 'generic', id: '192.0.2.1:22', tags: { 'belt.spec': 'x' } }],
])('with %s', (_title, more) => {
  const old = machine(1, more);
  const next = machine(2, more);

  test.each(['not asked', 'no answer', listing(next), listing(old)].map((clouds) => ({ clouds })))(
    'a replacement comes with its own keys (%#)',
    ({ clouds }) => {
      expect(reconcile({ own: old, shared: entry(next), clouds })).toMatchObject({
        changes: [{ kind: 'replaced', machine: next, hostKey: pin('B'), agentKey: 'agent' }],
        conflicts: [],
      });
    },
  );

  test('a replacement that only the cloud knows inherits no key', () => {
    for (const shared of [undefined, entry(old)])
      expect(changesOf({ own: old, shared, clouds: listing(next) })).toMatchObject([
        { kind: 'replaced', machine: next, hostKey: null, agentKey: null },
      ]);

    const state = { ...emptyState('c', '', ''), machines: { web1: old }, hostKeys: { web1: pin('A') } };
    expect(mergeFleet(state, listing(next)).strangers).toEqual([next]);
    record(state, next);
    expect(state.hostKeys).toEqual({});
  });

  test('the records of a restored backup do not undo a replacement', () => {
    for (const shared of [entry(old), tombstone(old)]) expect(changesOf({ own: next, shared })).toEqual([]);
  });

  test('a machine is gone after its own or its successor’s removal, also while a list lags', () => {
    for (const removed of [old, next])
      for (const clouds of ['not asked', listing(removed)])
        expect(changesOf({ own: old, shared: tombstone(removed), clouds })).toMatchObject([{ kind: 'gone' }]);
  });

  test('a machine that was removed without quorum does not return', () => {
    expect(changesOf({ shared: entry(old), removed: new Set([machineUid(old)]) })).toEqual([]);
  });
});

const own = machine(1);

test('a shared key is taken only if none is pinned, or only a temporary one', () => {
  const shared = entry(own, pin('B', 'bootstrap'));
  for (const ownKey of [null, pin('A', 'injected')])
    expect(changesOf({ own, ownKey, shared })).toMatchObject([{ kind: 'keys', hostKey: shared.hostKey }]);
  expect(reconcile({ own, shared })).toMatchObject({ changes: [], conflicts: ['web1'] });
});

test('a host that was removed and added again has the key of its new installation', () => {
  const host = { driver: 'generic', id: 'h:22' };
  const sources = { own: machine(1, host), shared: entry(machine(2, host)), clouds: listing(machine(1, host)) };
  expect(changesOf(sources)).toMatchObject([{ kind: 'updated', machine: machine(2, host), hostKey: pin('B') }]);
});

test('the cloud decides about a shared machine that is not a node', () => {
  const spare = { shared: entry(own), isNode: false, adopts: false };
  expect(reconcile(spare)).toMatchObject({ changes: [], undecided: [own] });
  expect(changesOf({ ...spare, clouds: listing() })).toEqual([]);
  for (const clouds of [listing(own), 'no answer', OUTAGE])
    expect(changesOf({ ...spare, clouds })).toMatchObject([{ kind: 'added' }]);
  // Nothing would reveal another machine at its address.
  expect(changesOf({ ...spare, shared: entry(own, null), clouds: 'no answer' })).toEqual([]);
});

test('the cloud decides between two addresses, and the cluster if the cloud is unavailable', () => {
  const moved = { ...own, publicIpv4: '192.0.2.9' };
  const sources = { own, shared: entry(moved, pin('A')) };
  expect(reconcile(sources).undecided).toEqual([moved]);
  expect(changesOf({ ...sources, clouds: listing(own) })).toEqual([]);
  for (const clouds of [listing(moved), 'no answer'])
    expect(changesOf({ ...sources, clouds })).toMatchObject([{ kind: 'updated', machine: moved }]);
});

test('a record survives an empty list, an outage and a duplicate', () => {
  const elsewhere = listing(machine(2, { driver: 'hetzner' }));
  for (const clouds of [listing(), OUTAGE, [...OUTAGE, ...elsewhere], listing(machine(2), own)])
    expect(changesOf({ own, clouds })).toEqual([]);
});

test('a listed machine is left to doctor, or to the create that ordered it', () => {
  const clouds = listing(machine(1, { tags: { 'belt.order': 'o' } }));
  expect(changesOf({ clouds })).toMatchObject([{ kind: 'added' }]);
  expect(changesOf({ clouds, adopts: false })).toEqual([]);
  expect(changesOf({ clouds, orders: { o: {} } })).toEqual([]);
});

test('reports which sources answered', () => {
  expect(reconcile({ shared: entry(own), clouds: listing() }).answered).toEqual({ managers: true, clouds: true });
  for (const clouds of ['not asked', 'no answer', OUTAGE])
    expect(reconcile({ clouds }).answered).toEqual({ managers: false, clouds: false });
});
