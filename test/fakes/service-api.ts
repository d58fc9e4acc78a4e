/** The Engine API's lists of services, tasks and nodes, with its filters and the quirks of its status counts. */
import { BeltError } from '../../src/errors.ts';

export class ServiceApi {
  nodes = [];
  services = [];
  tasks = [];
  /** How many tasks have been sent. */
  tasksSent = 0;

  node(ID, State = 'ready') {
    this.nodes.push({ ID, Description: { Hostname: ID }, Status: { State } });
    return this;
  }

  /** Each task is `[node, desired state, state, error]`; later tasks are newer. */
  service(Name, Mode, tasks) {
    const own = tasks.map(([NodeID, DesiredState, State, Err = ''], index) => ({
      ServiceID: Name,
      NodeID,
      DesiredState,
      Status: { State, Err, Timestamp: new Date(index * 1000).toISOString() },
    }));
    const count = (is) => own.filter(is).length;
    const ServiceStatus = {
      // Also on a node that is down.
      RunningTasks: count(({ Status }) => Status.State === 'running'),
      // A finished job keeps its concurrency, and a global task that waits for a restart is left out.
      DesiredTasks:
        Mode.Replicated?.Replicas ?? (Mode.Global ? count(({ DesiredState }) => DesiredState === 'running') : 1),
      CompletedTasks: count(({ Status }) => Status.State === 'complete'),
    };
    this.services.push({ ID: Name, Spec: { Name, Mode }, ServiceStatus });
    this.tasks.push(...own);
    return this;
  }

  get(target) {
    const { pathname, searchParams } = new URL(target, 'http://docker');
    const filters = JSON.parse(searchParams.get('filters') ?? '{}');
    const matches = (key, value) => filters[key]?.includes(value) ?? true;
    if (pathname === '/services') return this.services;
    if (pathname === '/nodes') return this.nodes.filter(({ ID }) => matches('id', ID));
    if (pathname !== '/tasks') return {};

    for (const [kind, objects] of Object.entries({ node: this.nodes, service: this.services })) {
      const missing = filters[kind]?.find((id) => !objects.some(({ ID }) => ID === id));
      if (missing !== undefined) throw new BeltError('engine', `${kind} ${missing} not found`, { retryable: false });
    }
    const tasks = this.tasks.filter(
      (task) =>
        matches('service', task.ServiceID) &&
        matches('node', task.NodeID) &&
        matches('desired-state', task.DesiredState),
    );
    this.tasksSent += tasks.length;
    return tasks;
  }

  engine = async ({ path }) => this.get(path);
}
