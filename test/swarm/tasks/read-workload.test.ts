/** Which of Docker's tasks a drain waits for. */
import { expect, test } from 'vitest';

import { drainProgress } from '../../../src/planning/tasks/drain.ts';
import { readWorkload } from '../../../src/swarm/tasks/read-workload.ts';
import { node } from '../../planning/volumes/builders.ts';

test.each([
  ['shutdown', 'new', 0],
  ['shutdown', 'pending', 0],
  ['running', 'pending', 1],
  ['shutdown', 'assigned', 1],
  ['shutdown', 'starting', 1],
  ['shutdown', 'running', 1],
  ['shutdown', 'rejected', 0],
])('a task with the desired state %s and the state %s counts as %i', async (DesiredState, State, left) => {
  const task = { ID: 't', ServiceID: 'monitor', NodeID: 'a', DesiredState, Status: { State } };
  const { tasks } = await readWorkload({ engine: async ({ path }) => (path === '/tasks' ? [task] : []) });
  const workload = { nodes: [node('a', { availability: 'drain' })], services: [], tasks };

  expect(drainProgress(new Set(['a']), new Set(), workload).left).toBe(left);
});
