/** `belt apply` repairs the insecure registries of existing nodes once, although no setting has changed. */
import { expect, test, vi } from 'vitest';

import { applyMachineSettings } from '../../../src/operations/machines/machine-settings.ts';

const cluster = vi.hoisted(() => ({ record: {}, machines: {}, changed: [], steps: [] }));
vi.mock('../../../src/swarm/records/machine-settings.ts', () => ({
  machineSettingsRecord: {
    value: async () => cluster.record,
    update: async (_swarm, change) => Object.assign(cluster, { record: change() }),
  },
}));
vi.mock('../../../src/workspace/hooks.ts', () => ({ withHooks: (_ws, _names, act) => act() }));
vi.mock('../../../src/workspace/swarm-session.ts', () => ({
  withSwarmAccess: (_ws, act) => act({}, { store: { state: cluster } }),
}));
vi.mock('../../../src/swarm/client/operations.ts', () => ({
  bootstrapAll: async (_access, machines, { dryRun, only }) => {
    const names = machines.map(({ name }) => name);
    if (!dryRun) cluster.steps = only;
    if (!dryRun && only.includes('engine-config')) cluster.changed.push(...names);
    return names.map((name) => ({ name, ok: true, value: { planned: [{ step: 'engine-config' }] } }));
  },
}));

const JOINED = '2026-01-01T00:00:00.000Z';

const workspace = (choice = {}) => ({
  choice,
  with: workspace,
  settings: async () => ({ top: cluster.top ?? {}, blocks: {} }),
  cluster: () => ({ files: { sshKey: import.meta.filename }, state: cluster }),
  during: (_id, _title, _count, act) => act(() => {}),
});

/** Returns the machines whose daemon.json was changed. */
async function apply(status = 'ready') {
  const nodes = [
    { name: 'mg0', status: 'ready', engine: 'docker', joinedAt: JOINED },
    { name: 'node1', status, engine: 'docker', joinedAt: JOINED },
  ];
  cluster.changed = [];
  await applyMachineSettings(workspace(), { cluster: async () => ({ nodes }) });
  return cluster.changed;
}

function setUp(driver, record) {
  cluster.machines = Object.fromEntries(['mg0', 'node1'].map((name) => [name, { name, driver }]));
  cluster.record = record;
  cluster.top = {};
}

test.each([
  ['cloud machines that once had an engine_config', 'hetzner', { digest: '', joinedAt: JOINED }, ['mg0', 'node1']],
  ['own servers', 'generic', { digest: '' }, ['mg0', 'node1']],
  ['cloud machines that never had one', 'hetzner', { digest: '' }, []],
])('%s', async (_, driver, record, repaired) => {
  setUp(driver, record);
  expect([await apply(), await apply()]).toEqual([repaired, []]);
});

test.each(['nfs', 'peered_networks'])("a change of %s updates the machines' own firewalls", async (key) => {
  setUp('hetzner', { digest: '' });
  cluster.top = { [key]: { value: key === 'nfs' ? true : ['hetzner:a+hetzner:b'] } };
  await apply();
  expect(cluster.steps).toContain('firewall');
});

test('a node that was down is repaired when it returns', async () => {
  setUp('generic', { digest: '' });
  expect(await apply('down')).toEqual(['mg0']);
  expect(await apply()).toContain('node1');
});
