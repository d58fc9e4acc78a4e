import { expect, test } from 'vitest';

import { checkSteps } from '../../../src/planning/steps/check.ts';
import type { Fleet, FleetMember } from '../../../src/planning/steps/fleet.ts';
import { planMigration } from '../../../src/planning/steps/migrate.ts';

const member = (name: string): FleetMember => ({ name, datacenter: 'ec2:eu', alive: true });
const fleetOf = (managers: number, workers: number): Fleet => ({
  managers: Array.from({ length: managers }, (_, at) => member(`mg${at}`)),
  workers: Array.from({ length: workers }, (_, at) => member(`node${at}`)),
  leader: 'mg0',
});
const plan = (fleet: Fleet, overrides: Partial<Parameters<typeof planMigration>[1]> = {}) => {
  const names = [...fleet.managers, ...fleet.workers].map(({ name }) => name);
  const defaults = { idle: [], standIns: [], needsBootstrap: [], isSettled: true, drains: true, parallel: 2 };
  return planMigration(fleet, { to: 'mesh', names, due: names, ...defaults, ...overrides });
};

test('keeps both networks open while nodes migrate in batches, the leader last among the managers', () => {
  const steps = plan(fleetOf(3, 3), { needsBootstrap: ['mg0'] }).filter(
    ({ do: action }) => !['drain', 'activate'].includes(action),
  );
  expect(steps.map(({ do: action, on }) => `${action} ${on.join()}`)).toEqual([
    'bootstrap mg0',
    'open mg0,mg1,mg2,node0,node1,node2',
    'move node0',
    'move mg1',
    'move mg2',
    'lead mg1',
    'move mg0',
    'move node1,node2',
    'close mg0,mg1,mg2,node0,node1,node2',
  ]);
});

test.each([
  [1, 2],
  [2, 1],
  [3, 0],
  [3, 2],
  [5, 4],
])('%i managers and %i workers keep their quorum', (managers, workers) => {
  const fleet = fleetOf(managers, workers);
  const names = fleet.managers.map(({ name }) => name);
  expect(checkSteps({ managers: names, reachable: names, leader: 'mg0' }, plan(fleet))).toEqual([]);
});

test('completes a run that was killed before closing the old network, and does nothing after a finished run', () => {
  expect(plan(fleetOf(3, 1), { due: [], isSettled: false }).map(({ do: action }) => action)).toEqual(['open', 'close']);
  expect(plan(fleetOf(3, 1), { due: [] })).toEqual([]);
});

test('a single node migrates if its downtime is accepted', () => {
  expect(() => plan(fleetOf(1, 0))).toThrow(/lose quorum/);
  const steps = plan(fleetOf(1, 0), { allowsPair: true }).map(({ do: action }) => action);
  expect(steps).toEqual(['open', 'drain', 'move', 'activate', 'close']);
});

test('two nodes migrate if the loss of quorum is accepted, with the worker as a temporary manager', () => {
  expect(() => plan(fleetOf(1, 1))).toThrow(/lose quorum/);
  const steps = plan(fleetOf(1, 1), { allowsPair: true }).map(({ do: action, on }) => `${action} ${on.join()}`);
  expect(steps.filter((step) => /^(move|promote|demote)/.test(step))).toEqual([
    'move node0',
    'promote node0',
    'move mg0',
    'demote node0',
  ]);
});
