/** The plan of a cluster restore, and the order of its phases. */
import { describe, expect, test } from 'vitest';

import { runWhenReady } from '../../../src/concurrency/schedule.ts';
import { forecastOnto } from '../../../src/operations/recovery/restore/observe.ts';
import { restoreStages } from '../../../src/operations/recovery/restore/phases.ts';
import { relocate, relocateNetwork } from '../../../src/planning/recovery/relocate.ts';
import { planRestore } from '../../../src/planning/recovery/restore-plan.ts';
import { savedCopy } from '../../../src/planning/recovery/saved-copies.ts';
import { isNeeded, stepsOf } from '../../../src/workspace/run-plan.ts';

const SURROUNDINGS = { disks: { saved: [], listed: [], failures: new Map() }, hasClusterFile: true };
const SETUP = { destination: 's3://b', resources: [], hasController: false, hasGroups: false, hasGroupSetup: false };
const nodeOf = (name) => ({ name, id: name, role: name.startsWith('m') ? 'manager' : 'worker', labels: {} });
const worker = (machine, nodeId) => ({ machine, health: { role: 'worker', nodeId, raft: null, epoch: 1 } });

/** Two managers and w2 are recreated. w0 has survived, and w1 joined after the backup. */
function stagesWith(copies, setup = SETUP) {
  const agents = {
    clusterId: 'c',
    clusterName: 'shop',
    epoch: 1,
    mesh: null,
    nodes: ['m0', 'm1', 'w0', 'w2'].map(nodeOf),
  };
  const backup = { agents, docker: { facts: { address: '10.0.0.1' } } };
  const machines = ['m0', 'm1', 'w2'].map((name, at) => ({ name, privateIpv4: `10.0.0.${at + 1}` }));
  const saved = copies.map(([volume, node]) => savedCopy({ volume, node }, { savedAt: 0 }, { isRequired: true }));
  const plan = planRestore(
    { backup, copies: saved, witnesses: { history: [], savedAt: 0 }, hasImages: true, setup },
    {
      ...SURROUNDINGS,
      machines: {
        clusterId: 'c',
        managers: { batches: [{ machines }], existing: [], skipped: [] },
        answers: [worker('w0', 'w0'), worker('w1', 'w1')],
        survey: { voters: [], epoch: 0 },
      },
      nodeIds: new Map([['w0', 'w0']]),
      verdict: { isVerified: true },
    },
  );
  return restoreStages({ plan, request: { timeoutMs: 1 } });
}

const stepsIn = (stages) =>
  Object.values(stages)
    .flatMap(stepsOf)
    .map((step) => `${step.do} ${step.on.join(' ')}`);

/** The phases that cannot start while `blocked` runs. */
async function heldBy(phases, blocked) {
  const started = new Set();
  const gate = Promise.withResolvers();
  const tasks = phases.map((phase) => ({ ...phase, isNeeded: isNeeded(phase) }));
  const run = async ({ id }) => started.add(id) && (id === blocked ? gate.promise : undefined);
  const done = runWhenReady(tasks, run, new AbortController().signal);
  await new Promise(setImmediate);

  const held = tasks.filter((task) => task.isNeeded && !started.has(task.id)).map(({ id }) => id);
  gate.resolve();
  await done;
  return held;
}

test("the steps distinguish the backup's nodes from newer ones", () => {
  expect(stepsIn(stagesWith([['pg', 'w2']]))).toEqual([
    'create m0 m1 w2',
    'open m0 m1 w2',
    'bootstrap m0 m1 w2',
    'update shop',
    'restore m0',
    'rejoin w0',
    'join w1',
    'join w2',
    'join m1',
    'label m0',
    'copy w2',
    'update shop',
    'update shop',
    'verify shop',
  ]);
});

describe('a slow phase', () => {
  const { swarm } = stagesWith([
    ['big', 'm0'],
    ['pg', 'w2'],
    ['/srv/app/files', 'w0'],
    ['/srv', 'w0'],
  ]);
  const ofVolume = (name) => [`copy ${name}`, `start pinned ${name}`, `start unpinned ${name}`];

  test('that sends one volume delays neither Docker nor another volume', async () => {
    expect(await heldBy(swarm, 'send to m0')).toEqual([...ofVolume('big'), 'journal']);
  });

  test('that restores a bind mount delays only those inside it', async () => {
    const held = [...ofVolume('/srv').slice(1), ...ofVolume('/srv/app/files'), 'journal'];
    expect(await heldBy(swarm, 'copy /srv')).toEqual(held);
  });

  test("that waits for Docker's managers delays no pinned service", async () => {
    const held = await heldBy(swarm, 'activate');
    expect(held).toEqual(expect.arrayContaining(['start unpinned pg', 'start dependents']));
    expect(held).not.toContain('start pinned pg');
  });

  test('that sends the images delays every service, but no data', async () => {
    const held = await heldBy(swarm, 'send images');
    expect(held).toContain('start pinned pg');
    expect(held).not.toContain('copy pg');
  });

  test('that marks the empty volumes delays Docker', async () => {
    expect(await heldBy(swarm, 'mark')).toContain('restore');
  });

  test('that stops the services delays every join, and all data', async () => {
    expect(await heldBy(swarm, 'hold')).toEqual(expect.arrayContaining(['rejoin', 'join workers', ...ofVolume('pg')]));
  });
});

test("the swarm and its data wait for the groups' setup", async () => {
  const { swarm } = stagesWith([['pg', 'w2']], { ...SETUP, hasGroupSetup: true });
  expect(await heldBy(swarm, 'group setup')).toEqual(expect.arrayContaining(['restore', 'send to w2', 'copy pg']));
});

describe('--onto with a backup from a network migration', () => {
  const NEW = '192.0.2.9';
  const BOTH = {
    subnet: '10.99.0.0/16',
    kept: [
      ['10.99.0.1', 'a'],
      ['10.99.0.2', 'b'],
    ],
  };
  const NO_ADDRESSES = { ...BOTH, kept: [] };

  // Docker's state and belt's are copied seconds apart, so the rows include each pair of neighboring states.
  const STATES = [
    { step: 'before it enters the mesh', mesh: null, docker: '198.51.100.1', managers: 'a' },
    { step: 'while nodes get addresses', mesh: NO_ADDRESSES, docker: '198.51.100.1', managers: 'a' },
    { step: 'with both networks open', mesh: BOTH, docker: '198.51.100.1', managers: 'a' },
    { step: 'with a temporary manager outside the mesh', mesh: BOTH, docker: '198.51.100.2', managers: 'a b' },
    { step: 'with a temporary manager in the mesh', mesh: BOTH, docker: '10.99.0.2', managers: 'a b' },
    { step: 'while only that manager is left', mesh: BOTH, docker: '10.99.0.2', managers: 'b' },
    { step: 'as that manager is demoted', mesh: BOTH, docker: '10.99.0.2', managers: 'a' },
    { step: 'with the manager in the mesh', mesh: BOTH, docker: '10.99.0.1', managers: 'a' },
    { step: 'as the mesh is removed', mesh: null, docker: '10.99.0.1', managers: 'a' },
  ];
  const rows = STATES.flatMap((state) => [1, 2].map((servers) => ({ ...state, servers })));

  test.each(rows)('$step, onto $servers servers', ({ mesh, docker, managers, servers }) => {
    const all = ['a', 'b'].map((name) => ({ name, role: managers.includes(name) ? 'manager' : 'worker', labels: {} }));
    const { nodes } = relocate({ nodes: all, copies: [], data: [] }, servers);
    const names = nodes.filter(({ role }) => role === 'manager').map(({ name }) => name);
    const saved = { agents: { clusterId: 'c', epoch: 1, nodes: all, mesh }, docker: { facts: { address: docker } } };
    const moved = relocateNetwork(saved, names, NEW);
    const backup = { ...moved, agents: { ...moved.agents, nodes }, replaced: [] };

    const observed = forecastOnto({ inputs: { backup }, managers: names, doubts: [] }, SURROUNDINGS);
    const witnesses = { history: [], savedAt: 0 };
    const plan = planRestore({ backup, copies: [], witnesses, hasImages: false, setup: SETUP }, observed);

    const kept = plan.backup.agents.mesh?.kept;
    const staysInMesh = mesh !== null && docker.startsWith('10.99.');
    expect(plan.backup.docker.facts.address).toBe(staysInMesh ? docker : NEW);
    if (!staysInMesh) return expect(kept).toBeUndefined();

    expect(kept).toContainEqual([docker, plan.target.name]);
    expect(kept.map(([, name]) => name).sort()).toEqual(['a', 'b']);
  });
});
