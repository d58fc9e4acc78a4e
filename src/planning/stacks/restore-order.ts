/** Decides which services of a cluster restore wait for which others. Pure. */
import { ONE_TIME_LABEL } from '../docker/health.ts';
import { isCronjob } from '../docker/jobs.ts';
import type { Service, Workload } from '../tasks/workload.ts';
import type { Need, StackFile } from './compose.ts';
import { planWaves } from './waves.ts';

export interface Dependency {
  readonly service: Service;
  /** Its name in the stack file. */
  readonly key: string;
  readonly need: Need;
}

const keepsRunning = ({ mode, labels }: Service): boolean =>
  mode !== 'job' && labels[ONE_TIME_LABEL] !== 'true' && !isCronjob(labels);

/** The direct and indirect dependencies of each service that has any. A restore waits for no migration or job. */
export function dependenciesOf(
  files: ReadonlyMap<string, StackFile>,
  services: readonly Service[],
): Map<Service, Dependency[]> {
  const byName = new Map(services.filter(keepsRunning).map((one) => [one.name, one]));
  const all = new Map<Service, Dependency[]>();
  for (const [stack, file] of files)
    for (const name of Object.keys(file.services)) {
      const dependent = byName.get(`${stack}_${name}`);
      const dependencies = [...(planWaves(file, [name], false)[0]?.needs ?? [])].flatMap(([key, need]) => {
        const service = byName.get(`${stack}_${key}`);
        return service === undefined || need === 'completed' ? [] : { service, key, need };
      });
      if (dependent !== undefined && dependencies.length > 0) all.set(dependent, dependencies);
    }
  return all;
}

/** The services without data that depend on a `stopped` one. A service with a task on a surviving node keeps it. */
export function servicesToHold(
  all: ReadonlyMap<Service, readonly Dependency[]>,
  stopped: readonly Service[],
  { nodes, tasks }: Workload,
): Service[] {
  // The first manager has a lost node's ID and tasks, and is drained.
  const survivors = new Set(nodes.filter(({ availability }) => availability !== 'drain').map(({ id }) => id));
  const running = new Set(
    tasks.filter(({ node, state }) => state === 'running' && survivors.has(node ?? '')).map(({ service }) => service),
  );
  return [...all]
    .filter(([, dependencies]) => dependencies.some(({ service }) => stopped.includes(service)))
    .map(([service]) => service)
    .filter((one) => one.mounts.length === 0 && !running.has(one.id) && !stopped.includes(one));
}
