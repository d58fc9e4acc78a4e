/** Without --force, no sequence of commands and failures destroys the only copy of data or restarts a task without it. */
import * as fc from '../../property.ts';
import { expect, test } from 'vitest';

import { ClusterModel, currentGuard, SERVICES, taskBasedGuard, WORKERS } from './cluster-model.ts';

const worker = fc.constantFrom(...WORKERS, 'w5');
const command = fc.oneof(
  fc.tuple(
    fc.constantFrom('drain', 'activate', 'kill', 'start', 'rm', 'remove', 'remove --destroy', 'promote', 'demote'),
    worker,
  ),
  fc.tuple(fc.constantFrom('upgrade --reboot', 'upgrade --image'), fc.subarray(WORKERS, { minLength: 1 })),
  fc.tuple(fc.constant('replace'), worker, worker),
  fc.tuple(fc.constant('service scale'), fc.constantFrom(...SERVICES), fc.nat(1)),
  fc.tuple(fc.constantFrom('apply', 'keep'), fc.nat(5)),
  fc.tuple(fc.constant('wait')),
);

const COMMANDS = {
  drain: (cluster, name) => cluster.change(name, { drained: true }),
  activate: (cluster, name) => cluster.change(name, { drained: false }),
  kill: (cluster, name) => cluster.change(name, { up: false }),
  start: (cluster, name) => cluster.change(name, { up: true }),
  rm: (cluster, name) => cluster.run(() => [{ do: 'destroy', on: [name] }]),
  remove: (cluster, name) => cluster.remove(name, false),
  'remove --destroy': (cluster, name) => cluster.remove(name, true),
  promote: (cluster, name) => cluster.run(() => [{ do: 'promote', on: [name] }]),
  demote: (cluster, name) => cluster.run(() => [{ do: 'demote', on: [name] }]),
  'upgrade --reboot': (cluster, names) => cluster.roll(names, 'reboot'),
  'upgrade --image': (cluster, names) => cluster.roll(names, 'create'),
  replace: (cluster, name, other) => cluster.replace(name, other),
  'service scale': (cluster, id, replicas) => cluster.scale(id, replicas),
  apply: (cluster, count) => cluster.reconcile(count, true),
  keep: (cluster, count) => cluster.reconcile(count, false),
  wait: (cluster) => cluster.report(),
};

async function runSequence(guard, commands) {
  const cluster = new ClusterModel(guard);
  for (const [name, ...args] of commands) {
    // An agent reports within seconds of a change, so only the last task before a failure can be missing from a report.
    if (name !== 'kill') cluster.report();
    await COMMANDS[name](cluster, ...args);
  }
  return cluster;
}

const sequences = fc.array(command, { maxLength: 25, size: 'max' });
const RUNS = { seed: 41, numRuns: 1_500 };

test('the guard keeps all data, and still lets machines without data go', async () => {
  let destroyed = 0;
  const property = fc.property(sequences, async (commands) => {
    const cluster = await runSequence(currentGuard, commands);
    destroyed += cluster.destroyed;
    expect(cluster.faults).toEqual([]);
  });
  await fc.assert(property, RUNS);
  expect(destroyed).toBeGreaterThan(RUNS.numRuns);
});

test.each(['was destroyed with the data of db', 'was destroyed with the data of files', 'a restart moved db'])(
  'a guard that infers data from running tasks fails: %s',
  async (fault) => {
    const property = fc.property(sequences, async (commands) =>
      (await runSequence(taskBasedGuard, commands)).faults.every((one) => !one.includes(fault)),
    );
    await expect(fc.assert(property, RUNS)).rejects.toMatchObject({
      cause: { message: expect.stringMatching(/returning false/) },
    });
  },
);

test('keep replaces a dead worker that holds data, and leaves its machine', async () => {
  const cluster = await runSequence(currentGuard, [['wait'], ['kill', 'w4'], ['keep', 4], ['keep', 4]]);
  expect([...cluster.machines.keys()].filter((name) => name.startsWith('w'))).toEqual([...WORKERS, 'w5']);
  expect(cluster.history.retained).toEqual(['w4']);
});
