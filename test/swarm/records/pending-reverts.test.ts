/** The changes that a killed run has yet to revert, derived from the journal and later operator actions. */
import { expect, test } from 'vitest';

import { idleBefore } from '../../../src/operations/upgrade/upgrade-actions.ts';
import { planRoll, type Roll } from '../../../src/planning/steps/roll.ts';
import type { Action, Step } from '../../../src/planning/steps/step.ts';
import { journalDecision } from '../../../src/swarm/records/journal.ts';
import { runPlan } from '../../../src/workspace/run-plan.ts';
import { leasedWorkspace } from '../../workspace/leased.ts';
import {
  leftIdle,
  revertRecords,
  pendingRevertsIn,
  ownAvailability,
} from '../../../src/swarm/records/pending-reverts.ts';
import type { Availability } from '../../../src/swarm/client/nodes.ts';
import type { JournalEntry } from '../../../src/swarm-agent/protocol/journal-calls.ts';

const DAY = 86_400_000;
const member = (name: string) => ({ name, datacenter: 'a', alive: true });

/** A swarm in memory with its journal; each entry comes a millisecond after the last. */
function stage(managers: readonly string[], workers: readonly string[]) {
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
  const loans = (now = time) => pendingRevertsIn(entries, rows, now);
  /** Writes an entry as an operator's command does, or as the managers do for a role change. */
  const write = (action: string, on: readonly string[]) => journalDecision(swarm, { action, on, why: '' });
  /** Runs an upgrade until the first step that `fails` matches. */
  const roll = async (request: Partial<Roll>, fails: (step: Step) => boolean = () => false): Promise<void> => {
    const none = { names: [], idle: [], standIns: [], stepsDown: [], absent: [] };
    const steps = planRoll(fleet, {
      ...none,
      act: 'upgrade',
      why: '',
      parallel: 999,
      drains: true,
      force: false,
      ...request,
    });
    const own = ownAvailability(loans(), rows);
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
  const idle = (named: readonly string[] = []) => idleBefore({ loans: loans(), rows, fleet } as never, named, []);
  return { fleet, rows, set, rejoin, loans, write, roll, idle };
}
const atUpgrade = (step: Step): boolean => step.do === 'upgrade';

test('a command for other nodes reactivates a node that was left drained within the last day', async () => {
  const on = stage(['mg0'], ['a', 'b']);
  await on.roll({ names: ['a'] }, atUpgrade);
  // Pausing a group uses the same action name, but does not affect node availability.
  await on.write('pause', ['a']);
  expect(on.idle(['b'])).toEqual(['a']);
  expect(on.loans(2 * DAY).availability.size).toBe(0);
  await on.roll({ names: ['b'], idle: on.idle(['b']) });
  expect([on.loans().availability.size, on.rows.map(({ availability }) => availability)]).toEqual([
    0,
    ['active', 'active', 'active'],
  ]);
});

test('an unreachable drained node does not block a command for other nodes', async () => {
  const on = stage(['mg0'], ['a', 'b']);
  await on.roll({ names: ['a'] }, atUpgrade);
  Object.assign(on.fleet.workers[0] ?? {}, { alive: false });
  expect([on.idle(['b']), on.idle(['a']), leftIdle(on.loans(), on.rows)]).toEqual([[], ['a'], ['a']]);
});

test('keeps nodes drained or paused if an operator did that before or after the run', async () => {
  const on = stage(['mg0'], ['a', 'b', 'c', 'd', 'e']);
  on.set(['b'], 'drain');
  on.set(['c'], 'pause');
  // Twice: the second run sees the drain of the first.
  for (const _ of [1, 2])
    await on.roll({ names: ['a', 'b', 'c', 'd', 'e'] }, (step) => atUpgrade(step) && step.on.length > 1);
  await on.write('drain', ['d']);
  expect(on.idle()).toEqual(['c', 'e']);
  await on.roll({ idle: on.idle() });
  expect(on.rows.map(({ availability }) => availability)).toEqual([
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
  const on = stage(['mg0'], workers);
  await on.roll({ names: workers }, (step) => atUpgrade(step) && step.on.length > 1);
  expect(on.idle()).toEqual(workers.slice(1));
});

test('a worker that an upgrade promoted is a temporary manager until its role changes again', async () => {
  const on = stage(['mg0'], ['a', 'b', 'c']);
  await on.roll({ names: ['mg0'] }, atUpgrade);
  await on.write('promote', ['c']);
  expect(on.loans().standIns).toEqual(['a', 'b']);
  await on.write('demote', ['a']);
  await on.write('promote', ['a']);
  expect(on.loans().standIns).toEqual(['b']);
});

test('a worker that an operator promotes after a failed upgrade is not a temporary manager', async () => {
  const on = stage(['mg0'], ['a', 'b']);
  await on.roll({ names: ['mg0'] }, (step) => step.do === 'promote');
  await on.write('promote', ['a']);
  expect(on.loans().standIns).toEqual([]);
});

test('restores a manager that an upgrade demoted, but not one that an operator demoted', async () => {
  const names = ['mg0', 'mg1', 'mg2', 'mg3', 'mg4'];
  const on = stage(names, []);
  await on.roll({ names, stepsDown: names }, atUpgrade);
  await on.write('demote', ['mg4']);
  expect(on.loans().steppedDown).toEqual(['mg1']);
  await on.write('promote', ['mg1']);
  expect(on.loans().steppedDown).toEqual([]);
});

test('an operator’s drain cancels a pending revert, even if its nodes exceed one journal entry', async () => {
  const many = Array.from({ length: 400 }, (_, at) => `node${2 * at}`);
  const on = stage(['mg0'], many);
  await on.roll({ names: ['node798'] }, atUpgrade);
  expect(on.idle()).toEqual(['node798']);
  await on.write('drain', many);
  expect(on.idle()).toEqual([]);
});

test('a node that left and rejoined has no pending reverts', async () => {
  const on = stage(['mg0'], ['a', 'b', 'c']);
  on.set(['c'], 'drain');
  await on.roll({ names: ['c'] }, atUpgrade);
  await on.roll({ names: ['mg0'] }, atUpgrade);
  on.rejoin('a');
  on.rejoin('c');
  await on.roll({ names: ['c'] });
  expect([on.rows.at(-1)?.availability, on.loans().standIns]).toEqual(['active', ['b']]);
});

test('a node that the upgrade recreates gets its previous availability', async () => {
  const on = stage(['mg0'], ['a']);
  on.set(['a'], 'pause');
  await on.roll({ names: ['a'], act: 'create' }, (step) => step.do === 'label');
  on.rejoin('a');
  expect(ownAvailability(on.loans(), on.rows).get('a')).toBe('pause');
});

test('recognizes a temporary step regardless of its description', () => {
  const { fleet } = stage(['mg0'], ['a', 'b']);
  const request = { names: ['mg0'], act: 'upgrade', why: '', parallel: 1, drains: false, force: false } as const;
  const planned = planRoll(fleet, { ...request, idle: [], standIns: [], stepsDown: ['mg0'], absent: [] });
  const steps = planned.map((step) => ({ ...step, why: 'in other words' }));
  const actions = steps.map(revertRecords(steps, new Map())).flatMap((record) => record?.action ?? []);
  expect(actions).toEqual(['stand in', 'stand in', 'step down']);
});
