/** The changes that a killed run has yet to revert, derived from the journal and later operator actions. */
import { expect, test } from 'vitest';

import { previouslyDrained } from '../../../src/operations/upgrade/upgrade-actions.ts';
import { planRoll, type Roll } from '../../../src/planning/steps/roll.ts';
import type { Action, Step } from '../../../src/planning/steps/step.ts';
import { journalDecision } from '../../../src/swarm/records/journal.ts';
import { runPlan } from '../../../src/workspace/run-plan.ts';
import { leasedWorkspace } from '../../workspace/leased.ts';
import {
  leftDrained,
  revertRecords,
  pendingRevertsIn,
  ownAvailability,
} from '../../../src/swarm/records/pending-reverts.ts';
import type { Availability } from '../../../src/swarm/client/nodes.ts';
import type { JournalEntry } from '../../../src/schemas/journal-entry.ts';

const DAY = 86_400_000;
const member = (name: string) => ({ name, datacenter: 'a', alive: true });

/** A swarm in memory with its journal; each entry comes a millisecond after the last. */
function createFixture(managers: readonly string[], workers: readonly string[]) {
  const entries: JournalEntry[] = [];
  let time = 0;
  const stamp = (): string => new Date((time += 1)).toISOString();
  const cluster = (call: string, params: JournalEntry): Promise<unknown> => {
    if (call === 'journal.begin') entries.unshift({ ...params, state: 'intended', intendedAt: stamp(), endedAt: null });
    else Object.assign(entries.find(({ id }) => id === params.id) ?? {}, params, { endedAt: stamp() });
    return Promise.resolve({});
  };
  const swarm = { cluster } as never;
  const fleet = { managers: managers.map(member), workers: workers.map(member), leader: managers[0] ?? null };
  const rows = [...managers, ...workers].map((name) => ({
    name,
    availability: 'active' as Availability,
    joinedAt: stamp(),
  }));
  const set = (names: readonly string[], availability: Availability): void => {
    for (const row of rows) if (names.includes(row.name)) row.availability = availability;
  };
  /** The node leaves without a journal entry, and its machine joins as a new node. */
  const rejoin = (name: string): void =>
    void Object.assign(rows.find((row) => row.name === name) ?? {}, { availability: 'active', joinedAt: stamp() });
  const pendingReverts = (now = time) => pendingRevertsIn(entries, rows, now);
  /** Writes an entry as an operator's command does, or as the managers do for a role change. */
  const write = (action: string, fixture: readonly string[]) =>
    journalDecision(swarm, { action, on: fixture, why: '' });
  /** Runs an upgrade until the first step that `fails` matches. */
  const roll = async (request: Partial<Roll>, fails: (step: Step) => boolean = () => false): Promise<void> => {
    const none = { names: [], idle: [], standIns: [], demoteFirst: [], absent: [] };
    const steps = planRoll(fleet, {
      ...none,
      act: 'upgrade',
      why: '',
      parallel: 999,
      drains: true,
      force: false,
      ...request,
    });
    const own = ownAvailability(pendingReverts(), rows);
    const operation: Action = async (step) => {
      if (fails(step)) throw new Error('it ends here');
      if (step.do === 'drain') set(step.on, 'drain');
      if (step.do === 'activate') for (const name of step.on) set([name], own.get(name) ?? 'active');
      if (step.do === 'promote' || step.do === 'demote') await write(step.do, step.on);
    };
    const actions = Object.fromEntries(steps.map((step) => [step.do, operation]));
    const journal = { swarm, recordOf: revertRecords(steps, own) };
    await runPlan(leasedWorkspace(), { steps, actions, managers: null, journal }).catch(() => undefined);
  };
  const idle = (named: readonly string[] = []) =>
    previouslyDrained({ pendingReverts: pendingReverts(), rows, fleet } as never, named, []);
  return { fleet, rows, set, rejoin, pendingReverts, write, roll, idle };
}
const atUpgrade = (step: Step): boolean => step.do === 'upgrade';

test('a command for other nodes reactivates a node that was left drained within the last day', async () => {
  const fixture = createFixture(['mg0'], ['a', 'b']);
  await fixture.roll({ names: ['a'] }, atUpgrade);
  // Pausing a group uses the same action name, but does not affect node availability.
  await fixture.write('pause', ['a']);
  expect(fixture.idle(['b'])).toEqual(['a']);
  expect(fixture.pendingReverts(2 * DAY).availability.size).toBe(0);
  await fixture.roll({ names: ['b'], idle: fixture.idle(['b']) });
  expect([fixture.pendingReverts().availability.size, fixture.rows.map(({ availability }) => availability)]).toEqual([
    0,
    ['active', 'active', 'active'],
  ]);
});

test('an unreachable drained node does not block a command for other nodes', async () => {
  const fixture = createFixture(['mg0'], ['a', 'b']);
  await fixture.roll({ names: ['a'] }, atUpgrade);
  Object.assign(fixture.fleet.workers[0] ?? {}, { alive: false });
  expect([fixture.idle(['b']), fixture.idle(['a']), leftDrained(fixture.pendingReverts(), fixture.rows)]).toEqual([
    [],
    ['a'],
    ['a'],
  ]);
});

test('keeps nodes drained or paused if an operator did that before or after the run', async () => {
  const fixture = createFixture(['mg0'], ['a', 'b', 'c', 'd', 'e']);
  fixture.set(['b'], 'drain');
  fixture.set(['c'], 'pause');
  // Twice: the second run sees the drain of the first.
  for (const _ of [1, 2])
    await fixture.roll({ names: ['a', 'b', 'c', 'd', 'e'] }, (step) => atUpgrade(step) && step.on.length > 1);
  await fixture.write('drain', ['d']);
  expect(fixture.idle()).toEqual(['c', 'e']);
  await fixture.roll({ idle: fixture.idle() });
  expect(fixture.rows.map(({ availability }) => availability)).toEqual([
    'active',
    'active',
    'drain',
    'pause',
    'drain',
    'active',
  ]);
});

test('reverts a step for all its nodes, even if they exceed one journal entry', async () => {
  const workers = Array.from({ length: 400 }, (_, at) => `node${at * 2 + 1000}`);
  const fixture = createFixture(['mg0'], workers);
  await fixture.roll({ names: workers }, (step) => atUpgrade(step) && step.on.length > 1);
  expect(fixture.idle()).toEqual(workers.slice(1));
});

test('a worker that an upgrade promoted is a temporary manager until its role changes again', async () => {
  const fixture = createFixture(['mg0'], ['a', 'b', 'c']);
  await fixture.roll({ names: ['mg0'] }, atUpgrade);
  await fixture.write('promote', ['c']);
  expect(fixture.pendingReverts().standIns).toEqual(['a', 'b']);
  await fixture.write('demote', ['a']);
  await fixture.write('promote', ['a']);
  expect(fixture.pendingReverts().standIns).toEqual(['b']);
});

test('a worker that an operator promotes after a failed upgrade is not a temporary manager', async () => {
  const fixture = createFixture(['mg0'], ['a', 'b']);
  await fixture.roll({ names: ['mg0'] }, (step) => step.do === 'promote');
  await fixture.write('promote', ['a']);
  expect(fixture.pendingReverts().standIns).toEqual([]);
});

test('restores a manager that an upgrade demoted, but not one that an operator demoted', async () => {
  const names = ['mg0', 'mg1', 'mg2', 'mg3', 'mg4'];
  const fixture = createFixture(names, []);
  await fixture.roll({ names, demoteFirst: names }, atUpgrade);
  await fixture.write('demote', ['mg4']);
  expect(fixture.pendingReverts().temporarilyDemoted).toEqual(['mg1']);
  await fixture.write('promote', ['mg1']);
  expect(fixture.pendingReverts().temporarilyDemoted).toEqual([]);
});

test('an operator’s drain cancels a pending revert, even if its nodes exceed one journal entry', async () => {
  const many = Array.from({ length: 400 }, (_, at) => `node${2 * at}`);
  const fixture = createFixture(['mg0'], many);
  await fixture.roll({ names: ['node798'] }, atUpgrade);
  expect(fixture.idle()).toEqual(['node798']);
  await fixture.write('drain', many);
  expect(fixture.idle()).toEqual([]);
});

test('a node that left and rejoined has no pending reverts', async () => {
  const fixture = createFixture(['mg0'], ['a', 'b', 'c']);
  fixture.set(['c'], 'drain');
  await fixture.roll({ names: ['c'] }, atUpgrade);
  await fixture.roll({ names: ['mg0'] }, atUpgrade);
  fixture.rejoin('a');
  fixture.rejoin('c');
  await fixture.roll({ names: ['c'] });
  expect([fixture.rows.at(-1)?.availability, fixture.pendingReverts().standIns]).toEqual(['active', ['b']]);
});

test('a node that the upgrade recreates gets its previous availability', async () => {
  const fixture = createFixture(['mg0'], ['a']);
  fixture.set(['a'], 'pause');
  await fixture.roll({ names: ['a'], act: 'create' }, (step) => step.do === 'label');
  fixture.rejoin('a');
  expect(ownAvailability(fixture.pendingReverts(), fixture.rows).get('a')).toBe('pause');
});

test('recognizes a temporary step regardless of its description', () => {
  const { fleet } = createFixture(['mg0'], ['a', 'b']);
  const request = { names: ['mg0'], act: 'upgrade', why: '', parallel: 1, drains: false, force: false } as const;
  const planned = planRoll(fleet, { ...request, idle: [], standIns: [], demoteFirst: ['mg0'], absent: [] });
  const steps = planned.map((step) => ({ ...step, why: 'in other words' }));
  const actions = steps.map(revertRecords(steps, new Map())).flatMap((record) => record?.action ?? []);
  expect(actions).toEqual(['stand in', 'stand in', 'step down']);
});
