/** The dashboard's pure views, on observations that are incomplete. */
import { expect, test } from 'vitest';

import { dayOf, timestamp } from '../../dashboard/format.ts';
import { countNodes, describeCounts } from '../../dashboard/states.ts';
import { BeltError } from '../../src/errors.ts';
import { RECOVER } from '../../src/hint.ts';
import { detailsOf } from '../../src/operations/dashboard/view/details.ts';
import { nodeViews } from '../../src/operations/dashboard/view/nodes.ts';
import { backupOf, groupViews, quorumView } from '../../src/operations/dashboard/view/overview.ts';
import { ownProblems } from '../../src/operations/dashboard/view/problems.ts';
import { warning } from '../../src/planning/problems/problem.ts';
import { quorumError } from '../../src/planning/swarm/survey.ts';

const MANAGERS = ['mg0', 'mg1', 'mg2'];
const GB = 1e9;
const LOAD = {
  ...{ cpus: 1, cpuPercent: 1, memoryBytes: GB, memoryTotalBytes: 4 * GB, tasks: [] },
  // The file system reserves 5 GB for root.
  ...{ diskBytes: 94 * GB, diskTotalBytes: 100 * GB, diskFreeBytes: GB },
};

const surveyOf = (reachable, more = {}) => ({
  voters: MANAGERS.map((name) => ({ name, voter: true })),
  ...{ reachable, left: [], wrong: [], leader: null, ...more },
});

function observe(known = {}) {
  const machines = Object.fromEntries([...MANAGERS, 'web1'].map((name) => [name, { name, status: 'active' }]));
  const usage = { nodes: new Map(), failures: new Map(), history: () => [] };
  return { machines: { machines }, managers: null, nodes: null, groups: null, usage, ...known };
}

function problemsOf(observed) {
  const errors = { machines: null, managers: null, services: null };
  const nodes = nodeViews(observed, false);
  return ownProblems({ observed, nodes, quorum: quorumView(observed.managers), errors, isReader: false });
}

test('a machine is only outside the swarm if the managers have listed the nodes without it', () => {
  const survey = surveyOf([]);
  const observed = observe({ managers: { survey, status: null, error: quorumError(survey) } });
  observed.usage.nodes.set('web1', LOAD);

  expect(nodeViews(observed, false).at(-1)).toMatchObject({ role: 'unknown', state: 'responding' });
  expect(nodeViews({ ...observed, nodes: { nodes: [] } }, false).at(-1)).toMatchObject({ role: 'machine' });
});

test('nodes that have not been read are counted as unknown', () => {
  const groups = { groups: [{ name: 'web', role: 'worker', desired: 1 }], owners: new Map([['web1', 'web']]) };
  const observed = observe({ groups });
  const summary = () => describeCounts(countNodes(nodeViews(observed, false))).join(' ');
  expect(summary().trim()).toBe('Unknown');
  expect(groupViews(observed, nodeViews(observed, false))).toMatchObject([{ ready: 0, unknown: 1 }]);

  observed.managers = { survey: surveyOf(['mg0']), status: null, error: new BeltError('timeout', 'Timed out') };
  expect(summary()).toBe('1 up, 2 down, 1 unknown');
  expect(quorumView(observed.managers).survives).toBeNull();

  observed.usage.nodes.set('web1', LOAD);
  expect(summary()).toBe('2 of 4 up');
});

test.each([
  ['The swarm has lost quorum', ['mg0']],
  ['No manager answers', []],
])('frozen managers are reported as "%s", with belt recover first', (title, reachable) => {
  const frozen = new BeltError('timeout', 'The machine accepted the connection');
  const survey = surveyOf(reachable, { failures: new Map(MANAGERS.map((name) => [name, frozen])) });
  expect(quorumError(survey).message).toMatch(new RegExp(`^${title}: .*Timed out`));
  expect(quorumError(survey).next).toMatch(/^belt recover/);

  for (const error of [quorumError(survey), frozen]) {
    const [problem] = problemsOf(observe({ managers: { survey, status: null, error } }));
    expect([problem.title, problem.commands[0]]).toEqual([title, 'belt recover']);
  }
});

test('no problem denies a leader that the page names', () => {
  const survey = surveyOf(MANAGERS, { leader: 'mg0' });
  const managers = { survey, status: null, error: new BeltError('timeout', 'Timed out') };
  const checks = { problems: [warning('agent/mg1/no-leader', 'mg1: the managers have no leader', RECOVER)] };

  const titles = problemsOf(observe({ managers, checks })).map(({ title }) => title);
  expect(titles).toEqual(['Failed to read the status from the leader mg0']);
});

test('a disk has the figures of df', () => {
  const observed = observe();
  observed.usage.nodes.set('web1', LOAD);

  expect(nodeViews(observed, false).at(-1).load.disk).toBe(99);
  expect(problemsOf(observed)).toMatchObject([{ id: 'disk/web1' }]);
  const { facts } = detailsOf(observed, { kind: 'node', name: 'web1' });
  expect(facts).toContainEqual(['Disk', '94GB of 100GB (99%), 1GB available']);
});

test('a machine that is off and outside the swarm is only offered a start', () => {
  const observed = observe({ nodes: { nodes: [] } });
  observed.machines.machines.web1.status = 'off';

  const { commands } = detailsOf(observed, { kind: 'node', name: 'web1' });
  expect(commands).toEqual([['Start the machine', 'belt start web1']]);
});

test('a time has its date, unless it is from today', () => {
  const today = dayOf(new Date(2027, 0, 10, 0, 5).getTime());

  expect(timestamp(new Date(2027, 0, 10, 0, 1).getTime(), today)).toBe('00:01:00');
  expect(timestamp(new Date(2027, 0, 9, 23, 59).getTime(), today)).toBe('2027-01-09 23:59:00');
});

test('the overview does not count a backup that is damaged or deleted', () => {
  const schedule = { state: { lastComplete: { id: 'new', takenAt: 2 }, schedule: null, run: null, problem: null } };
  const listed = (status) => [
    { name: 'new', at: 2, status },
    { name: 'old', at: 1, status: 'complete' },
  ];
  const checks = { problems: [warning('backup/missing', 'deleted', RECOVER)] };
  const timeWith = (sources) => backupOf(observe({ schedule, ...sources }), 3).at;

  expect(timeWith({ backups: listed('complete') })).toBe(2);
  expect(timeWith({ backups: listed('damaged') })).toBe(1);
  expect(timeWith({ checks })).toBeNull();
});
