/** A node's health after a change, in both belt's state and Docker's Swarm state. */
import { expect, test } from 'vitest';

import { healthProblem } from '../../../src/swarm/nodes/health.ts';
import type { NodeRow } from '../../../src/swarm/client/nodes.ts';
import { DockerServices } from '../../fakes/docker-services.ts';
import { readWorkload } from '../../../src/swarm/tasks/read-workload.ts';

const HEALTHY = {
  name: 'a',
  role: 'worker',
  status: 'ready',
  becoming: null,
  managerStatus: null,
  dockerId: 'a',
  availability: 'active',
} as NodeRow;

test.each<[string, Partial<NodeRow>, (docker: DockerServices) => void, string | null]>([
  ['a healthy node', {}, () => undefined, null],
  ['a node without an engine', { dockerId: null }, () => undefined, null],
  ['its agent is down', { status: 'down' }, () => undefined, 'has an unreachable agent'],
  ['a pending role change', { becoming: 'manager' }, () => undefined, 'is not a manager yet'],
  [
    'a manager that the others cannot reach',
    { role: 'manager', managerStatus: 'unreachable' },
    () => undefined,
    'is unreachable from the other managers',
  ],
  [
    'a manager',
    { role: 'manager', managerStatus: 'leader' },
    (docker) => {
      for (const node of docker.nodes.values()) node.isManager = true;
    },
    null,
  ],
  [
    'a manager in belt but not in Docker',
    { role: 'manager', managerStatus: 'reachable' },
    () => undefined,
    'is not a manager in Docker yet',
  ],
  ['out of Docker’s swarm', {}, (docker) => void docker.nodes.delete('a'), 'has not joined Docker Swarm'],
  [
    'its engine is down',
    {},
    (docker) => {
      for (const node of docker.nodes.values()) node.up = false;
    },
    'is down in Docker',
  ],
  [
    'a global service has no task there',
    {},
    (docker) => void (docker.tasks = []),
    'has no running task of global service everywhere',
  ],
  [
    'a drained node needs no global task',
    { availability: 'drain' },
    (docker) => {
      docker.tasks = [];
      for (const node of docker.nodes.values()) node.availability = 'drain';
    },
    null,
  ],
  [
    'the activation has not reached Docker',
    {},
    (docker) => {
      for (const node of docker.nodes.values()) node.availability = 'drain';
    },
    'is not active in Docker yet',
  ],
])('%s', async (_name, change, injectFault, reason) => {
  const docker = new DockerServices().node('a').service('everywhere', null);
  injectFault(docker);
  const workload = await readWorkload(docker);
  expect(healthProblem('a', [{ ...HEALTHY, ...change }], workload)).toBe(reason);
});

test('a node that is gone', () => {
  expect(healthProblem('b', [HEALTHY], null)).toBe('is not a node of the swarm');
});
