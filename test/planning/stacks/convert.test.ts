/** From Compose's spelling to Swarm's. */
import { describe, expect, test } from 'vitest';

import { convert } from './project.ts';

const bind = (source: string, target: string, readOnly = true) => ({
  volumes: [{ type: 'bind', source, target, read_only: readOnly }],
});
const texts = ({ objects }: ReturnType<typeof convert>) =>
  objects.map(({ content }) => Buffer.from(content).toString());

test.each<[string, object, object]>([
  ['a built image', { image: undefined, build: { context: '.' } }, { image: 'shop-web' }],
  [
    'restart',
    { restart: 'on-failure:3' },
    { deploy: { restart_policy: { condition: 'on-failure', max_attempts: 3 } } },
  ],
  ['scale', { scale: 3 }, { deploy: { replicas: 3 } }],
  ['limits', { cpus: 0.5, mem_limit: '1024' }, { deploy: { resources: { limits: { cpus: '0.5', memory: '1024' } } } }],
  ['extra_hosts', { extra_hosts: ['db=10.0.0.1'] }, { extra_hosts: ['db:10.0.0.1'] }],
  ['container_name', { container_name: 'front' }, { networks: { default: { aliases: ['front'] } } }],
  ['the host network', { network_mode: 'host' }, { networks: { host: {} } }],
  ['tmpfs', { tmpfs: ['/run:size=2m'] }, { volumes: [{ type: 'tmpfs', target: '/run', tmpfs: { size: 2 << 20 } }] }],
  ['shm_size', { shm_size: '4096' }, { volumes: [{ type: 'tmpfs', target: '/dev/shm', tmpfs: { size: 4096 } }] }],
  ["a node's own path", bind('/var/log', '/log'), { volumes: [{ source: '/var/log' }], configs: [] }],
  [
    'a port for IPv4 and IPv6',
    { ports: ['0.0.0.0', '::'].map((address) => ({ host_ip: address, target: 80, published: '8080' })) },
    { ports: [{ target: 80, published: 8080 }] },
  ],
])('converts %s', (_what, service, expected) => {
  expect(convert(service)).toMatchObject({ web: expected, refusals: [] });
});

test('a service that another one waits for to complete becomes a job', () => {
  const web = { image: 'a', depends_on: { migrate: { condition: 'service_completed_successfully' } } };
  const { services } = convert({}, { services: { web, migrate: { image: 'a' } } }).file;
  expect([services['web']?.deploy.mode, services['migrate']?.deploy.mode]).toEqual([undefined, 'replicated-job']);
});

test.each<[string, object]>([
  ['privileged', { privileged: true }],
  ['security_opt', { security_opt: ['seccomp:unconfined', 'label=disable'] }],
  ['ipc', { ipc: 'host' }],
  ['depends_on.restart', { depends_on: { db: { restart: true } } }],
  ['networks.ipv4_address', { networks: { default: { ipv4_address: '10.0.0.2' } } }],
])('drops %s with a warning', (key, service) => {
  const { web, warnings } = convert(service);
  expect(warnings).toEqual([expect.stringContaining(`Service web: Swarm ignores ${key}`)]);
  expect(web).not.toHaveProperty(key);
});

test.each<[string, object, object?]>([
  ['port 5432 to 127.0.0.1', { ports: [{ host_ip: '127.0.0.1', target: 5432, published: '5432' }] }],
  ['port 80 to ::1', { ports: [{ host_ip: '::1', target: 80 }] }],
  ['any of 8000-8010', { ports: [{ target: 80, published: '8000-8010' }] }],
  ['type image', { volumes: [{ type: 'image', source: 'data', target: '/d' }] }],
  ['network_mode none', { network_mode: 'none' }],
  ['it does not exist', bind('/project/missing', '/m')],
  ['read-only (:ro) directory', bind('/project/site', '/site', false)],
  ['secret key has 0 bytes', { secrets: [{ source: 'key' }] }, { secrets: { key: { file: '/project/empty' } } }],
  ['KEY is not set', { secrets: [{ source: 'key' }] }, { secrets: { key: { environment: 'KEY' } } }],
  ['is a directory', { configs: [{ source: 'site' }] }, { configs: { site: { file: '/project/site' } } }],
  ['service name shop_a.b', {}, { services: { 'a.b': { image: 'a' } } }],
  ['no enabled services', {}, { services: {} }],
])('refuses with "%s"', (cause, service, top = {}) => {
  const { refusals } = convert(service, top, { '/project/site/index.html': 'hi', '/project/empty': '' });
  expect(refusals).toEqual([expect.stringContaining(cause)]);
});

describe('project files', () => {
  test('a mounted file becomes a config that is named after its content', () => {
    const mount = (text: string) =>
      convert(bind('/project/a.conf', '/etc/a.conf', false), {}, { '/project/a.conf': text });
    const { web, file, objects, warnings } = mount('one');
    expect(web).toMatchObject({ volumes: [], configs: [{ target: '/etc/a.conf', mode: 0o444 }] });
    expect(file.configs[web.configs[0]!.source]).toEqual({ name: objects[0]?.name, external: true });
    expect(warnings).toEqual([expect.stringContaining('read-only')]);
    expect(mount('one').file).toEqual(file);
    expect(mount('two').objects[0]?.name).not.toBe(objects[0]?.name);
  });

  test('a read-only directory becomes one config for each file, even if their keys collide', () => {
    const files = { '/project/d/a/b': '1', '/project/d/a_b': '2', '/project/d/run.sh': '3' };
    const converted = convert(bind('/project/d', '/d'), {}, files);
    const { web, file, objects } = converted;
    expect(web.configs.map(({ target, mode }) => [target, mode])).toEqual([
      ['/d/a/b', 0o444],
      ['/d/a_b', 0o444],
      ['/d/run.sh', 0o555],
    ]);
    expect(web.configs.map(({ source }) => file.configs[source]?.name)).toEqual(objects.map(({ name }) => name));
    expect(texts(converted)).toEqual(['1', '2', '3']);
  });

  test('$ stays escaped in the stack file, and is plain in paths and contents', () => {
    const converted = convert(
      { ...bind('/project/$$d', '/d'), environment: { A: 'a$$b' }, configs: [{ source: 'inline' }] },
      { configs: { inline: { content: 'cost: $$5' } } },
      { '/project/$d/$f': '$$HOME' },
    );
    expect(converted.web).toMatchObject({ environment: { A: 'a$$b' }, configs: [{}, { target: '/d/$$f' }] });
    expect(texts(converted)).toEqual(['cost: $5', '$$HOME']);
  });
});

test.each<[string, number | null, object, object]>([
  [
    'gets the MTU of the mesh',
    1370,
    {},
    { driver: 'overlay', driver_opts: { 'com.docker.network.driver.mtu': '1370' } },
  ],
  ['has no MTU without a mesh', null, { driver: 'bridge' }, { driver: 'overlay', driver_opts: {} }],
  [
    'keeps its own MTU',
    1370,
    { driver_opts: { 'com.docker.network.driver.mtu': '1200' } },
    { driver: 'overlay', driver_opts: { 'com.docker.network.driver.mtu': '1200' } },
  ],
  ['is left alone if it is external', 1370, { name: 'edge', external: true }, { name: 'edge', external: true }],
])('a network %s', (_what, mtu, network, expected) => {
  const { labels: _labels, ...actual } = convert({}, { networks: { default: network } }, {}, { mtu }).file.networks[
    'default'
  ]!;
  expect(actual).toEqual(expected);
});

test.each([{ scale: 0 }, { deploy: { replicas: 0 } }])('warns that %j does not pause a schedule', (replicas) => {
  const { warnings } = convert({ labels: { 'belt.schedule': '@daily' }, ...replicas });
  expect(warnings).toEqual([expect.stringContaining('although it has 0 replicas')]);
});
