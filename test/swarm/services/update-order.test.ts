/** The update order of what belt sends to Docker. */
import { expect, test } from 'vitest';

import { heldBack, withOwnUpdateConfig } from '../../../src/planning/stacks/rollout.ts';
import { createService, updateService } from '../../../src/swarm/services/service-update.ts';

const START = { Order: 'start-first', Parallelism: 2 };
const STOP = { Order: 'stop-first', Parallelism: 2 };
const both = (config) => ({ UpdateConfig: config, RollbackConfig: config });
const data = { Type: 'volume', Source: 'data' };
const uploads = { Type: 'volume', Source: 'uploads', VolumeOptions: { Labels: { 'belt.data': 'shared' } } };
const specOf = (Mounts, { Image = 'db:1', ...rest } = {}) => ({
  Name: 'db',
  Labels: {},
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image, Mounts } },
  ...both(START),
  ...rest,
});

/** The specifications that Docker gets. `live` is null for a new service. */
async function sent(live, wanted) {
  const bodies = [];
  const engine = async ({ body }) => {
    if (body) bodies.push(body);
    return { ID: 'db', Spec: bodies.at(-1) ?? live };
  };
  await (live === null ? createService({ engine }, wanted) : updateService({ engine }, 'db', () => wanted));
  return bodies;
}

test.each([
  ['one replica', specOf([data]), STOP],
  ['several replicas', specOf([data], { Mode: { Replicated: { Replicas: 3 } } }), STOP],
  ['a task on each node', specOf([data], { Mode: { Global: {} } }), STOP],
  ['network storage', specOf([{ ...data, Type: 'cluster' }]), STOP],
  ['shared and other data', specOf([uploads, data]), STOP],
  ['only shared data', specOf([uploads]), START],
  ['a read-only volume', specOf([{ ...data, ReadOnly: true }]), START],
  ['a new volume for each task', specOf([{ Type: 'volume' }]), START],
])('the order of a service with %s', async (_what, spec, config) => {
  expect(await sent(null, spec)).toEqual([{ ...spec, ...both(config) }]);
});

test('the specification that Docker would roll back to is corrected first, with the same tasks', async () => {
  const live = specOf([data], { UpdateConfig: STOP });
  const wanted = specOf([data], { Image: 'db:2' });
  expect(await sent(live, wanted)).toEqual([live, wanted].map((spec) => ({ ...spec, ...both(STOP) })));
});

test('the order follows a mount that is added or removed', async () => {
  expect(await sent(specOf([]), specOf([data]))).toMatchObject([both(STOP)]);
  expect(await sent(specOf([data]), specOf([]))).toMatchObject([both(START)]);
});

test('tasks overlap only if the old and the new specification both share the data', async () => {
  const exclusive = specOf([data], both(STOP));
  const shared = (Image) => specOf([data], { Image, Labels: { 'belt.data': 'shared' } });

  expect(await sent(exclusive, shared('db:2'))).toMatchObject([both(STOP)]);
  expect(await sent(shared('db:2'), exclusive)).toMatchObject([both(STOP), both(STOP)]);
  expect(await sent(exclusive, shared('db:1'))).toMatchObject([both(START)]);
});

test('a job gets no additional update, which would run it again', async () => {
  const job = specOf([data], { Mode: { ReplicatedJob: {} } });
  expect(await sent(job, job)).toEqual([job]);
});

test('a rollout behind a balancer keeps waiting for the host port, and ends with stop-first', async () => {
  const EndpointSpec = { Ports: [{ PublishMode: 'host', PublishedPort: 80 }] };
  const spec = specOf([data], { Mode: { Global: {} }, EndpointSpec });
  const held = (await sent(spec, heldBack(spec))).at(-1);
  expect(held).toMatchObject({ UpdateConfig: { Order: 'start-first' }, RollbackConfig: STOP });
  expect(await sent(held, withOwnUpdateConfig(held))).toMatchObject([both(STOP)]);
});
