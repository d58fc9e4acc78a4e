/**
 * A cluster of any size behind the dashboard's `ClusterAccess`. It answers the agents' calls and Docker's API with
 * JSON and Prometheus text, so that the dashboard's own readers and parsers run.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { deflateRawSync, gzipSync } from 'node:zlib';

import { BeltError } from '../../src/errors.ts';
import { priceKey } from '../../src/operations/dashboard/cluster/prices.ts';
import { counter, formatMetrics, gauge } from '../../src/planning/metrics/exposition.ts';
import { hasQuorum, noSwarm, quorumError } from '../../src/planning/swarm/survey.ts';
import { volumeViews } from '../../src/operations/dashboard/view/volumes.ts';

/** Occurs in every service's environment, command and labels, and in the releases and the journal. */
export const SECRET = 'hunter2-must-not-leak';

const GB = 2 ** 30;
/** What ext4 reserves for root on a disk of 160 GB. */
const RESERVED_GB = 8;
const REGIONS = ['fra1', 'nyc3', 'sgp1'];
const KINDS = ['web', 'api', 'worker', 'cache', 'db'];
const STACKS = ['shop', 'billing', 'search', 'mail'];
const START = Date.now();
const ago = (minutes) => new Date(START - minutes * 60_000).toISOString();
const overWire = (value) => JSON.parse(JSON.stringify(value));

export class SimulatedCluster {
  name = 'shop';
  id = 'first';
  /** Names of the machines that do not respond. */
  down = new Set();
  /** Error messages by the name of a service whose tasks fail. */
  failing = new Map();
  /** The free space of a disk of 160 GB, by the name of its node. */
  freeGb = new Map();
  isCurrent = true;
  /** The cluster's record of its backups, which the managers also have without quorum. */
  backupRecord = null;
  /** The diagnosis of a lost quorum. */
  faults = null;
  findings = [];
  /** The paths of all requests to Docker's API. */
  requests = [];
  openLogs = 0;
  logText = (line) => `GET /products/${(line * 37) % 900} 200 ${3 + ((line * 7) % 40)}ms`;

  constructor({ managers = 3, workers = 6, services = 5, replicas = 3, stacks = STACKS } = {}) {
    const names = ['mg0', 'mg1', 'mg2'].slice(0, managers);
    for (let index = 0; index < workers; index += 1) names.push(`${index % 4 === 3 ? 'db' : 'web'}${index + 1}`);
    this.nodes = names.map((name, index) => ({
      name,
      id: index.toString(16).padStart(32, '0'),
      dockerId: `docker-${name}`,
      role: index < 3 ? 'manager' : 'worker',
      availability: 'active',
      datacenter: `digitalocean:${REGIONS[index % 3]}`,
      labels: index < 3 ? {} : { tier: name.replace(/\d+/, '') },
      engine: 'docker',
      agentVersion: '0.3.0',
      address: `10.1.${index >> 8}.${index & 255}:2378`,
      joinedAt: ago(9_000),
      becoming: null,
      nodeAddress: null,
    }));
    this.machines = Object.fromEntries(
      this.nodes.map(({ name, role, datacenter, address }) => {
        const [driver, region] = datacenter.split(':');
        const size = role === 'manager' ? 's-2vcpu-4gb' : 's-4vcpu-8gb';
        return [name, { name, driver, region, datacenter, size, status: 'active', privateIpv4: address.split(':')[0] }];
      }),
    );
    this.services = Array.from({ length: services }, (_, index) => {
      const [number, kind] = [Math.floor(index / KINDS.length), KINDS[index % KINDS.length]];
      const stack = stacks[number] ?? `stack${number}`;
      return { name: `${stack}_${kind}`, stack, kind, replicas };
    });
    this.tasks = this.services.flatMap((service, index) =>
      Array.from({ length: replicas }, (_, slot) => ({
        id: `${index}x${slot}`.padEnd(25, 'z'),
        service,
        slot: slot + 1,
        node: names[3 + ((index * replicas + slot) % workers)] ?? 'mg0',
      })),
    );
    this.tasksByNode = Map.groupBy(this.tasks, ({ node }) => node);
    this.tasksByService = Map.groupBy(this.tasks, ({ service }) => service.name);
  }

  /** A computer without certificates or backups. */
  workspace = {
    ports: { env: {}, now: Date.now },
    signal: new AbortController().signal,
    home: { folder: '/nowhere' },
    clusterName: 'shop',
  };

  inventory() {
    const { id, machines, isCurrent } = this;
    return { id, machines, isCurrent, backupAt: null };
  }

  prices = async () =>
    new Map(Object.values(this.machines).map((one) => [priceKey(one), one.size === 's-2vcpu-4gb' ? 0.036 : 0.071]));

  doctor = async () => ({ problems: this.findings, unknown: [] });

  outage = async () => this.faults && { faults: this.faults };

  volumes = async (_swarm, previous) => {
    if (this.#survey().reachable.length === 0) throw quorumError(this.#survey());
    const copy = (node, state, backup) => ({ node, state, backup, created: true });
    const copies = [copy('db4', 'current', { at: START - 7_800_000 }), copy('web1', 'superseded', null)];
    const items = [{ name: 'shop_data', bytes: 3 * GB, ignored: null, users: [{ kind: 'service', name: 'shop_db' }] }];
    const reports = new Map([['db4', this.down.has('db4') ? {} : { items }]]);
    return volumeViews(new Map([['shop_data', { name: 'shop_data', copies }]]), reports, previous ?? []);
  };

  /** Like a computer without access to the destination, it requires the cluster's record. */
  backups = async (state) => {
    if (state instanceof Error) throw state;
    return [[], ['Volume shop_data was not backed up: db4 is unreachable']].map((problems, index) => ({
      ...{ name: `backup${index}`, at: Date.parse(ago(130 + 360 * index)), problems },
      status: index === 0 ? 'complete' : 'partial',
      contents: { volumes: 1 - index, images: 2, bytes: 3 * GB * (1 - index), addedBytes: 4e7 },
    }));
  };

  balancers = async () => {
    const members = ['web1', 'web2'].map((node) => ({ node, health: this.down.has(node) ? 'unhealthy' : 'healthy' }));
    return [{ name: 'web (fra1)', address: '192.0.2.1', ports: [80, 443], status: 'active', members }];
  };

  #domains() {
    const route = {
      url: 'https://shop.example.com',
      host: 'shop.example.com',
      path: '',
      stack: 'shop',
      service: 'shop_web',
      port: 80,
    };
    const domains = [{ ...route, status: 'healthy', problem: null, expiresAt: '2031-03-01T00:00:00.000Z' }];
    return { version: 1, checkedAt: Date.now(), routesDigest: '', domains, ignored: [] };
  }

  async followLogs({ target, signal, onEntry }) {
    this.openLogs += 1;
    try {
      for (let line = 0; ; line += 1) {
        const task = target.includes('.') ? target : `${target}.${1 + (line % 3)}`;
        await onEntry({ task, stream: 'stdout', time: new Date().toISOString(), text: this.logText(line) });
        if (line > 40) await sleep(200, undefined, { signal });
      }
    } finally {
      this.openLogs -= 1;
    }
  }

  session() {
    const swarm = {
      forgetSurvey: () => undefined,
      followWorkers: () => undefined,
      learnRevoked: async () => undefined,
      survey: async () => this.#survey(),
      recount: async () => this.#survey(),
      healths: async (names) => names.map((machine) => ({ machine, health: null })),
      cluster: async (call, params) => this.#answer(() => this.#cluster(call, params)),
      engine: async ({ path }) => this.#answer(() => this.#docker(path)),
      node: async (name, call, params) => {
        if (call === 'node.worker-metrics')
          return { packed: deflateRawSync(this.#metrics(params.name)).toString('base64') };
        if (call === 'node.data-record' && params.name === 'backups') return this.#note(params.name);
        if (call === 'node.journal') return { entries: this.#journal() };
        if (call === 'node.data-record') throw new BeltError('forbidden', 'The data record is not simulated');
        await sleep(5);
        if (this.down.has(name)) throw new BeltError('unreachable', `${name} is unreachable`, { machine: name });
        return overWire({ text: this.#metrics(name) });
      },
    };
    return (act) => act(swarm);
  }

  async #answer(produce) {
    await sleep(5);
    if (this.nodes.length === 0) throw noSwarm();
    if (!hasQuorum(this.#survey())) throw quorumError(this.#survey());
    return overWire(produce());
  }

  #survey() {
    const voters = this.nodes.slice(0, 3).map((node) => ({ ...node, voter: true }));
    const reachable = voters.map(({ name }) => name).filter((name) => !this.down.has(name));
    return {
      voters,
      reachable,
      left: [],
      wrong: [],
      leader: reachable.length > voters.length / 2 ? reachable[0] : null,
    };
  }

  #cluster(call, params) {
    const { voters, reachable, leader } = this.#survey();
    const isUp = ({ name }) => !this.down.has(name);
    if (call === 'cluster.nodes')
      return { nodes: this.nodes.map((node) => ({ ...node, status: isUp(node) ? 'ready' : 'down' })) };
    if (call === 'cluster.journal') return { entries: this.#journal() };
    if (call === 'notes.read') return this.#note(params.name);
    const workers = this.nodes.slice(3);
    return {
      leader,
      managers: voters.map((one) => ({ ...one, status: isUp(one) ? 'reachable' : 'unreachable' })),
      workers: { ready: workers.filter(isUp).length, total: workers.length },
      tolerates: { datacenters: reachable.length === 3 ? voters.map(({ datacenter }) => datacenter) : [] },
      warnings: voters.filter((one) => !isUp(one)).map(({ name }) => `manager ${name} is unreachable`),
      reported: voters
        .filter((one) => !isUp(one))
        .map(({ name }) => ({ kind: 'unreachable', name, message: `manager ${name} is unreachable` })),
      backup: { everyMs: 6 * 3_600_000, last: { at: ago(130) }, problem: null },
      engines: {
        versions: [{ version: '28.5.2', role: 'worker', names: this.nodes.map(({ name }) => name) }],
        down: [...this.down].map((name) => `docker-${name}`),
      },
    };
  }

  #note(name) {
    const value = { domains: () => this.#domains(), groups: () => this.#groups(), backups: () => this.backupRecord }[
      name
    ]?.();
    return { text: value ? JSON.stringify(value) : null, revision: 1 };
  }

  #groups() {
    const workers = (prefix) => ({
      size: '8gb',
      count: this.nodes.filter(({ name }) => name.startsWith(prefix)).length,
      names: `${prefix}[1:${this.nodes.length}]`,
    });
    const managers = { role: 'manager', size: '4gb', topology: '3/3', names: 'mg[0:9]' };
    const history = { paused: {}, heals: {}, refusals: {}, troubles: {}, engines: {}, orders: [], removals: [] };
    return { groups: { managers, web: workers('web'), db: workers('db') }, limits: {}, adopted: {}, history };
  }

  #journal() {
    return [
      ['stack deploy', 'shop', 'done', 'release 14'],
      [
        'stack deploy',
        'billing',
        'failed',
        'release 14: update web',
        'billing_web exited with code 1: | Starting; | No database',
      ],
      ['drain', 'web2', 'failed', 'Timed out waiting for job batch'],
      ['create', 'web[5:6]', 'done', 'group web has 2 machines too few'],
      ['belt rm', 'db8', 'failed', 'destroy the machines', 'interrupted'],
      ['swarm upgrade', 'mg[0:2]', 'done', 'belt swarm upgrade --agent mg[0:2]'],
    ].map(([action, subject, state, why, says = ''], index) => ({
      ...{ id: `entry${index}`, action, subject, state, why, says, keeps: SECRET, by: 'operator alice' },
      ...{ intendedAt: ago(50 + index * 400), endedAt: ago(49.3 + index * 399) },
    }));
  }

  #docker(target) {
    const { pathname, searchParams } = new URL(target, 'http://docker');
    const filters = JSON.parse(searchParams.get('filters') ?? '{}');
    this.requests.push(pathname + (Object.keys(filters).length > 0 ? ' filtered' : ''));
    if (pathname === '/services') return this.services.map((service) => this.#service(service));
    if (pathname === '/configs')
      return [...new Set(this.services.map(({ stack }) => stack))].flatMap((stack) => [
        release(stack, 13),
        release(stack, 14),
      ]);
    if (pathname === '/nodes')
      return filters.id.map((ID) => ({ ID, Description: { Hostname: ID.slice(7) }, Status: { State: 'ready' } }));
    const tasks =
      filters.node?.flatMap((id) => this.tasksByNode.get(id.slice(7)) ?? []) ??
      filters.service?.flatMap((id) => this.tasksByService.get(id.slice(3)) ?? []) ??
      this.tasks;
    return tasks.map(({ id, service, slot, node }) => {
      const Err = this.failing.get(service.name);
      return {
        ...{ ID: id, ServiceID: `id-${service.name}`, NodeID: `docker-${node}`, Slot: slot },
        DesiredState: Err ? 'shutdown' : 'running',
        Spec: taskTemplate(service),
        Status: { State: Err ? 'failed' : 'running', Err, Timestamp: ago(Err ? 1 : 48) },
      };
    });
  }

  #service(service) {
    const { name, stack, kind, replicas } = service;
    return {
      ID: `id-${name}`,
      Version: { Index: 1 },
      Spec: {
        Name: name,
        Labels: { 'com.docker.stack.namespace': stack, 'proxy.auth': SECRET },
        Mode: { Replicated: { Replicas: replicas } },
        TaskTemplate: taskTemplate(service),
      },
      Endpoint: { Ports: kind === 'web' ? [{ Protocol: 'tcp', TargetPort: 8080, PublishedPort: 443 }] : [] },
      ServiceStatus: { RunningTasks: this.failing.has(name) ? 0 : replicas, DesiredTasks: replicas },
    };
  }

  #metrics(name) {
    const time = Date.now() / 1000;
    const seed = [...name].reduce((hash, letter) => (hash * 31 + letter.charCodeAt(0)) % 9_973, 7) * 0.618;
    const share = 0.1 + 0.75 * (seed % 1) ** 3;
    /** A counter whose rate varies around `mean`. */
    const count = (mean) => mean * (time + 9 * Math.sin(time / 60) + 1.2 * Math.sin(time / 11 + seed));
    const cores = ['0', '1', '2', '3'];
    const tasks = (this.tasksByNode.get(name) ?? []).filter(({ service }) => !this.failing.has(service.name));
    const perTask = (value, more = () => ({})) =>
      tasks.map((task) => [
        { stack: task.service.stack, service: task.service.name, slot: String(task.slot), ...more(task) },
        value,
      ]);
    const root = { mountpoint: '/' };
    const availableGb = this.freeGb.get(name) ?? 140 - 90 * ((seed * 7) % 1);
    return formatMetrics([
      gauge('node_time_seconds', 'Time', time),
      counter(
        'node_cpu_seconds_total',
        'CPU time',
        cores.flatMap((cpu) => [
          [{ cpu, mode: 'user' }, count(share)],
          [{ cpu, mode: 'idle' }, time - count(share)],
          ...['nice', 'system', 'iowait', 'irq', 'softirq', 'steal'].map((mode) => [{ cpu, mode }, 0]),
        ]),
      ),
      gauge('node_memory_MemTotal_bytes', 'Memory', 8 * GB),
      gauge('node_memory_MemAvailable_bytes', 'Memory', (6 - 5 * share + 0.2 * Math.sin(time / 140)) * GB),
      gauge('belt_data_filesystem_info', 'Disk', [[root, 1]]),
      gauge('node_filesystem_size_bytes', 'Disk', [[root, 160 * GB]]),
      gauge('node_filesystem_free_bytes', 'Disk', [[root, (availableGb + RESERVED_GB) * GB]]),
      gauge('node_filesystem_avail_bytes', 'Disk', [[root, availableGb * GB]]),
      counter('node_network_receive_bytes_total', 'Traffic', [[{ device: 'eth0' }, count(share * 9e5)]]),
      counter('node_network_transmit_bytes_total', 'Traffic', [[{ device: 'eth0' }, count(share * 2e6)]]),
      gauge(
        'belt_task_info',
        'Task',
        perTask(1, ({ id }) => ({ task_id: id })),
      ),
      counter('container_cpu_usage_seconds_total', 'CPU time', perTask(count(share * 0.8))),
      gauge('container_memory_working_set_bytes', 'Memory', perTask((0.1 + share) * GB)),
      counter('container_network_receive_bytes_total', 'Traffic', perTask(count(share * 2e5))),
      counter('container_network_transmit_bytes_total', 'Traffic', perTask(count(share * 5e5))),
    ]);
  }
}

const taskTemplate = ({ stack, kind }) => ({
  ContainerSpec: {
    Image: `registry.example/${stack}/${kind}:2.4.1@sha256:${'0'.repeat(64)}`,
    Env: [`PASSWORD=${SECRET}`],
    Args: ['--password', SECRET],
    Mounts:
      kind === 'db'
        ? [
            {
              Type: 'volume',
              Source: `${stack}_data`,
              Target: '/data',
              VolumeOptions: { DriverConfig: { Options: { o: SECRET } } },
            },
          ]
        : [],
  },
  Placement: { Constraints: [`node.labels.tier==${kind}`] },
  Resources: { Limits: { NanoCPUs: 5e8, MemoryBytes: GB } },
});

function release(stack, number) {
  const labels = number === 14 ? { 'belt.domain': `${stack}.example.com:8080` } : {};
  const web = { image: 'web', environment: { PASSWORD: SECRET + number }, deploy: { labels } };
  const file = { version: '3.9', services: { web }, networks: {}, volumes: {}, configs: {}, secrets: {} };
  const content = {
    version: 1,
    number,
    createdAt: ago(50 + 900 * (14 - number)),
    by: 'alice',
    commit: `c0ffee${number}`.padEnd(40, '0'),
    description: SECRET,
    file,
    undo: {},
  };
  return {
    ID: stack,
    Version: { Index: 1 },
    Spec: {
      Name: `belt-release-${stack}-${number}`,
      Labels: {
        'belt.release.stack': stack,
        'belt.release.status': stack === 'billing' && number === 14 ? 'rolled back' : 'deployed',
      },
      Data: gzipSync(JSON.stringify(content)).toString('base64'),
    },
  };
}
