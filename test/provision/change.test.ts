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
import { HandPace } from '../clock.ts';

interface Box {
  status: MachineStatus;
  size: string;
  isBusy: boolean;
}

const never = new AbortController().signal;

/** An in-memory cloud whose clock advances only during waits. */
function cloud(boxes: Record<string, Partial<Box>>, onPoll: (at: number, all: Map<string, Box>) => void = () => {}) {
  const all = new Map(
    Object.entries(boxes).map(([id, box]) => [id, { status: 'off', size: 's', isBusy: false, ...box } as Box]),
  );
  const pace = new HandPace();
  const view: CloudView<Box> = {
    noun: 'box',
    look: async () => {
      onPoll(pace.at, all);
      return { found: new Map([...all].map(([id, box]) => [id, { ...box }])) };
    },
    pace,
    window: 2,
    pollMs: 1_000,
    settleMs: 60_000,
  };
  return { all, view, passed: () => pace.at };
}

const goal = powerGoal('start', ({ status }: Box) => status);
const summarize = (outcomes: Awaited<ReturnType<typeof changeMachines<Box>>>['outcomes']): string[] =>
  outcomes.map((one) => `${one.name} ${one.ok ? (one.note ?? 'done') : one.error.message}`);

describe('changing machines', () => {
  test('skips a machine that is missing or already in the requested state', async () => {
    const { view, all } = cloud({ a: { status: 'active' }, b: {} });
    const requested: string[] = [];
    const act: MachineChange<Box>['act'] = async (ids) => {
      requested.push(...ids);
      for (const id of ids) (all.get(id) as Box).status = 'active';
    };
    const { outcomes, before } = await changeMachines(view, ['a', 'b', 'c'], { ...goal, act }, never);
    expect(summarize(outcomes)).toEqual(['a already active', 'b done', 'c No such box: c']);
    expect(requested).toEqual(['b']);
    expect(before.get('b')?.status).toBe('off');
  });

  test('ignores an error if the machine reached its target state, as after a lost response', async () => {
    const { view, all } = cloud({ a: {}, b: {} });
    const act: MachineChange<Box>['act'] = async ([id = '']) => {
      if (id === 'a') (all.get(id) as Box).status = 'active';
      throw new BeltError('driver', 'no');
    };
    expect(summarize((await changeMachines(view, ['a', 'b'], { ...goal, act }, never)).outcomes)).toEqual([
      'a done',
      'b no',
    ]);
  });

  test('reports a refused restart even though the machine is still running', async () => {
    const { view } = cloud({ a: { status: 'active' }, b: { status: 'active' } });
    const act: MachineChange<Box>['act'] = async ([id = '']) => {
      if (id === 'a') throw new BeltError('driver_auth', 'forbidden');
    };
    const restart = { ...powerGoal('reboot', ({ status }: Box) => status), act };
    expect(summarize((await changeMachines(view, ['a', 'b'], restart, never)).outcomes)).toEqual([
      'a forbidden',
      'b done',
    ]);
  });

  test('waits for a busy machine, and reports a timeout', async () => {
    const { view } = cloud({ a: { isBusy: true }, b: {} }, (at, all) => {
      if (at > 5_000) Object.assign(all.get('a') as Box, { isBusy: false, status: 'active' });
    });
    const change = { ...goal, act: async () => {}, isBusy: ({ isBusy }: Box) => isBusy };
    expect(summarize((await changeMachines(view, ['a', 'b'], change, never)).outcomes)).toEqual([
      'a done',
      'b Timed out after 1m waiting for box b to be active',
    ]);
  });

  test('escalates to the forced action once, after its delay', async () => {
    const { view, all, passed } = cloud({ a: { status: 'active' } });
    const harder = {
      afterMs: 10_000,
      act: async () => {
        expect(passed()).toBeGreaterThan(10_000);
        (all.get('a') as Box).status = 'off';
      },
    };
    const stop = { ...powerGoal('stop', ({ status }: Box) => status), act: async () => {}, harder };
    expect(summarize((await changeMachines(view, ['a'], stop, never)).outcomes)).toEqual(['a done']);
  });

  test('rejects when interrupted', async () => {
    const { view } = cloud({ a: {} });
    const act = async (): Promise<never> => {
      throw new BeltError('interrupted', 'interrupted');
    };
    await expect(changeMachines(view, ['a'], { ...goal, act }, never)).rejects.toMatchObject({ code: 'interrupted' });
  });

  test('stops a running machine if the change requires it, and starts it again even after a failure', async () => {
    const { view, all } = cloud({ a: { status: 'active' }, b: { status: 'active' }, c: {} });
    const power = async (ids: readonly string[], action: string) => {
      const status = action === 'start' ? 'active' : 'off';
      const act: MachineChange<Box>['act'] = async ([id = '']) => void ((all.get(id) as Box).status = status);
      const to = powerGoal(action === 'start' ? 'start' : 'stop', (box: Box) => box.status);
      return (await changeMachines(view, ids, { ...to, act }, never)).outcomes;
    };
    const change: Parameters<typeof changeWhileOff<Box>>[2] = {
      word: 'l',
      already: () => null,
      isRunning: ({ status }) => status === 'active',
      act: async ([id = '']) => {
        expect(all.get(id)?.status).toBe('off');
        if (id === 'b') throw new BeltError('driver', 'no capacity');
        (all.get(id) as Box).size = 'l';
      },
    };
    expect(summarize(await changeWhileOff(view, ['a', 'b', 'c'], change, power, never))).toEqual([
      'a done',
      'b no capacity',
      'c done',
    ]);
    expect([...all.values()].map(({ status, size }) => `${status} ${size}`)).toEqual(['active l', 'active s', 'off l']);
  });
});
