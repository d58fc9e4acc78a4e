import * as v from 'valibot';
import { describe, expect, test } from 'vitest';

import { networkClaims, newServiceClaims } from '../../../src/planning/servers/claims.ts';
import { findConflicts } from '../../../src/planning/servers/conflicts.ts';
import { LISTS } from '../../../src/planning/servers/engine.ts';
import { listeningPorts, socketGroups } from '../../../src/planning/servers/sockets.ts';
import { isObstacle, isOngoing, overrideOf, reservedHolder } from '../../../src/planning/servers/verdict.ts';
import { bind, container, volume } from './containers.ts';

const EMPTY = { containers: [], volumes: [], networks: [], routes: [], meshSubnet: null };

function holders(kind, name, { listeners = {}, known = {}, realPaths = {}, ...usage }) {
  const maps = Object.entries({ listeners, known, realPaths }).map(([key, one]) => [key, new Map(Object.entries(one))]);
  const conflicts = findConflicts([{ kind, name }], { ...EMPTY, ...usage, ...Object.fromEntries(maps) });
  return conflicts.map(({ holder }) => `${holder.kind} ${holder.name}`.trim());
}

const spec = ({ ports = [], mounts = [] }) => ({
  Name: 'shop_web',
  EndpointSpec: { Ports: ports },
  TaskTemplate: { ContainerSpec: { Mounts: mounts } },
});

describe('sockets', () => {
  test('only listening sockets count', () => {
    const table = ['sl local rem st', '0: 0100007F:1538 00000000:0000 0A', '1: 0100007F:0050 0100007F:9C40 01'];
    expect(listeningPorts(table.join('\n'), 'tcp')).toEqual(['5432/tcp']);
  });

  test('ss names the control group of IPv4, IPv6 and interface sockets', () => {
    const lines = [
      'udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* cgroup:/system.slice/systemd-resolved.service  ',
      'tcp LISTEN 0 128 [::]:22 [::]:* cgroup:/system.slice/ssh.socket',
      'tcp LISTEN 0 128 *:80 *:*',
    ];
    expect(Object.fromEntries(socketGroups(lines.join('\n')))).toEqual({
      '53/udp': ['/system.slice/systemd-resolved.service'],
      '22/tcp': ['/system.slice/ssh.socket'],
    });
  });
});

describe('the holder of a port', () => {
  const publisher = (more) => container('old', { ports: { '8080/tcp': [{ HostPort: '80' }] }, ...more });
  const listener = (group) => ({ listeners: { '80/tcp': [group] } });
  const DOCKER = listener('/system.slice/docker.service');

  test.each([
    ['a packaged program', listener('/system.slice/nginx.service'), ['program nginx.service']],
    ['a program on a kernel without cgroup v2', { listeners: { '80/tcp': [] } }, ['program']],
    ['a socket-activated SSH server', listener('/system.slice/ssh.socket'), ['ssh ssh.socket']],
    [
      'an SSH server in another unit',
      { ...listener('/a/dropbear.service'), known: { '80/tcp': 'ssh' } },
      ['ssh dropbear.service'],
    ],
    ["Docker's API", DOCKER, ['docker docker.service']],
    ['a container', { ...DOCKER, containers: [publisher()] }, ['container old']],
    ['a container without a userland proxy', { containers: [publisher()] }, ['container old']],
    [
      'a container on the host network',
      { ...listener('/system.slice/docker-id-old.scope'), containers: [container('old')] },
      ['container old'],
    ],
    [
      'a container that returns at boot',
      { containers: [publisher({ isRunning: false, restart: 'always' })] },
      ['container old'],
    ],
    [
      'a container that stays stopped',
      { containers: [publisher({ isRunning: false, restart: 'unless-stopped' })] },
      [],
    ],
    ['a task', { ...DOCKER, containers: [publisher({ labels: { 'com.docker.swarm.task.id': 't' } })] }, ['task old']],
    ['the same number over UDP', { listeners: { '80/udp': [] } }, []],
  ])('%s', (_name, usage, expected) => expect(holders('port', '80/tcp', usage)).toEqual(expected));
});

describe('the holder of data', () => {
  const mounting = (mount, more) => ({ containers: [container('old', { mounts: [mount], ...more })] });
  const bound = { Name: 'data', Driver: 'local', Options: { o: 'bind', device: '/srv/db' } };
  const shared = { Name: 'data', Driver: 'local', Options: { type: 'nfs' } };

  test.each([
    ['the same volume', 'data', mounting(volume('data')), true],
    ["a path in Docker's directory", 'data', mounting(bind('/var/lib/docker/volumes/data/_data/pg')), true],
    ['a read-only mount', 'data', mounting({ ...volume('data'), RW: false }), false],
    ['a stopped container', 'data', mounting(volume('data'), { isRunning: false }), false],
    ['a network volume', 'data', { ...mounting(volume('data')), volumes: [shared] }, false],
    ['a directory above', '/srv/db', mounting(bind('/srv/')), true],
    ['a directory below', '/srv', mounting(bind('/srv/db')), true],
    ['a directory with a longer name', '/srv/db', mounting(bind('/srv/db2')), false],
    ["a monitor's mount of the root", '/srv/db', mounting(bind('/')), false],
    ['a link', '/data', { ...mounting(bind('/srv/db')), realPaths: { '/data': '/srv/db' } }, true],
    ["a container's volume that binds the path", '/srv/db', { ...mounting(volume('data')), volumes: [bound] }, true],
    ['a claimed volume that binds the path', 'data', { ...mounting(bind('/srv/db')), volumes: [bound] }, true],
  ])('%s', (_name, claim, usage, isHeld) =>
    expect(holders('data', claim, usage)).toEqual(isHeld ? ['container old'] : []),
  );
});

test('a subnet conflicts with networks, the mesh and routes, and with each only once', () => {
  const networks = v.parse(LISTS.networks, [
    { Id: '1', Name: 'old', Scope: 'local', IPAM: { Config: [{ Subnet: '10.1.0.0/24' }] } },
  ]);
  const usage = { networks, meshSubnet: '10.2.0.1/16', routes: ['10.1.0.0/24', '10.2.0.0/16', '10.3.0.0/16'] };
  expect(holders('subnet', '10.0.0.0/8', usage)).toEqual(['network old', 'belt', 'route 10.3.0.0/16']);
  expect(holders('subnet', '10.4.0.0/24', usage)).toEqual([]);
});

describe('claims', () => {
  const names = (wanted, deployed) => newServiceClaims([spec(wanted)], [spec(deployed)]).map(({ name }) => name);
  const ingress = { PublishedPort: 22 };
  const host = { PublishedPort: 22, PublishMode: 'host' };

  test('a port that the stack publishes is not new, unless it spreads to every node', () => {
    expect(names({ ports: [ingress] }, { ports: [ingress] })).toEqual([]);
    expect(names({ ports: [host] }, { ports: [ingress] })).toEqual([]);
    expect(names({ ports: [ingress] }, { ports: [host] })).toEqual(['22/tcp']);
    expect(names({ ports: [{ ...ingress, Protocol: 'udp' }, { TargetPort: 80 }] }, { ports: [ingress] })).toEqual([
      '22/udp',
    ]);
  });

  test('a mount is new when it becomes writable', () => {
    const mount = { Type: 'volume', Source: 'data' };
    const socket = { Type: 'bind', Source: '/var/run/docker.sock' };
    expect(names({ mounts: [mount, socket] }, { mounts: [{ ...mount, ReadOnly: true }] })).toEqual(['data']);
  });

  test('a macvlan network may share its subnet', () => {
    const kinds = (Driver) =>
      networkClaims({ Name: 'lan', Driver, IPAM: { Config: [{ Subnet: '10.0.0.0/24' }] } }).map(({ kind }) => kind);
    expect([kinds('overlay'), kinds('macvlan')]).toEqual([['network', 'subnet'], ['network']]);
  });
});

describe('the verdict', () => {
  const conflict = (kind, name, holder, more) => ({
    node: 'vps',
    claim: { kind, name, ...more },
    holder: { name: '', ...holder },
  });

  test("a node's own SSH port is reserved, and port 22 of a node that uses another is not", () => {
    expect(reservedHolder({ kind: 'port', name: '2222/tcp' }, 2222)).toMatchObject({ kind: 'ssh' });
    expect(reservedHolder({ kind: 'port', name: '22/tcp' }, 2222)).toBe(null);
  });

  test.each(['ssh', 'belt', 'docker', 'network', 'overlay'])('nothing overrides %s', (kind) =>
    expect(overrideOf(conflict('port', '1/tcp', { kind }))).toBe(null),
  );

  test('an external network must be one of the swarm', () => {
    const external = (kind) => isObstacle(conflict('network', 'proxy', { kind }, { isExternal: true }), 'shop', []);
    expect([external('network'), external('overlay')]).toEqual([true, false]);
  });

  test("doctor does not report Docker's listener for a published port", () => {
    expect(isOngoing(conflict('port', '80/tcp', { kind: 'docker', name: 'docker.service' }))).toBe(false);
    expect(isOngoing(conflict('port', '80/tcp', { kind: 'program' }))).toBe(false);
    expect(isOngoing(conflict('port', '80/tcp', { kind: 'program', name: 'nginx.service' }))).toBe(true);
    expect(isOngoing(conflict('port', '2377/tcp', { kind: 'docker' }))).toBe(true);
  });
});
