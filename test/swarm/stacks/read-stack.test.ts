import { expect, test } from 'vitest';

import { readTasks } from '../../../src/operations/dashboard/cluster/tasks.ts';
import { readLiveTasks } from '../../../src/swarm/stacks/read-stack.ts';
import { ServiceApi } from '../../fakes/service-api.ts';

function engineWithWeb() {
  const docker = new ServiceApi().node('node1').service('web', { Global: {} }, [['node1', 'running', 'running']]);
  for (const task of docker.tasks) task.Spec = { ContainerSpec: { Image: 'web' } };
  return docker;
}

test("a service that was removed since it was listed does not hide the other services' tasks", async () => {
  const tasks = await readLiveTasks(engineWithWeb(), [{ ID: 'removed' }, { ID: 'web' }]);
  expect(tasks).toMatchObject([{ ServiceID: 'web' }]);
});

test('the dashboard lists no tasks for a service that was just removed', async () => {
  const observed = { services: [{ id: 'removed', name: 'old' }] };
  const list = await readTasks(engineWithWeb(), observed, { kind: 'service', name: 'old' });
  expect(list).toEqual({ tasks: [], total: 0, stale: null });
});
