/** Combines the services and their load. Pure. */
import { usageByService } from '../../../planning/metrics/usage.ts';
import type { Observed } from '../cluster/watcher.ts';
import type { ServiceView } from '../model.ts';

/** If the managers have never listed the services, these are the ones whose containers the agents report. */
export function serviceViews({ services, usage }: Observed, hasFailed: boolean): ServiceView[] {
  if (services !== null || !hasFailed)
    return (services ?? []).map(({ id: _id, settings: _settings, error: _error, failedAt: _failedAt, ...service }) => {
      const [, cpu = null, memoryBytes = null] = usage?.history({ kind: 'service', name: service.name }).at(-1) ?? [];
      return { ...service, cpu, memoryBytes };
    });
  return usageByService([...(usage?.nodes.values() ?? [])].flatMap(({ tasks }) => tasks))
    .toSorted((a, b) => (a.service < b.service ? -1 : 1))
    .map(({ service, stack, tasks, cpuPercent, memoryBytes }) => ({
      name: service,
      stack,
      mode: '',
      image: '',
      ports: [],
      running: tasks,
      desired: tasks,
      state: 'unknown',
      update: null,
      lastError: null,
      cpu: cpuPercent,
      memoryBytes,
    }));
}
