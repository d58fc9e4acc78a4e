import { expect, test } from 'vitest';

import { type Action, type Step, StepList } from '../../src/planning/steps/step.ts';
import { runPlan, stepsOf } from '../../src/workspace/run-plan.ts';
import { leasedWorkspace } from './leased.ts';

const TWO = { managers: ['m1', 'm2'], reachable: ['m1', 'm2'], leader: 'm1' };
const list = (): StepList => new StepList(TWO.managers, TWO.reachable);

function createFixture() {
  const log: string[] = [];
  const logAs = (prefix: string) => (step: Step) => void log.push(`${prefix} ${step.do} ${step.on.join()}`);
  const ws = leasedWorkspace({ step: logAs('begin'), stepDone: logAs('end') });
  const action: Action = async (step) => {
    if (step.on.includes('bad')) throw new Error('bad stays');
    logAs('run')(step);
  };
  return { log, ws, action };
}

test('steps run in order, and the first failure ends the plan', async () => {
  const { log, ws, action } = createFixture();
  const { steps } = list().add('leave', ['w1'], '').add('leave', ['bad'], '').add('leave', ['w3'], '');
  const run = runPlan(ws, { steps, actions: { leave: action }, managers: TWO });
  await expect(run).rejects.toThrow('bad stays');
  expect(log).toEqual(['begin leave w1', 'run leave w1', 'end leave w1', 'begin leave bad']);
});

test('a step without an action is found before the first step runs', async () => {
  const { log, ws, action } = createFixture();
  const { steps } = list().add('leave', ['w1'], '').add('stop', ['w2'], '');
  const run = runPlan(ws, { steps, actions: { leave: action }, managers: TWO });
  await expect(run).rejects.toThrow("plan with 'stop'");
  expect(log).toEqual([]);
});

test('a plan that loses quorum requires force, and a plan for other managers never runs', async () => {
  const { log, ws, action } = createFixture();
  const plan = { steps: list().add('reboot', ['m2'], '').steps, actions: { reboot: action } };
  await expect(runPlan(ws, { ...plan, managers: TWO })).rejects.toMatchObject({ code: 'locked' });
  const one = { managers: ['m2'], reachable: ['m2'], leader: 'm2' };
  await expect(runPlan(ws, { ...plan, managers: one, force: true })).rejects.toMatchObject({ code: 'locked' });
  expect(log).toEqual([]);
  await runPlan(ws, { ...plan, managers: TWO, force: true });
  await runPlan(ws, { ...plan, managers: null });
  expect(log.filter((line) => line === 'run reboot m2')).toHaveLength(2);
});

test('steps are journaled, except those that the plan exempts', async () => {
  const { ws, action } = createFixture();
  const calls: string[] = [];
  const cluster = async (call: string, { action: name, state }: Record<string, string>) =>
    void calls.push(`${call} ${name ?? state}`);
  const { steps } = list().add('open', ['w1'], '').add('join', ['w1'], '');
  const journal = { swarm: { cluster: cluster as never }, except: ['open'] as const };
  await runPlan(ws, { steps, actions: { open: action, join: action }, managers: TWO, journal });
  expect(calls).toEqual(['journal.begin join', 'journal.end done']);
});

test('a plan inside a step emits no events, and the next plan does again', async () => {
  const { log, ws, action } = createFixture();
  const rest = { managers: null };
  const inner = () =>
    runPlan(ws, { steps: list().add('pause', ['w1'], '').steps, actions: { pause: action }, ...rest });
  await runPlan(ws, { steps: list().add('drain', ['w1'], '').steps, actions: { drain: inner }, ...rest });
  await inner();
  expect(log).toEqual(['begin drain w1', 'run pause w1', 'begin pause w1', 'run pause w1']);
});

test('phases overlap, and only those with a step and something to do are printed and journaled', async () => {
  const { log, ws } = createFixture();
  const journal = [];
  const cluster = async (_call, { action, state }) => void journal.push(action ?? state);
  const transfer = Promise.withResolvers<void>();
  const phases = [
    { id: 'send', title: 'sending', run: () => transfer.promise },
    { id: 'none', title: 'nobody', after: [], step: { do: 'leave', on: [] }, run: () => expect.unreachable() },
    {
      id: 'join',
      title: 'why',
      after: ['none'],
      step: { do: 'join', on: ['w1'] },
      run: async () => transfer.resolve(),
    },
    { id: 'end', title: 'ending', run: async (context) => log.push(context) },
  ] as const;

  const report = ({ note }) => log.push(note);
  await runPlan(ws, { phases, context: 'context', report, managers: null, journal: { swarm: { cluster } as never } });

  expect(stepsOf(phases)).toEqual([{ do: 'join', on: ['w1'], why: 'why', before: null }]);
  expect(log).toEqual(['sending', 'begin join w1', 'ending', 'context']);
  expect(journal).toEqual(['join', 'done']);
});
