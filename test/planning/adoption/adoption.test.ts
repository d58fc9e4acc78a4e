import * as v from 'valibot';
import { expect, test } from 'vitest';
import { formatCommand } from '../../../src/hint.ts';
import { formerEntries, adoptionRisks, adoptionSteps, machineNameFor } from '../../../src/planning/adoption/adopt.ts';
import { detachBlockers, neededImages, requiresImage } from '../../../src/planning/adoption/detach.ts';
import { ApiNode, ApiService } from '../../../src/planning/docker/objects.ts';
import { workloadOf } from '../../../src/swarm/tasks/read-workload.ts';

const manager = (ID, Reachability = 'reachable') =>
  v.parse(ApiNode, {
    ID,
    Spec: { Role: 'manager', Availability: 'active' },
    Status: { State: 'ready' },
    ManagerStatus: { Reachability },
  });
const service = (Name, TaskTemplate, { Labels, PreviousSpec } = {}) =>
  v.parse(ApiService, { ID: Name, Spec: { Name, Labels, Mode: { Replicated: {} }, TaskTemplate }, PreviousSpec });

test.each([
  ['Web_1.example.com', 'web-1'],
  ['10.0.0.7', '10-0-0-7'],
  ['ubuntu', 'ubuntu-abcdef'],
  ['constructor', 'constructor-abcdef'],
  ['', 'node'],
])('names the host %j %s', (hostname, name) => {
  expect(machineNameFor(hostname, 'abcdefghi', new Set(['ubuntu']))).toBe(name);
});

test('a rerun plans only what is missing, in the roles that Docker has given', () => {
  const hosts = [
    { name: 'a', role: 'manager', isRecorded: true, isDone: true },
    { name: 'b', role: 'manager', isRecorded: true },
    { name: 'c', role: 'worker' },
  ];
  expect(adoptionSteps(hosts, null, false)).toMatchObject([
    { do: 'setup', on: ['c'] },
    { do: 'bootstrap', on: ['b', 'c'] },
    { do: 'join', on: ['b'], as: 'manager' },
    { do: 'join', on: ['c'], as: 'worker' },
  ]);
});

test('reports a thin quorum and unpinned data, and nothing about a sound swarm', () => {
  const ContainerSpec = { Mounts: [{ Type: 'volume', Source: 'pg' }] };
  const pinned = service('db', { ContainerSpec, Placement: { Constraints: ['node.id==a'] } });
  expect(adoptionRisks(workloadOf([manager('a'), manager('b'), manager('c')], [pinned]), 3)).toEqual([]);
  const weak = workloadOf(
    [manager('a'), manager('b'), manager('c', 'unreachable')],
    [service('db', { ContainerSpec })],
  );
  expect(adoptionRisks(weak, 2).join('\n')).toMatch(/2 of 3 managers.*only 2 of the 3.*db.*pg/s);
});

test('a detach is refused while a service waits for its data', () => {
  const Labels = { 'belt.stopped': JSON.stringify({ version: 1, replicas: 1, from: 'a', awaits: [] }) };
  const blockers = detachBlockers({
    services: [service('db', {}, { Labels })],
    waiting: [{ service: 'queue', nodes: ['b'] }],
  });
  expect(blockers.map(({ command }) => formatCommand(command))).toEqual(['belt swarm activate b', 'belt volume ls']);
});

test('a stored image is required on the CPUs that run it, and the previous one nowhere', () => {
  const stored = (digest) => ({ ContainerSpec: { Image: `127.0.0.1:2374/web@sha256:${digest}` } });
  const images = neededImages([
    service(
      'web',
      { ...stored('a'), Placement: { Platforms: [{ Architecture: 'amd64' }] } },
      { PreviousSpec: { TaskTemplate: stored('b') } },
    ),
    service('proxy', { ContainerSpec: { Image: 'nginx' } }),
  ]);
  expect(images.map((image) => ['x86_64', 'aarch64'].filter((cpu) => requiresImage(image, cpu)))).toEqual([
    ['x86_64'],
    [],
  ]);
});

test('recognizes the old entry of a rejoined worker, but not another host with its name', () => {
  const addresses = new Map(Object.entries({ current: '10.0.0.2', old: '10.0.0.2', other: '10.0.0.3', unknown: null }));
  const nodes = [...addresses.keys()].map((id) => ({ id, hostname: 'beta', ready: id === 'current', manages: false }));
  expect(formerEntries(nodes, addresses).map(({ id }) => id)).toEqual(['old']);
});
