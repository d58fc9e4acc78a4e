import { describe, expect, test } from 'vitest';

import { BeltError } from '../../src/errors.ts';
import type { MachineStatus } from '../../src/machines/machine.ts';
import {
  type MachineChange,
  changeMachines,
  changeWhileOff,
  type CloudView,
  powerGoal,
} from '../../src/provision/change.ts';
import { InstantPace } from '../clock.ts';

interface FakeMachine {
  status: MachineStatus;
  size: string;
  isBusy: boolean;
}

const neverAborted = new AbortController().signal;

/** An in-memory cloud whose clock advances only during waits. */
function cloud(
  boxes: Record<string, Partial<FakeMachine>>,
  onPoll: (at: number, all: Map<string, FakeMachine>) => void = () => {},
) {
  const all = new Map(
    Object.entries(boxes).map(([id, box]) => [id, { status: 'off', size: 's', isBusy: false, ...box } as FakeMachine]),
  );
  const pace = new InstantPace();
  const view: CloudView<FakeMachine> = {
    noun: 'box',
    fetch: async () => {
      onPoll(pace.at, all);
      return { found: new Map([...all].map(([id, box]) => [id, { ...box }])) };
    },
    pace,
    concurrency: 2,
    pollMs: 1_000,
    settleMs: 60_000,
  };
  return { all, view, elapsedMs: () => pace.at };
}

const goal = powerGoal('start', ({ status }: FakeMachine) => status);
const summarize = (outcomes: Awaited<ReturnType<typeof changeMachines<FakeMachine>>>['outcomes']): string[] =>
  outcomes.map((one) => `${one.name} ${one.ok ? (one.note ?? 'done') : one.error.message}`);

describe('changing machines', () => {
  test('skips a machine that is missing or already in the requested state', async () => {
    const { view, all } = cloud({ a: { status: 'active' }, b: {} });
    const requested: string[] = [];
    const send: MachineChange<FakeMachine>['send'] = async (ids) => {
      requested.push(...ids);
      for (const id of ids) (all.get(id) as FakeMachine).status = 'active';
    };
    const { outcomes, before } = await changeMachines(view, ['a', 'b', 'c'], { ...goal, send }, neverAborted);
    expect(summarize(outcomes)).toEqual(['a already active', 'b done', 'c No such box: c']);
    expect(requested).toEqual(['b']);
    expect(before.get('b')?.status).toBe('off');
  });

  test('ignores an error if the machine reached its target state, as after a lost response', async () => {
    const { view, all } = cloud({ a: {}, b: {} });
    const send: MachineChange<FakeMachine>['send'] = async ([id = '']) => {
      if (id === 'a') (all.get(id) as FakeMachine).status = 'active';
      throw new BeltError('driver', 'no');
    };
    expect(summarize((await changeMachines(view, ['a', 'b'], { ...goal, send }, neverAborted)).outcomes)).toEqual([
      'a done',
      'b no',
    ]);
  });

  test('reports a refused restart even though the machine is still running', async () => {
    const { view } = cloud({ a: { status: 'active' }, b: { status: 'active' } });
    const send: MachineChange<FakeMachine>['send'] = async ([id = '']) => {
      if (id === 'a') throw new BeltError('driver_auth', 'forbidden');
    };
    const restart = { ...powerGoal('reboot', ({ status }: FakeMachine) => status), send };
    expect(summarize((await changeMachines(view, ['a', 'b'], restart, neverAborted)).outcomes)).toEqual([
      'a forbidden',
      'b done',
    ]);
  });

  test('waits for a busy machine, and reports a timeout', async () => {
    const { view } = cloud({ a: { isBusy: true }, b: {} }, (at, all) => {
      if (at > 5_000) Object.assign(all.get('a') as FakeMachine, { isBusy: false, status: 'active' });
    });
    const change = { ...goal, send: async () => {}, isBusy: ({ isBusy }: FakeMachine) => isBusy };
    expect(summarize((await changeMachines(view, ['a', 'b'], change, neverAborted)).outcomes)).toEqual([
      'a done',
      'b Timed out after 1m waiting for box b to be active',
    ]);
  });

  test('escalates to the forced action once, after its delay', async () => {
    const { view, all, elapsedMs } = cloud({ a: { status: 'active' } });
    const escalation = {
      afterMs: 10_000,
      send: async () => {
        expect(elapsedMs()).toBeGreaterThan(10_000);
        (all.get('a') as FakeMachine).status = 'off';
      },
    };
    const stop = { ...powerGoal('stop', ({ status }: FakeMachine) => status), send: async () => {}, escalation };
    expect(summarize((await changeMachines(view, ['a'], stop, neverAborted)).outcomes)).toEqual(['a done']);
  });

  test('rejects when interrupted', async () => {
    const { view } = cloud({ a: {} });
    const send = async (): Promise<never> => {
      throw new BeltError('interrupted', 'interrupted');
    };
    await expect(changeMachines(view, ['a'], { ...goal, send }, neverAborted)).rejects.toMatchObject({
      code: 'interrupted',
    });
  });

  test('stops a running machine if the change requires it, and starts it again even after a failure', async () => {
    const { view, all } = cloud({ a: { status: 'active' }, b: { status: 'active' }, c: {} });
    const power = async (ids: readonly string[], action: string) => {
      const status = action === 'start' ? 'active' : 'off';
      const send: MachineChange<FakeMachine>['send'] = async ([id = '']) =>
        void ((all.get(id) as FakeMachine).status = status);
      const to = powerGoal(action === 'start' ? 'start' : 'stop', (box: FakeMachine) => box.status);
      return (await changeMachines(view, ids, { ...to, send }, neverAborted)).outcomes;
    };
    const change: Parameters<typeof changeWhileOff<FakeMachine>>[2] = {
      targetState: 'l',
      skipNote: () => null,
      isRunning: ({ status }) => status === 'active',
      send: async ([id = '']) => {
        expect(all.get(id)?.status).toBe('off');
        if (id === 'b') throw new BeltError('driver', 'no capacity');
        (all.get(id) as FakeMachine).size = 'l';
      },
    };
    expect(summarize(await changeWhileOff(view, ['a', 'b', 'c'], change, power, neverAborted))).toEqual([
      'a done',
      'b no capacity',
      'c done',
    ]);
    expect([...all.values()].map(({ status, size }) => `${status} ${size}`)).toEqual(['active l', 'active s', 'off l']);
  });
});
