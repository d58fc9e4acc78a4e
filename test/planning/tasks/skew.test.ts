/** Which services are unbalanced, and which of them are not rebalanced. */
import { expect, test } from 'vitest';

import { readWorkload } from '../../../src/swarm/tasks/read-workload.ts';
import { skewedServices } from '../../../src/planning/tasks/skew.ts';
import { DockerServices } from '../../fakes/docker-services.ts';

/** Schedules all tasks on two nodes, then adds a third. */
async function workloadWithNewNode(options: Parameters<DockerServices['service']>[2] = {}) {
  const docker = new DockerServices().node('a').node('b').service('web', 6, options).node('c');
  return readWorkload(docker);
}

test.each([
  ['a service that predates a node', {}, null],
  ['one that is being updated', { updating: true }, 'is being updated'],
  ['one that writes', { writes: true }, 'writes to a mount and is not labeled belt.surge=allow'],
  ['one that writes and allows a surge', { writes: true, labels: { 'belt.surge': 'allow' } }, null],
])('%s', async (_name, options, reason) => {
  const [skew] = skewedServices(await workloadWithNewNode(options));
  expect([skew?.service.name, skew?.most, skew?.fewest, skew?.why]).toEqual(['web', 3, 0, reason]);
});

test('ignores balanced services, unselected services and ineligible nodes', async () => {
  expect(skewedServices(await workloadWithNewNode(), ['api'])).toEqual([]);
  const even = new DockerServices().node('a').node('b').service('web', 5);
  expect(skewedServices(await readWorkload(even))).toEqual([]);
  const bound = new DockerServices().node('a', { disk: 'ssd' });
  bound.service('db', 3, { constraint: { key: 'disk', value: 'ssd' } }).node('b');
  expect(skewedServices(await readWorkload(bound))).toEqual([]);
});
