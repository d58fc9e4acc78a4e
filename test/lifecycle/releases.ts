/** Migrations, restarts and one-off tasks. They are mixed into a history with their own random numbers. */
import { Random } from '../sim/random.ts';

const DEPLOY = 'deploy --healthy-for 2s --timeout 3m';

/** The keys that give a service a migration: `{ schema, seconds, fails }`. */
export const migrationKeys = ({ schema, seconds, fails }, environment) => ({
  environment: { ...environment, SCHEMA: String(schema) },
  pre_start: [{ environment: { SECONDS: String(seconds), CRASH: fails ? '1' : '0' } }],
});

/** The service whose data a migration or one-off task uses. */
export const ownerOf = (service) => service.replace(/-(pre-start|run)-\w+$/, '');

export function withReleaseSteps(seed, steps, services) {
  const random = new Random(seed, 'releases');
  if (random.chance(0.6)) return steps;
  const draw = (schema) => {
    const service = random.pick(services);
    const fault = random.pick([
      { do: 'kill' },
      { do: 'ctrl-c' },
      { do: 'crash', service },
      { do: 'power-off', node: `@${service}` },
    ]);
    const command = (belt) => ({
      belt,
      ...(random.chance(0.3) && { during: { change: random.int(1, 12), step: fault } }),
    });
    const edit = (migration) => ({ do: 'edit', service, set: { migration } });
    const seconds = random.pick([1, 30]);
    return random.pick([
      [edit({ schema, seconds }), command(DEPLOY), { do: 'rerun' }],
      [
        edit({ schema, seconds, fails: true }),
        command(DEPLOY + random.pick(['', ' --no-rollback'])),
        { do: 'rerun' },
        edit(null),
      ],
      [command(`service restart ${service} --healthy-for 2s --timeout 90s`)],
      [command(`service run ${service}`)],
    ]);
  };
  return steps.flatMap((step, at) => (step.do === 'write' && random.chance(0.3) ? [step, ...draw(at)] : [step]));
}

/** Checks a container that starts: no job runs twice, and no service starts before its migration or dependency. */
export function checkOrder(world, task, container) {
  const isRepeated = world.docker.tasks.some(
    (other) => other !== task && other.hidden.endsAt && other.JobIteration.Index === task.JobIteration?.Index,
  );
  if (isRepeated) world.observer.fail('order', `${container.service} ran twice`);
  const after = /AFTER=(\w+)/.exec(container.env)?.[1];
  // A restore does not wait for a dependency whose data does not fit, or cannot be read.
  const isOrdered = after && world.broken.length === 0 && !world.machines.some(({ isFull }) => isFull);
  if (isOrdered && !world.running().some(({ service }) => service.endsWith(`_${after}`)))
    world.observer.fail('order', `${container.service} started before ${after}`);
  const schema = container.env.find((entry) => entry.startsWith('SCHEMA='));
  if (schema && !task.JobIteration && !world.state.migrated?.includes(schema))
    world.observer.fail('order', `${container.service} started before its migration completed`);
}

/** The simulated Swarm always stops first, so this fails where the real one would run two tasks on the same files. */
export function checkOverlap(world, task, { Spec, PreviousSpec }) {
  const overlaps = (spec, config) =>
    spec?.[config]?.Order === 'start-first' &&
    spec.Labels['belt.data'] !== 'shared' &&
    spec.TaskTemplate.ContainerSpec.Mounts?.some(({ Source }) => Source);

  if (task.Status.State === 'running' && (overlaps(Spec, 'UpdateConfig') || overlaps(PreviousSpec, 'RollbackConfig')))
    world.observer.fail('two-writers', `${Spec.Name} would be updated or rolled back beside its old task`);
}
