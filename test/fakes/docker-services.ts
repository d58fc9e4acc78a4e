/**
 * An in-memory fake of Docker's service API that behaves like swarmkit. A drained node's tasks stop immediately, and
 * new tasks take time to start. An unschedulable task stays pending with a reason. An update requires the current
 * version. Scaling down removes unassigned tasks first, then those on the fullest node, running or not.
 */
import { BeltError } from '../../src/errors.ts';
import { type EngineRequest, OUTDATED } from '../../src/swarm/client/engine-call.ts';

export interface FakeNode {
  id: string;
  availability: 'active' | 'pause' | 'drain';
  up: boolean;
  /** Set on Swarm managers. */
  isManager?: true;
  labels: Record<string, string>;
  /** Capacity in tasks. */
  capacity: number;
}

interface FakeService {
  id: string;
  name: string;
  version: number;
  replicas: number | null;
  constraint: { key: string; value: string } | null;
  hostPort: number;
  labels: Record<string, string>;
  updating: boolean;
  writes: boolean;
  /** The spec before the last update, reduced to its replica count. Docker keeps one previous spec. */
  previous: number | null;
}

interface FakeTask {
  id: string;
  service: string;
  slot: number;
  node: string;
  desired: 'running' | 'shutdown' | 'remove';
  state: 'pending' | 'starting' | 'running' | 'shutdown' | 'failed';
  error: string;
  /** Time of the next state change, in ms. */
  due: number;
}

export class DockerServices {
  readonly nodes = new Map<string, FakeNode>();
  readonly services = new Map<string, FakeService>();
  tasks: FakeTask[] = [];
  now = 0;
  /** The time a task takes to start and to stop, in ms. */
  startMs = 2_000;
  stopMs = 1_000;
  /** Names of services whose tasks fail. */
  readonly broken = new Set<string>();
  /** The lowest number of running tasks of each service since it first converged. */
  readonly minRunning = new Map<string, number>();
  #count = 0;

  node(id: string, labels: Record<string, string> = {}, capacity = 100): this {
    this.nodes.set(id, { id, availability: 'active', up: true, labels, capacity });
    return this;
  }

  /** Adds a service whose tasks run immediately. The service is global if `replicas` is null. */
  service(name: string, replicas: number | null, options: Partial<FakeService> = {}): this {
    const defaults = { constraint: null, hostPort: 0, labels: {}, updating: false, writes: false, previous: null };
    this.services.set(name, { id: name, name, version: 1, replicas, ...defaults, ...options });
    const { startMs } = this;
    this.startMs = 0;
    for (let round = 0; round < 3; round += 1) this.advance(0);
    this.startMs = startMs;
    this.minRunning.set(name, this.running(name));
    return this;
  }

  running(name: string): number {
    return this.tasks.filter((task) => task.service === name && task.state === 'running' && this.#isUp(task)).length;
  }

  on(node: string): string[] {
    return this.tasks
      .filter((task) => task.node === node && task.state === 'running')
      .map(({ service }) => service)
      .sort();
  }

  /** Advances time by `ms`, in steps short enough to observe every state change. */
  advance(ms: number): void {
    const end = this.now + ms;
    do {
      this.now = Math.min(end, this.now + 250);
      this.#step();
    } while (this.now < end);
  }

  /** The subset of Docker's API that belt uses. */
  async engine({ method, path, body }: EngineRequest): Promise<unknown> {
    await Promise.resolve();
    if (method === 'GET' && path === '/nodes') return [...this.nodes.values()].map(nodeJson);
    if (method === 'GET' && path === '/services') return [...this.services.values()].map(serviceJson);
    if (method === 'GET' && path === '/tasks') return this.tasks.map(taskJson);
    const one = this.services.get(/^\/services\/([^/?]+)$/.exec(path)?.[1] ?? '');
    if (method === 'GET' && one !== undefined) return serviceJson(one);
    const [, id = '', version] = /^\/services\/([^/?]+)\/update\?version=(\d+)/.exec(path) ?? [];
    const service = this.services.get(id);
    if (method !== 'POST' || service === undefined) throw new BeltError('engine', `${method} ${path}: not found`);
    if (Number(version) !== service.version)
      throw new BeltError('engine', 'rpc error: update out of sequence', { reason: OUTDATED });
    const { Mode } = body as { Mode: { Replicated: { Replicas: number } } };
    this.scale(id, Mode.Replicated.Replicas);
    return { Warnings: null };
  }

  /** Scales a service, either for the API or to simulate a manual change. */
  scale(name: string, replicas: number): void {
    const service = this.services.get(name);
    if (service === undefined) return;
    service.previous = service.replicas;
    service.replicas = replicas;
    service.version += 1;
    this.#step();
  }

  #isUp = ({ node }: FakeTask): boolean => this.nodes.get(node)?.up === true;

  #step(): void {
    for (const task of this.tasks) this.#progress(task);
    for (const service of this.services.values()) {
      if (service.replicas === null) this.#global(service);
      else this.#replicated(service, service.replicas);
      const before = this.minRunning.get(service.name);
      if (before !== undefined) this.minRunning.set(service.name, Math.min(before, this.running(service.name)));
    }
    for (const task of this.tasks) if (task.state === 'pending' && task.node === '') this.#place(task);
  }

  #progress(task: FakeTask): void {
    const node = this.nodes.get(task.node);
    if (node?.availability === 'drain' && task.desired === 'running') {
      task.desired = 'shutdown';
      task.due = this.now + this.stopMs;
    }
    if (!this.services.has(task.service)) task.desired = 'remove';
    if (node?.up === false || this.now < task.due) return;
    if (task.desired !== 'running') task.state = 'shutdown';
    else if (task.state === 'starting') {
      task.state = this.broken.has(task.service) ? 'failed' : 'running';
      if (task.state === 'failed') task.error = 'task: non-zero exit (1)';
    }
  }

  #activeTasks(service: FakeService): FakeTask[] {
    return this.tasks.filter(
      (task) =>
        task.service === service.id &&
        task.desired === 'running' &&
        !['shutdown', 'failed'].includes(task.state) &&
        (task.node === '' || this.#isUp(task)),
    );
  }

  #replicated(service: FakeService, replicas: number): void {
    const active = this.#activeTasks(service);
    for (let slot = active.length; slot < replicas; slot += 1) this.#add(service, '');
    const runningFirst = active.toSorted((a, b) => Number(b.state === 'running') - Number(a.state === 'running'));
    const copy = (task: FakeTask): number =>
      task.node === '' ? active.length : runningFirst.filter(({ node }) => node === task.node).indexOf(task);
    for (const task of runningFirst.toSorted((a, b) => copy(a) - copy(b)).slice(replicas)) {
      task.desired = 'remove';
      task.due = this.now + (task.state === 'running' ? this.stopMs : 0);
    }
  }

  #global(service: FakeService): void {
    for (const node of this.nodes.values())
      if (
        node.up &&
        node.availability === 'active' &&
        !this.#activeTasks(service).some((task) => task.node === node.id)
      )
        this.#add(service, node.id);
  }

  #add(service: FakeService, node: string): void {
    this.#count += 1;
    this.tasks.push({
      id: `t${this.#count}`,
      service: service.id,
      slot: this.#count,
      node,
      desired: 'running',
      state: node === '' ? 'pending' : 'starting',
      error: '',
      due: this.now + this.startMs,
    });
  }

  #place(task: FakeTask): void {
    const service = this.services.get(task.service);
    if (service === undefined || task.desired !== 'running') return;
    const load = (node: FakeNode): FakeTask[] =>
      this.tasks.filter(
        (other) =>
          other.node === node.id && other.desired === 'running' && !['shutdown', 'failed'].includes(other.state),
      );
    const fitting = [...this.nodes.values()].filter(
      (node) =>
        node.up &&
        node.availability === 'active' &&
        load(node).length < node.capacity &&
        (service.constraint === null || node.labels[service.constraint.key] === service.constraint.value) &&
        (service.hostPort === 0 || !load(node).some((other) => other.service === service.id)),
    );
    const [best] = fitting.toSorted((a, b) => load(a).length - load(b).length);
    if (best === undefined) {
      task.error = `no suitable node (scheduling constraints not satisfied on ${this.nodes.size} nodes)`;
      return;
    }
    Object.assign(task, { node: best.id, state: 'starting', error: '', due: this.now + this.startMs });
  }
}

function nodeJson({ id, availability, up, isManager, labels }: FakeNode): object {
  return {
    ID: id,
    Version: { Index: 1 },
    Spec: { Role: isManager === true ? 'manager' : 'worker', Availability: availability, Labels: labels },
    Description: { Hostname: id, Platform: { OS: 'linux', Architecture: 'x86_64' }, Resources: {}, Engine: {} },
    Status: { State: up ? 'ready' : 'down', Addr: '10.0.0.1' },
    ManagerStatus: isManager === true ? { Reachability: 'reachable' } : null,
  };
}

function serviceJson(service: FakeService): object {
  const { id, name, version, replicas, constraint, hostPort, labels, updating, writes } = service;
  return {
    ID: id,
    Version: { Index: version },
    Spec: {
      Name: name,
      Labels: labels,
      Mode: replicas === null ? { Global: {} } : { Replicated: { Replicas: replicas } },
      TaskTemplate: {
        ContainerSpec: {
          Image: 'x',
          ...(writes ? { Mounts: [{ Type: 'volume', Source: 'data', Target: '/data' }] } : {}),
        },
        Placement: constraint === null ? {} : { Constraints: [`node.labels.${constraint.key}==${constraint.value}`] },
      },
    },
    Endpoint: {
      Spec: hostPort === 0 ? {} : { Ports: [{ Protocol: 'tcp', PublishedPort: hostPort, PublishMode: 'host' }] },
    },
    ...(updating ? { UpdateStatus: { State: 'updating' } } : {}),
  };
}

function taskJson({ id, service, node, desired, state, error, due }: FakeTask): object {
  return {
    ID: id,
    ServiceID: service,
    ...(node === '' ? {} : { NodeID: node }),
    DesiredState: desired,
    Status: { State: state, Err: error, Timestamp: new Date(due).toISOString() },
  };
}
