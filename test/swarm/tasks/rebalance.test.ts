import { expect, test } from 'vitest';

import { readWorkload } from '../../../src/swarm/tasks/read-workload.ts';
import { rebalanceService } from '../../../src/swarm/tasks/rebalance.ts';
import { DockerServices } from '../../fakes/docker-services.ts';

/** Spreads a service whose update goes through `states`, one per look. Returns the states that were not reached. */
async function spread(states, Err = 'No such image') {
  const docker = new DockerServices().node('a').service('web', 2);
  const left = [...states];
  const engine = async (request) => {
    if (decodeURIComponent(request.path).includes('"service"'))
      return [{ ID: `task${left.length}`, Status: { State: 'rejected', Err } }];
    const answer = await docker.engine(request);
    const State = request.path === '/services' ? left.shift() : null;
    return State == null ? answer : answer.map((service) => ({ ...service, UpdateStatus: { State } }));
  };
  const pace = { now: () => docker.now, sleep: async (ms) => docker.advance(ms) };
  await rebalanceService(
    { engine },
    { id: 'web', name: 'web' },
    { timeoutMs: 9_000, signal: new AbortController().signal, pace },
    () => {},
  );
  return left;
}

test('a rebalance waits until Docker has begun and completed the update', async () => {
  expect(await spread([null, null, 'updating', 'completed'])).toEqual([]);
  await expect(spread([])).rejects.toMatchObject({ code: 'timeout' });
});

test.each(['rollback_completed', 'paused'])('a rebalance that ends in %s fails', async (state) => {
  await expect(spread([null, 'updating', state])).rejects.toMatchObject({
    code: 'engine',
    next: 'belt docker service ps web',
  });
});

test('a rebalance that Docker interrupts is repeated three times', async () => {
  const stops = ['paused', 'rollback_completed', 'paused'];
  expect(await spread([...stops, 'completed'], 'context canceled')).toEqual([]);
  await expect(spread([...stops, 'paused', 'completed'], 'context canceled')).rejects.toMatchObject({ code: 'engine' });
});

test('a service with a CSI volume counts as writing, but has no node-local mount', async () => {
  const Mounts = [
    { Type: 'cluster', Source: 'pg' },
    { Type: 'volume', Source: 'share', ReadOnly: true, VolumeOptions: { DriverConfig: { Options: { type: 'nfs' } } } },
  ];
  const Spec = { Name: 'db', Mode: { Replicated: {} }, TaskTemplate: { ContainerSpec: { Mounts } } };
  const { services } = await readWorkload({
    engine: async ({ path }) => (path === '/services' ? [{ ID: 'db', Spec }] : []),
  });
  expect(services).toMatchObject([{ writes: true, mounts: [] }]);
});
