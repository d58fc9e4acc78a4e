/** A deployment and the service list give the same verdict on a task that exits with 0. */
import { expect, test } from 'vitest';

import { labelOneTime } from '../../../src/operations/stacks/exited-tasks.ts';
import { isHealthy } from '../../../src/planning/docker/health.ts';
import { changedFields, fieldsOf } from '../../../src/planning/stacks/compare.ts';
import { DeploymentWatch } from '../../../src/planning/stacks/verdict.ts';
import { countServices, validatingGet } from '../../../src/swarm-agent/engine/service-counts.ts';
import { liveService, liveTask } from './live.ts';

const DIMENSIONS = {
  mode: ['Replicated', 'Global', 'ReplicatedJob', 'GlobalJob'],
  restart: ['any', 'on-failure', 'none'],
  hasPort: [false, true],
  label: [undefined, 'true', 'false'],
};
const CASES = Object.entries(DIMENSIONS).reduce(
  (cases, [key, values]) => cases.flatMap((one) => values.map((value) => ({ ...one, [key]: value }))),
  [{}],
);

const taskIn = (state) => liveTask('a', state, { JobIteration: { Index: 0 } });

function serviceOf({ mode, restart, hasPort, label }) {
  const service = liveService('web', { Mode: { [mode]: {} } });
  service.Spec.TaskTemplate.RestartPolicy = { Condition: restart };
  if (hasPort) service.Spec.EndpointSpec = { Ports: [{ TargetPort: 80 }] };
  if (label !== undefined) service.Spec.Labels['belt.one-time'] = label;
  return service;
}

/** Whether a deployment succeeds if the task exits at second `exitsAt`. A negative one is before the deployment. */
async function deploys(service, exitsAt, healthyMs) {
  const stack = (tasks) => ({ services: [service], tasks, downNodes: new Set() });
  const before = stack(exitsAt < 0 ? [taskIn('complete')] : []);
  const changed = exitsAt < 0 ? [] : ['web'];
  const watch = new DeploymentWatch(before, new Map([['web', 'new']]), { healthyMs, now: 0, changed });
  const engine = async ({ body }) => Object.assign(service, body && { Spec: body });

  for (let second = 0; second < 100; second += 1) {
    const { state } = watch.observe(stack([taskIn(second < exitsAt ? 'running' : 'complete')]), second * 1000);
    if (state === 'healthy') await labelOneTime({ engine }, watch.finished);
    if (state !== 'waiting') return state === 'healthy';
  }
  throw new Error('No verdict');
}

async function isListedHealthy(service, mode) {
  const ServiceStatus = {
    DesiredTasks: mode.startsWith('Global') ? 0 : 1,
    CompletedTasks: mode.endsWith('Job') ? 1 : 0,
  };
  const get = async (path) => {
    if (path.startsWith('/services')) return [{ ...service, ServiceStatus }];
    return path.includes('desired-state') ? [] : [taskIn('complete')];
  };
  const [count] = await countServices(validatingGet(get), []);
  return isHealthy(count);
}

test.each(CASES)('$mode, restart $restart, port $hasPort, label $label', async (one) => {
  const { mode, restart, hasPort, label } = one;
  const speeds = [-1, 0, 1, 9].map((exitsAt) => ({ exitsAt, healthyMs: 10_000 }));
  if (restart !== 'any') speeds.push({ exitsAt: 3, healthyMs: 0 });

  for (const { exitsAt, healthyMs } of speeds) {
    const isOneTime = label === undefined ? !hasPort && exitsAt >= 0 : label === 'true';
    const expected = mode.endsWith('Job') || (restart !== 'any' && isOneTime);
    const service = serviceOf(one);
    const verdicts = [await deploys(service, exitsAt, healthyMs), await isListedHealthy(service, mode)];
    expect(verdicts, `exit at second ${exitsAt}`).toEqual([expected, expected]);
  }
});

test('declaring the label updates a service that belt did not deploy, and omitting it does not', () => {
  const [plain, labelled] = [undefined, 'true'].map((label) =>
    fieldsOf(serviceOf({ ...CASES[0], label }).Spec, String),
  );
  expect(changedFields(plain, labelled)).toEqual(['deploy.labels.belt.one-time']);
  expect(changedFields(labelled, plain)).toEqual([]);
});
