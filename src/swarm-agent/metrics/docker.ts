/** Metrics from Docker's Swarm state, as a manager's engine reports it. */
import * as v from 'valibot';

import { addressUsage, OverlayNetwork } from '../../net/address-usage.ts';
import { gauge, type Metric } from '../../planning/metrics/exposition.ts';
import { countServices, type EngineGet, type ServiceCount } from '../engine/service-counts.ts';
import { ApiNode, filtered } from '../../planning/docker/objects.ts';
import { scheduleStateOf } from '../../planning/docker/jobs.ts';
import { quorumMargin, toMember } from '../../planning/engines/members.ts';

const Nodes = v.array(v.pick(ApiNode, ['ID', 'Spec', 'Status', 'ManagerStatus']));
type Nodes = v.InferOutput<typeof Nodes>;
const Networks = v.array(OverlayNetwork);
const TASK_STATES = ['new', 'pending', 'assigned', 'accepted', 'preparing', 'ready', 'starting'];

/** `names` maps Docker's node IDs to belt's names. Rejects if the engine fails, as it does without quorum. */
export async function dockerMetrics(get: EngineGet, names: ReadonlyMap<string, string>): Promise<Metric[]> {
  const nodes = await get('/nodes', Nodes);
  const down = nodes.filter(({ Status }) => Status.State !== 'ready').map(({ ID }) => ID);
  const services = await countServices(get, down);
  const networks = await get(filtered('/networks', { driver: ['overlay'] }), Networks);
  return [
    ...nodeMetrics(nodes, names),
    ...serviceMetrics(services),
    ...networkMetrics(networks, services, nodes.length),
  ];
}

function nodeMetrics(nodes: Nodes, names: ReadonlyMap<string, string>): Metric[] {
  const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus != null);
  const labelsOf = ({ ID }: Nodes[number]) => ({ node: names.get(ID) ?? ID });
  const groups = Map.groupBy(nodes, ({ Spec, Status }) => `${Spec.Role} ${Status.State} ${Spec.Availability}`);
  return [
    gauge(
      'belt_docker_nodes',
      "Number of Docker's nodes by role, state and availability.",
      [...groups].map(([key, { length }]) => {
        const [role = '', state = '', availability = ''] = key.split(' ');
        return [{ role, state, availability }, length];
      }),
    ),
    gauge(
      'belt_docker_node_up',
      "Whether the node's engine is connected to Docker's managers.",
      nodes.map((node) => [labelsOf(node), Number(node.Status.State === 'ready')]),
    ),
    gauge(
      'belt_docker_leader',
      "Whether the manager is Docker's leader.",
      managers.map((node) => [labelsOf(node), Number(node.ManagerStatus?.Leader)]),
    ),
    gauge('belt_docker_managers', "Number of Docker's managers.", managers.length),
    gauge(
      'belt_docker_quorum_margin',
      'Number of managers that Docker can lose without losing quorum.',
      quorumMargin(managers.map(toMember)),
    ),
  ];
}

function serviceMetrics(services: readonly ServiceCount[]): Metric[] {
  const labelsOf = ({ stack, name }: ServiceCount) => ({ stack: stack ?? '', service: name });
  const inState = ({ tasks }: ServiceCount, state: string): number =>
    tasks.filter(
      ({ Status, DesiredState }) => Status.State === state && /^(running|ready|complete)$/.test(DesiredState),
    ).length;
  const runs = services.flatMap((one) => {
    const last = scheduleStateOf(one.service.Spec)?.last;
    return last === undefined ? [] : { labels: labelsOf(one), ...last };
  });
  const sum = (count: (service: ServiceCount) => number): number => services.reduce((all, one) => all + count(one), 0);
  return [
    gauge(
      'belt_service_replicas_desired',
      'Number of tasks that the service should run.',
      services.map((service) => [labelsOf(service), service.desired]),
    ),
    gauge(
      'belt_service_replicas_running',
      "Number of the service's tasks that run on nodes that are up.",
      services.map((service) => [labelsOf(service), service.running]),
    ),
    gauge(
      'belt_service_tasks_unscheduled',
      "Number of the service's tasks in the state new or pending.",
      services.map((service) => [labelsOf(service), inState(service, 'new') + inState(service, 'pending')]),
    ),
    gauge(
      'belt_job_last_run_success',
      'Whether the last run of the scheduled job succeeded.',
      runs.map(({ labels, error }) => [labels, Number(error === null)]),
    ),
    gauge(
      'belt_job_last_run_timestamp_seconds',
      'When the last run of the scheduled job ended.',
      runs.map(({ labels, endedAt }) => [labels, endedAt / 1000]),
    ),
    gauge(
      'belt_service_update_info',
      "The state of the service's last update.",
      services.map((service) => [{ ...labelsOf(service), state: service.update ?? '' }, service.update ? 1 : null]),
    ),
    gauge('belt_tasks', 'Number of tasks that run or should run, by state.', [
      ...TASK_STATES.map((state) => [{ state }, sum((service) => inState(service, state))] as const),
      [{ state: 'running' }, sum(({ running }) => running)],
    ]),
  ];
}

function networkMetrics(
  networks: v.InferOutput<typeof Networks>,
  services: readonly ServiceCount[],
  nodes: number,
): Metric[] {
  const rows = networks.map((one) => ({ labels: { network: one.Name }, ...addressUsage(one, services, nodes) }));
  return [
    gauge(
      'belt_network_addresses',
      'Number of usable addresses in the overlay network.',
      rows.map(({ labels, size }) => [labels, size]),
    ),
    gauge(
      'belt_network_addresses_used',
      'Estimated number of addresses that services use in the overlay network.',
      rows.map(({ labels, used }) => [labels, used]),
    ),
  ];
}
