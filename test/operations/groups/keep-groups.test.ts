/** What the controller stores and sends to its hook when a round fails. */
import { afterEach, expect, test, vi } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { forecast } from '../../../src/planning/groups/forecast.ts';
import {
  NO_HISTORY,
  type ObservedMember,
  type ObservedNode,
  type ObservedState,
} from '../../../src/planning/groups/observed-state.ts';
import { GroupState } from '../../../src/operations/declaration/group-state.ts';
import { keepGroups } from '../../../src/operations/control-loop/keep-groups.ts';
import { ControllerHook } from '../../../src/operations/control-loop/controller-hook.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { EMPTY_STATE, RULES, desiredStateOf } from '../../planning/groups/states.ts';
import { withKinds } from '../../../src/operations/run/with-kinds.ts';

const desired = desiredStateOf({
  managers: { role: 'manager', topology: '1/1', size: '1gb', names: 'mg[0:9]' },
  web: { count: 3, size: '1gb', names: 'web[1:9]' },
  db: { count: 1, size: '1gb', names: 'db[1:9]' },
});
const LEADERS_NOW = Date.UTC(2020, 0);
const healthy = forecast(desired, EMPTY_STATE, NO_HISTORY, RULES).observed;
let [observed, text] = [healthy, null as string | null];
const cluster = (call: string, params: { name?: string; text?: string }) => {
  if (params.name !== 'groups') return Promise.resolve({ text: null, revision: 0, now: LEADERS_NOW });
  if (call === 'notes.write') text = params.text ?? null;
  return Promise.resolve({ text, revision: 1, now: LEADERS_NOW });
};
const swarm = { cluster } as never;
const request = { ask: { machines: [] } };

vi.mock('../../../src/workspace/swarm-session.ts', () => ({
  agentCache: () => ({ forget: () => undefined }),
  withSwarm: (_ws: unknown, _cluster: unknown, action: (swarm: never) => unknown) => action(swarm),
}));
vi.mock('../../../src/operations/groups/context.ts', () => ({
  openAppliedContext: async (ws: Workspace) => ({
    ws,
    desired,
    offers: { get: () => [{ asked: request }] },
    groupState: await GroupState.read(swarm),
  }),
}));
vi.mock('../../../src/operations/groups/observe.ts', () => ({
  observe: () => ({ observed, machines: [], listed: new Set(), surplus: [] }),
}));
vi.mock('../../../src/operations/load-balancers/reconcile.ts', () => ({ maintainBalancers: () => undefined }));
vi.mock('../../../src/operations/control-loop/controller-checks.ts', () => ({ checkController: () => [] }));
vi.mock('../../../src/operations/orders/create-machines.ts', () => ({
  createMachines: async (_ws: unknown, { names: [name] }: { names: string[] }) => {
    if (name === 'db1') throw new BeltError('driver', 'the cloud is down');
    return {
      failure: null,
      refused: [{ name, error: new BeltError('driver', 'no such image', { retryable: false }) }],
    };
  },
}));
afterEach(() => void vi.restoreAllMocks());

/** Runs one round in which creating db1 fails. Returns the groups reported to the hook and the paused groups. */
async function runRound(change: (member: ObservedMember) => ObservedMember | []): Promise<string[][]> {
  const members = [...healthy.members.values()].flatMap((member) => (member.name === 'db1' ? [] : change(member)));
  [observed, text] = [
    { ...healthy, members: new Map(members.map((member) => [member.name, member])) } satisfies ObservedState,
    null,
  ];
  const notify = vi.spyOn(ControllerHook.prototype, 'notify').mockResolvedValue();
  const ports = { cwd: '/nowhere', env: {}, now: Date.now, signal: new AbortController().signal, drivers: {} };
  const round = keepGroups(new Workspace(withKinds(ports), SILENT, {}, 'keep'), {
    once: true,
    everyMs: 1,
    drainMs: 1,
    hook: null,
  });
  await expect(round).rejects.toThrow('the cloud is down');
  const { paused } = (await GroupState.read(swarm)).current.history;
  return [notify.mock.calls.map(([, { group }]) => String(group)), Object.keys(paused)];
}

test('reports a group’s circuit breaker even if a step of another group fails', async () => {
  const off = (member: ObservedMember): ObservedMember => ({
    ...member,
    machine: 'off',
    node: { ...(member.node as ObservedNode), status: 'down' },
  });
  expect(await runRound((member) => (member.name.startsWith('web') ? off(member) : member))).toEqual([
    ['web'],
    ['web'],
  ]);
});

test('reports a rejected update even if a step of another group fails', async () => {
  const old = (member: ObservedMember) =>
    (member.name === 'web3' ? [] : { ...member, mark: 'old' }) as ObservedMember | [];
  expect(await runRound((member) => (member.name.startsWith('web') ? old(member) : member))).toEqual([
    ['web'],
    ['web'],
  ]);
});

test('stores the leader’s time even if the controller’s clock is ahead', async () => {
  await runRound((member) => (member.name === 'web1' ? [] : member));
  const { refusals, orders } = (await GroupState.read(swarm)).current.history;
  const hours = [refusals['web a'], ...orders].map((one) => Math.round((Number(one?.at) - LEADERS_NOW) / 3_600_000));
  expect(hours).toEqual([0, 0]);
});
