/** A deployment right after a removal, while the removed service's task still has the host port. */
import { expect, test } from 'vitest';

import { DeploymentWatch } from '../../../src/planning/stacks/verdict.ts';
import { observeStack } from '../../../src/swarm/stacks/read-stack.ts';
import { liveService, liveTask } from '../../planning/stacks/live.ts';

const pending = liveTask('new', 'pending', { error: 'no suitable node (host-mode port already in use on 1 node)' });
const stopping = { ...liveTask('old', 'running'), ServiceID: 'removed', NodeID: 'node1', DesiredState: 'remove' };

/** Returns a function that judges the stack at a second, beside these tasks of a removed service. */
function watch(downNodes = new Set()) {
  const before = { services: [], tasks: [], downNodes };
  const watching = new DeploymentWatch(before, new Map([['web', 'new']]), { healthyMs: 0, now: 0, changed: ['web'] });

  return async (second, removed) => {
    const engine = async ({ path }) => {
      if (path.startsWith('/services')) return [liveService('web')];
      return path.includes('remove') ? removed : [pending];
    };
    return watching.observe(await observeStack({ engine }, 'shop', downNodes), second * 1_000).state;
  };
}

test('a task may be unschedulable until the task of a removed service has stopped', async () => {
  const at = watch();

  for (const second of [0, 25]) expect(await at(second, [stopping])).toBe('waiting');
  expect(await at(26, [])).toBe('waiting');
  expect(await at(42, [])).toBe('failed');
});

test('a removed task on a node that is down does not delay the failure', async () => {
  const at = watch(new Set(['node1']));

  expect(await at(0, [stopping])).toBe('waiting');
  expect(await at(16, [stopping])).toBe('failed');
});
