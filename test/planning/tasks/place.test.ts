/** Where Docker would place a task, filter by filter. */
import { describe, expect, test } from 'vitest';

import { satisfiesConstraint, capacityFor, unschedulableReason } from '../../../src/planning/tasks/place.ts';
import type { Service, DockerTask, DockerNode } from '../../../src/planning/tasks/workload.ts';

const NODE: DockerNode = {
  id: 'n1',
  hostname: 'Node1',
  address: '10.0.1.7',
  role: 'worker',
  availability: 'active',
  ready: true,
  leads: false,
  labels: { disk: 'SSD', Zone: 'a' },
  engineLabels: { gpu: 'yes' },
  changedAt: null,
  os: 'linux',
  arch: 'x86_64',
  resources: { cpus: 2e9, memory: 1e9 },
};
const SERVICE: Service = {
  id: 's1',
  name: 'web',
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
};

test.each([
  ['node.labels.disk==ssd', true],
  ['node.labels.disk != ssd', false],
  ['node.labels.zone==a', false],
  ['node.labels.missing!=x', true],
  ['node.labels.missing==x', false],
  ['engine.labels.gpu==yes', true],
  ['node.hostname==node1', true],
  ['node.role==manager', false],
  ['node.platform.os==linux', true],
  ['node.ip==10.0.1.7', true],
  ['node.ip==10.0.0.0/16', true],
  ['node.ip!=10.0.0.0/16', false],
  ['node.colour==red', false],
  ['node.colour!=red', false],
  ['nonsense', false],
])('%s: %s', (constraint, isMet) => {
  expect(satisfiesConstraint(NODE, constraint)).toBe(isMet);
});

describe('a task is placed', () => {
  test.each<[string, Partial<Service>, Partial<DockerNode>, readonly Partial<Service>[], string | null]>([
    ['on a node that passes all filters', {}, {}, [], null],
    ['not on a node that is down', {}, { ready: false }, [], 'down'],
    ['not on one that is paused', {}, { availability: 'pause' }, [], 'not available for new tasks (pause)'],
    [
      'not where a port is taken',
      { hostPorts: ['tcp/80'] },
      {},
      [{ hostPorts: ['tcp/80'] }],
      'host port tcp/80 in use',
    ],
    ['if the same port uses another protocol', { hostPorts: ['udp/80'] }, {}, [{ hostPorts: ['tcp/80'] }], null],
    ['not beyond the replica limit per node', { perNode: 1 }, {}, [{}], 'max replicas per node (1) reached'],
    [
      'not on another platform',
      { platforms: [{ os: 'linux', arch: 'arm64' }] },
      {},
      [],
      'unsupported platform linux/x86_64',
    ],
    ['on an alias of its platform', { platforms: [{ os: 'linux', arch: 'amd64' }] }, {}, [], null],
    [
      'not where memory is reserved',
      { reserves: { cpus: 0, memory: 6e8 } },
      {},
      [{ reserves: { cpus: 0, memory: 5e8 } }],
      'insufficient memory',
    ],
    [
      'where its reservations fit',
      { reserves: { cpus: 1e9, memory: 5e8 } },
      {},
      [{ reserves: { cpus: 1e9, memory: 5e8 } }],
      null,
    ],
  ])('%s', (_name, service, node, others, why) => {
    const colocated = others.map((other) => ({ ...SERVICE, ...other }));
    expect(unschedulableReason({ ...SERVICE, ...service }, { ...NODE, ...node }, colocated)).toBe(why);
  });
});

test('counts capacity task by task, and explains why no more fit', () => {
  const service = { ...SERVICE, hostPorts: ['tcp/80'] as const };
  const nodes = [NODE, { ...NODE, id: 'n2' }, { ...NODE, id: 'n3', availability: 'drain' as const }];
  const task: DockerTask = { service: 's1', node: 'n1', wanted: true, state: 'running', reason: '', at: 0 };
  expect(capacityFor(service, 1, { nodes, services: [service], tasks: [task] })).toEqual({ fits: 1, why: '' });
  expect(capacityFor(service, 2, { nodes, services: [service], tasks: [task] })).toEqual({
    fits: 1,
    why: '2 nodes: host port tcp/80 in use; 1 node: not available for new tasks (drain)',
  });
});
