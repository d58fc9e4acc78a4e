/** Small builders for what the data guard is given. */
import { reconcileData } from '../../../src/planning/volumes/reconcile.ts';

export const node = (id, more = {}) => ({
  id,
  hostname: id,
  address: '10.0.0.1',
  role: 'worker',
  availability: 'active',
  ready: true,
  leads: false,
  labels: {},
  engineLabels: {},
  os: 'linux',
  arch: 'x86_64',
  resources: { cpus: 0, memory: 0 },
  changedAt: null,
  ...more,
});

export const service = (name, more = {}) => ({
  id: name,
  name,
  mode: 'replicated',
  replicas: 1,
  constraints: [],
  perNode: 0,
  platforms: [],
  hostPorts: [],
  reserves: { cpus: 0, memory: 0 },
  mounts: [],
  disposable: false,
  writes: false,
  usesEngine: false,
  updating: false,
  updatePaused: false,
  updateState: '',
  held: false,
  labels: {},
  ...more,
});

let tasks = 0;
export const task = (serviceId, nodeId, more = {}) => {
  tasks += 1;
  return {
    id: `t${tasks}`,
    service: serviceId,
    node: nodeId,
    wanted: true,
    state: 'running',
    reason: '',
    at: 0,
    ...more,
  };
};

export const volume = (name, users = [], more = {}) => ({
  kind: 'volume',
  name,
  bytes: null,
  ignored: null,
  users: users.map((user) => ({ name: user, kind: 'service', disposable: false })),
  ...more,
});

export const live = (name, ...items) => ({ name, dockerId: name, data: { source: 'live', items, omitted: 0 } });

/** A view whose record is `stored`, updated from the hosts and the workload. A host's identity defaults to its name. */
export function observed({ hosts: given, workload, stored = new Map(), backups = [], names = [], now = 0 }) {
  const hosts = given.map((host) => ({ nodeId: host.name, machine: `m-${host.name}`, labels: {}, ...host }));
  const view = { hosts, workload, now, machineExists: (copy) => hosts.some(({ machine }) => machine === copy.machine) };
  return { ...view, record: reconcileData(stored, { ...view, backups, names }) };
}
