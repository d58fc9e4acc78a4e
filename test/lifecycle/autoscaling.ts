/** Load, autoscaling and evictions. They are mixed into a history with their own random numbers. */
import { Random } from '../sim/random.ts';
import { composeFile, STACK } from './application.ts';
import { deployService } from './world/docker-cli.ts';

export const DEPLOY = 'deploy --healthy-for 2s';
export const APPLY = 'apply --timeout 3m --drain-timeout 30s';
export const KEEP = 'keep --once --drain-timeout 30s';

export const workersOf = (world) => world.machines.filter(({ name }) => name.startsWith('node'));
export const replicasOf = (world, name = 'web') =>
  world.docker.services.find(({ Spec }) => Spec.Name === `${STACK}_${name}`)?.Spec.Mode.Replicated.Replicas;

export const AUTOSCALING_EVENTS = {
  load: ({ world }, { service = 'web', cores }) => {
    world.state.load = { ...world.state.load, [`${STACK}_${service}`]: cores };
  },
  'lose-metrics': ({ world }, { is }) => {
    world.state.lacksMetrics = is;
  },
  /** As `docker service update --label-add`, which bypasses the checks of a deployment. */
  'label-service': ({ world }, { service }) => {
    const live = world.docker.services.find(({ Spec }) => Spec.Name === `${STACK}_${service}`);
    if (live)
      world.touch(live).Spec = {
        ...live.Spec,
        Labels: { ...live.Spec.Labels, 'belt.autoscale.min': '2', 'belt.autoscale.max': '4' },
      };
  },
  /** A service outside the stack, with the settings of an edit. */
  'create-service': ({ world }, { stack, set }) => deployService(world, stack, composeFile({ web: set }), 'web'),
  'eviction-notice': ({ world }, { machine }) => {
    const node = world.belt.nodes.find(({ id }) => id === machine?.nodeId);
    if (node === undefined) return;
    Object.assign(node.labels, { 'belt.spot': 'true', 'belt.evicted': new Date().toISOString() });
    Object.assign(node, { availability: 'drain', revision: world.next() });
    world.wake();
  },
  'expect-sizes': ({ world, ledger }, { sizes }) => {
    const tasks = world.running().filter(({ service }) => service === `${STACK}_web`);
    const found = {
      workers: workersOf(world).length,
      replicas: replicasOf(world),
      used: new Set(tasks.map(({ machine }) => machine)).size,
      idle: world.belt.nodes.filter(({ availability }) => availability !== 'active').length,
    };
    if (Object.entries(sizes).some(([key, value]) => found[key] !== value))
      ledger.fail('exit', `Expected ${JSON.stringify(sizes)}, but found ${JSON.stringify(found)}`);
  },
};

export function withAutoscalingSteps(seed, steps, services) {
  const random = new Random(seed, 'autoscaling');
  if (random.chance(0.8)) return steps;
  const command = (belt) => {
    const fault = random.pick([{ do: 'kill' }, { do: 'ctrl-c' }, { do: 'write' }, { do: 'power-off', node: '@spare' }]);
    return { belt, ...(random.chance(0.25) && { during: { change: random.int(1, 20), step: fault } }) };
  };
  const checks = () => [{ belt: KEEP }, { do: 'wait', seconds: 130 }, command(KEEP)];
  const edit = (service, set) => ({ do: 'edit', service, set });
  const draw = (service = random.pick(services)) =>
    random.pick([
      [{ do: 'load', cores: random.int(2, 6) }, ...checks()],
      [{ do: 'load', service, cores: 1 }, ...checks()],
      [{ do: 'load', cores: 0 }, { do: 'load', service, cores: 0 }, ...checks()],
      [{ do: 'load', cores: 0 }, ...checks()],
      [edit('web', { reservesMb: random.pick([0, 600]) }), command(`${DEPLOY} --timeout 5m`)],
      [
        edit(service, { autoscale: { max: 3 } }),
        { belt: `${DEPLOY} --timeout 90s` },
        edit(service, { autoscale: null }),
      ],
      [{ do: 'label-service', service }, command(KEEP)],
      [{ do: 'eviction-notice', node: '@spare2' }, command(KEEP)],
    ]);
  const autoscale = { min: random.int(0, 2), max: 5, cpu: 40, down_after: '1m' };
  return [
    { do: 'resize', set: { autoscale, moveVolumes: random.chance(0.5) } },
    { belt: APPLY },
    edit('web', { autoscale: { min: random.int(1, 4), max: 8, down_after: '1m' } }),
    ...steps.flatMap((step) => (step.do === 'write' && random.chance(0.5) ? [step, ...draw()] : [step])),
  ];
}
