/** Journal entries for operations on thousands of nodes stay within the size limits of their calls. */
import * as v from 'valibot';
import { expect, test } from 'vitest';

import { StepList } from '../../../src/planning/steps/step.ts';
import { expandRanges } from '../../../src/range/expand.ts';
import { journalDecision } from '../../../src/swarm/records/journal.ts';
import { revertRecords, pendingRevertsIn } from '../../../src/swarm/records/pending-reverts.ts';
import { beginSurge } from '../../../src/swarm/tasks/surge.ts';
import { JOURNAL_CALLS } from '../../../src/swarm-agent/protocol/journal-calls.ts';
import type { JournalEntry } from '../../../src/schemas/journal-entry.ts';
import { runPlan } from '../../../src/workspace/run-plan.ts';
import { DockerServices } from '../../fakes/docker-services.ts';
import { leasedWorkspace } from '../../workspace/leased.ts';

const NAMES = expandRanges(['web[1:5000]']);

function createFixture() {
  const entries: JournalEntry[] = [];
  const started = {
    state: 'intended',
    by: null,
    says: '',
    intendedAt: new Date(0).toISOString(),
    endedAt: null,
  } as const;
  const cluster = async (call: string, params: unknown) => {
    if (call === 'journal.begin') entries.push({ ...v.parse(JOURNAL_CALLS[call].params, params), ...started });
  };
  return { entries, cluster: cluster as never };
}

test('truncates a reason that lists all nodes', async () => {
  const fixture = createFixture();
  await journalDecision(fixture, { action: 'pause', on: NAMES, why: NAMES.join() });
  expect(fixture.entries).toMatchObject([
    { subject: 'web[1:5000]', why: expect.stringMatching(/^web1,web2,/) as string },
  ]);
});

test('a drain records each node’s availability, even if every second node was paused', async () => {
  const fixture = createFixture();
  const originalAvailability = new Map(NAMES.map((name, at) => [name, at % 2 === 0 ? 'pause' : 'active'] as const));
  const { steps } = new StepList([], []).add('drain', NAMES, '');
  const journal = { swarm: fixture, recordOf: revertRecords(steps, originalAvailability) };
  await runPlan(leasedWorkspace(), { steps, actions: { drain: () => Promise.resolve() }, managers: null, journal });
  expect(
    new Map([...pendingRevertsIn(fixture.entries, [], 0).availability].map(([name, { was }]) => [name, was])),
  ).toEqual(originalAvailability);
});

test('records a surge for any number of nodes', async () => {
  const docker = new DockerServices().node('a').service('web', 1);
  const swarm = { ...createFixture(), engine: docker.engine.bind(docker) };
  await beginSurge(swarm, { id: 'web', name: 'web', from: 1, to: 2 }, expandRanges(['web[1:500]-eu']));
  expect(docker.services.get('web')?.replicas).toBe(2);
});
