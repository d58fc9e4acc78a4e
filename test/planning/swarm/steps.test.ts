/** The steps that `--dry-run` shows for swarm operations. The plan checker also validates each plan. */
import { describe, expect, test } from 'vitest';
import type { Machine } from '../../../src/machines/machine.ts';
import { checkSteps } from '../../../src/planning/steps/check.ts';
import type { Step } from '../../../src/planning/steps/step.ts';
import { planForm } from '../../../src/planning/swarm/form-plan.ts';
import type { RebuildPlan } from '../../../src/planning/recovery/rebuild-plan.ts';
import { rebuildSteps } from '../../../src/planning/recovery/steps.ts';
import { leaveSteps } from '../../../src/planning/swarm/leave-steps.ts';
import { formSteps, joinSteps } from '../../../src/planning/swarm/join-steps.ts';
import type { SeenManager, Survey } from '../../../src/planning/swarm/survey.ts';
import { judgeLoss } from '../../../src/planning/topology/quorum.ts';
import { parseTopology } from '../../../src/planning/topology/parse.ts';
import * as fc from '../../property.ts';

const NAMES = ['m0', 'm1', 'm2', 'm3', 'm4'];
const member = (name: string): SeenManager => ({
  id: name,
  name,
  address: `${name}:2378`,
  voter: true,
  datacenter: '',
});
const machine = (name: string, datacenter = 'a'): Machine => ({ name, datacenter }) as Machine;
const surveyOf = (voters: readonly string[], reachable: readonly string[], leader: string | null): Survey => ({
  voters: voters.map(member),
  reachable,
  left: [],
  leader,
  epoch: 0,
  wrong: [],
  agreed: true,
});
const summarize = (steps: readonly Step[]): string[] =>
  steps.map((step) => `${step.do}${step.as === undefined ? '' : ` as ${step.as}`}: ${step.on.join(' ')}`);
const problemsOf = ({ voters, reachable, leader }: Survey, steps: readonly Step[]): string[] =>
  checkSteps({ managers: voters.map(({ name }) => name), reachable, leader }, steps);

describe('plans', () => {
  test('form initializes the swarm on one machine, and the others join', () => {
    const none = surveyOf([], [], null);
    const plan = planForm(parseTopology('3/3'), [machine('m0'), machine('m1', 'b'), machine('m2', 'c')], none);
    const steps = formSteps(plan, none, { leaving: ['m3'], drains: true });
    expect(summarize(steps)).toEqual([
      'leave: m3',
      'open: m0 m1 m2',
      'bootstrap: m0 m1 m2',
      'init as manager: m0',
      'join as manager: m1 m2',
      'drain: m0 m1 m2',
    ]);
    expect(problemsOf(none, steps)).toEqual([]);
  });

  test('a resumed form skips completed steps', () => {
    const half = surveyOf(['m0'], ['m0'], 'm0');
    const plan = planForm(parseTopology('3/3'), [machine('m0'), machine('m1', 'b'), machine('m2', 'c')], half);
    const options = { leaving: [], drains: false };
    expect(summarize(formSteps(plan, half, options)).slice(2)).toEqual(['join as manager: m1 m2']);
    const majority = surveyOf(['m0', 'm1'], ['m0', 'm1'], 'm0');
    const steps = formSteps(plan, majority, options);
    expect(summarize(steps).slice(2)).toEqual(['join as manager: m1', 'join as manager: m2']);
    expect(problemsOf(majority, steps)).toEqual([]);
  });

  test('join drains managers first and bootstraps bare machines', () => {
    const three = surveyOf(['m0', 'm1', 'm2'], ['m0', 'm1', 'm2'], 'm1');
    const steps = joinSteps({ names: ['n1', 'n2'], bare: ['n2'], role: 'worker', drains: ['m0', 'm1', 'm2'] }, three);
    expect(summarize(steps)).toEqual(['open: n1 n2', 'drain: m0 m1 m2', 'bootstrap: n2', 'join as worker: n1 n2']);
    expect(steps.at(-1)?.before).toEqual({ managers: 3, reachable: 3, needed: 2 });
    const successor = joinSteps({ names: ['n1'], bare: [], role: 'worker', drains: [], heirOf: 'n9' }, three);
    expect(summarize(successor)).toEqual(['open: n1', 'forget: n9', 'join as worker: n1']);
    expect(problemsOf(three, [...steps, ...successor])).toEqual([]);
  });

  test('a rebuild starts from one survivor, and the others rejoin', () => {
    const lost = surveyOf(NAMES, ['m0', 'm1'], null);
    const survivor = { machine: 'm1', raft: { members: NAMES.map(member) } } as unknown as RebuildPlan['survivor'];
    const plan = {
      survivor,
      survivors: [survivor],
      reform: true,
      rejoin: ['m0', 'w0'],
      gone: ['m2', 'm3', 'm4'],
    } as unknown as RebuildPlan;
    const steps = rebuildSteps(plan, { successors: ['m5'], recreated: ['m2'] }, lost);
    expect(summarize(steps)).toEqual([
      'rebuild as manager: m1',
      'open: m5 m1',
      'forget: m2 m3 m4',
      'rejoin as manager: m0',
      'rejoin: w0',
      'join as manager: m5',
      'create: m2',
      'open: m2',
      'join as manager: m2',
    ]);
    expect(problemsOf(lost, steps)).toEqual([]);
  });

  test('every permitted leave is ordered to keep quorum', async () => {
    const swarms = fc.record({
      voters: fc.subarray(NAMES, { minLength: 1 }),
      up: fc.subarray(NAMES),
      losing: fc.subarray([...NAMES, 'w0', 'w1'], { minLength: 1 }),
      leads: fc.nat(4),
    });
    await fc.assert(
      fc.property(swarms, ({ voters, up, losing, leads: leaderIndex }) => {
        const reachable = voters.filter((name) => up.includes(name));
        fc.pre(judgeLoss({ act: 'leave', voters, reachable, losing }).allowed);
        fc.pre(reachable.length > voters.length / 2);
        const survey = surveyOf(voters, reachable, reachable[leaderIndex % reachable.length] ?? null);
        expect(problemsOf(survey, leaveSteps(losing, survey))).toEqual([]);
      }),
    );
  });
});
