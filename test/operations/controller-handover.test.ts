/** What the active controller does when its checks keep failing. */
import { expect, test, vi } from 'vitest';

import { BeltError } from '../../src/errors.ts';
import { ActiveController } from '../../src/operations/control-loop/active-controller.ts';
import { verifyAccess } from '../../src/operations/controller/verify-access.ts';
import { keepGroups } from '../../src/operations/control-loop/keep-groups.ts';
import { onManager } from '../../src/swarm/controller/manager-files.ts';
import { activityRecord, installationRecord } from '../../src/swarm/controller/record.ts';
import { withSwarmAccess } from '../../src/workspace/swarm-session.ts';

vi.mock('../../src/operations/controller/controller-secret.ts', () => ({
  ownSetup: () => null,
  hiddenValues: () => [],
  redactorOf: () => (text) => text,
}));
vi.mock('../../src/operations/control-loop/duty-workspace.ts');
vi.mock('../../src/operations/control-loop/run-duties.ts');
vi.mock('../../src/operations/controller/verify-access.ts');
vi.mock('../../src/operations/control-loop/keep-groups.ts', () => ({ keepGroups: vi.fn() }));
vi.mock('../../src/swarm/controller/manager-files.ts');
vi.mock('../../src/workspace/inventory/refresh.ts');
vi.mock('../../src/workspace/swarm-session.ts');
vi.mock('../../src/workspace/workspace.ts');

test.each([
  ['hands over to the standby that can reach the cloud', ['mg2'], 'mg2'],
  ['stays active if no manager can reach the cloud', [], 'mg0'],
  ['stays active if the failure has another cause', ['mg0', 'mg1', 'mg2'], 'mg0'],
])('%s', async (_title, able, active) => {
  const names = ['mg0', 'mg1', 'mg2'];
  const byName = (value) => Object.fromEntries(names.map((name) => [name, value(name)]));
  const notes = new Map();
  const swarm = {
    census: async () => ({ reachable: names }),
    cluster: async (call, { name, text, revision }) => {
      if (call === 'notes.write') notes.set(name, { text, revision: revision + 1 });
      return { text: null, revision: 0, now: 0, ...notes.get(name) };
    },
  };
  const installation = {
    revision: 'a'.repeat(16),
    version: '1',
    everyMs: 1,
    drainMs: 1,
    config: '',
    managers: byName(String),
  };
  await installationRecord.update(swarm, () => installation);
  await activityRecord.update(swarm, (activity) => ({ ...activity, active: 'mg0' }));
  const denied = new BeltError('driver_auth', 'Access denied');
  const verify = (name) => (able.includes(name) ? Promise.resolve() : Promise.reject(denied));
  verifyAccess.mockImplementation(() => verify('mg0'));
  onManager.mockImplementation((_access, { name }) => verify(name));
  withSwarmAccess.mockImplementation((_ws, act) =>
    act({ swarm }, { store: { state: { machines: byName((name) => ({ name })) } } }),
  );
  keepGroups.mockImplementation(async (_ws, options) => {
    for (let check = 0; check < 3; check += 1) await options.onManager.afterCheck(denied);
  });

  const [ws, stop] = [{ signal: new AbortController().signal, tell: () => undefined, with: () => ws }, vi.fn()];
  await new ActiveController(ws, ws, { machine: 'mg0', hook: null }, stop).run(installation);
  expect((await activityRecord.read(swarm)).value.active).toBe(active);
  expect(stop).toHaveBeenCalledTimes(active === 'mg0' ? 0 : 1);
});
