/** The configuration of other tools, and what belt leaves in the user's environment. */
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import * as v from 'valibot';
import { describe, expect, test, vi } from 'vitest';

import { connect } from '../../drivers/docker/driver.ts';
import { withRegion } from '../../drivers/ec2/default-region.ts';
import { readAccess } from '../../drivers/openstack/credentials.ts';
import { OpenStackOptions } from '../../drivers/openstack/options.ts';
import { withSocket } from '../../drivers/docker/remembered-socket.ts';
import { ALL_COMMANDS } from '../../src/cli/commands.ts';
import { createMachines } from '../../src/library.ts';
import { completionsFor } from '../../src/cli/args/completion.ts';
import { completeListener, SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { INSTANT_EC2, startEc2 } from '../fakes/ec2/service.ts';
import { project } from './project.ts';

const context = (env, machines = []) => ({
  env,
  clusterFolder: '/project/.belt/shop',
  isSet: () => false,
  machines: () => machines,
  orderedRegions: () => [],
});

describe('AWS profiles', () => {
  const CONFIG =
    '[default]\nregion=us-west-2\n[profile work] # mine\r\nregion = eu-west-1\ns3 =\n  region = sa-east-1\n';

  test('machines are created in the region of the profile, and the cluster keeps it', async () => {
    const fake = await startEc2(INSTANT_EC2);
    using fixture = project({ '.belt.yml': 'driver: ec2\nallow_from: 203.0.113.7\n', 'home/.aws/config': CONFIG });
    const key = { AWS_ACCESS_KEY_ID: 'AKIAFAKE', AWS_SECRET_ACCESS_KEY: 'x', AWS_ENDPOINT_URL: fake.url };
    Object.assign(fixture.env, key, { AWS_PROFILE: 'work' });
    const create = async (...words) =>
      JSON.parse((await fixture.belt('create', '1gb', ...words, '--json')).stdout)[0].region;
    try {
      expect(await create('a1')).toBe('eu-west-1');
      expect(await create('a2', '--region', 'us-east-1')).toBe('us-east-1');
      delete fixture.env.AWS_PROFILE;
      expect(await create('a3')).toBe('eu-west-1');
    } finally {
      await fake.close();
    }
  });

  test('the default profile applies, except to a cluster that an older belt created', async () => {
    using fixture = project({ config: CONFIG });
    const env = { ...fixture.env, AWS_CONFIG_FILE: fixture.at('config') };
    const region = async (...used) =>
      (
        await withRegion(
          { region: 'us-east-1' },
          context(
            env,
            used.map((one) => ({ region: one, tags: {} })),
          ),
        )
      ).region;
    expect([await region(), await region('us-west-2', 'us-east-1'), await region('eu-north-1')]).toEqual([
      'us-west-2',
      'us-east-1',
      'eu-north-1',
    ]);
  });
});

describe('clouds.yaml', () => {
  function passwordOf(auth, variables) {
    const base = 'x: &a {auth_url: "https://keystone.example", username: u, project_name: p}';
    using fixture = project({ 'clouds.yaml': `${base}\nclouds:\n  c:\n    auth: {<<: *a, ${auth}}\n` });
    const { login } = readAccess(
      v.parse(OpenStackOptions, { cloud: 'c', clouds_file: fixture.at('clouds.yaml'), ...variables }),
    );
    return login?.auth.identity.password.user.password;
  }

  test('regions choose the default region and its settings, and old key names are read', () => {
    const auth = {
      auth_url: 'https://two.example',
      username: 'u',
      password: 'p',
      tenant_name: 't',
      domain_name: 'corp',
    };
    const regions = ['RegionTwo', { name: 'Far', values: { auth: { auth_url: 'https://far.example' } } }];
    using fixture = project({ 'clouds.yaml': JSON.stringify({ clouds: { c: { auth, regions } } }) });
    const read = (more) =>
      readAccess(v.parse(OpenStackOptions, { cloud: 'c', clouds_file: fixture.at('clouds.yaml'), ...more }));
    expect(read({})).toMatchObject({ region: 'RegionTwo', login: { authUrl: 'https://two.example/v3' } });
    expect(read({ region: 'Far' })).toMatchObject({ region: 'Far', login: { authUrl: 'https://far.example/v3' } });
    expect(read({}).login.auth.scope.project).toEqual({ name: 't', domain: { name: 'corp' } });
  });

  test('OS_PASSWORD completes an entry, unless it belongs to another cloud', () => {
    expect(passwordOf('', { password: 'given' })).toBe('given');
    expect(passwordOf('password: 012345', { password: 'given' })).toBe('012345');
    expect(passwordOf('', { password: 'given', auth_url: 'https://other.example' })).toBeUndefined();
  });
});

test('generic.hosts resolves aliases as ssh does', async () => {
  using fixture = project({
    '.belt.yml': 'generic:\n  hosts: [db_1, root@web:2200, plain.example]\n',
    'home/.ssh/config':
      'Host db_1 web\n  User admin\n  Port 2222\nHost db_1\n  HostName 127.0.0.2\nHost web\n  HostName %h.lan\n',
  });
  const ws = new Workspace(
    { cwd: fixture.folder, env: fixture.env, now: Date.now, signal: fixture.stop.signal },
    SILENT,
    {},
    'test',
  );
  expect((await ws.driverOptions('generic', await ws.settings())).hosts).toEqual([
    { address: '127.0.0.2', port: 2222, user: 'admin' },
    { address: 'web.lan', port: 2200, user: 'root' },
    { address: 'plain.example' },
  ]);
});

test('a host that is listed by its alias is adopted, and found again', async () => {
  const host = createTcpServer((socket) => socket.on('error', () => {}).end('SSH-2.0-Test\r\n')).listen(0, '127.0.0.1');
  await once(host, 'listening');
  const { port } = host.address();
  using fixture = project({
    '.belt.yml': 'generic:\n  hosts: [db]\n',
    'home/.ssh/config': `Host db\n  HostName 127.0.0.1\n  Port ${port}\n  User admin\n`,
  });
  try {
    expect((await fixture.belt('create', 'any', 'db1')).exit).toBe(0);
    const listed = JSON.parse((await fixture.belt('ls', '--json')).stdout);
    expect(listed).toMatchObject([{ name: 'db1', status: 'active', id: `127.0.0.1:${port}` }]);
    // The claim follows the command's environment, not that of the process.
    expect(readdirSync(fixture.at('home/.local/state/belt/generic'))).toEqual([`127.0.0.1_${port}.json`]);
  } finally {
    host.close();
  }
});

test('the docker driver keeps its socket after belt env, and after belt env --unset', () => {
  using fixture = project({ 'engine.sock': '' });
  const own = `unix://${fixture.at('engine.sock')}`;
  const host = (env, machines) => withSocket({}, context({ ...fixture.env, ...env }, machines)).host;
  const afterEnv = { DOCKER_HOST: 'tcp://198.18.0.2:2376', DOCKER_CERT_PATH: '/project/.belt/shop/docker' };
  expect(host(afterEnv, [{}])).toBe('unix:///var/run/docker.sock');
  expect(host({ DOCKER_HOST: own }, [])).toBe(own);
  for (const env of [afterEnv, { DOCKER_HOST: 'unix:///tmp/belt-0/0123abcd-mg0' }, {}])
    expect(host(env, [{}])).toBe(own);
});

test('the docker driver dials its socket, whatever DOCKER_HOST says', async () => {
  using fixture = project();
  const engine = createServer((_request, response) => response.end('{"Name":"own"}')).listen(fixture.at('engine.sock'));
  await once(engine, 'listening');
  vi.stubEnv('DOCKER_HOST', 'tcp://127.0.0.1:1');
  vi.stubEnv('DOCKER_CERT_PATH', fixture.at('removed'));
  try {
    expect(await connect({ host: `unix://${fixture.at('engine.sock')}` }).info()).toEqual({ Name: 'own' });
    expect(process.env.DOCKER_HOST).toBe('tcp://127.0.0.1:1');
  } finally {
    vi.unstubAllEnvs();
    engine.close();
  }
});

test.each([
  [['ls', '@role', '=', 'w'], 'worker'],
  [['ls', '@', 'role', '=', 'w'], 'worker'],
  [['ls', '@role=w'], '@role=worker'],
  [['ls', '@region', '='], 'sgp1'],
  [['ls', '@label', ':', 'w'], ''],
  [['cluster', 'use', 'x', '=', 'w'], ''],
  [['cp', 'web1', ':', 'w'], ''],
])('completion of %j', async (typed, offered) => {
  const known = {
    clusters: ['west'],
    drivers: [],
    machinesOf: () => ['web1'],
    rangesOf: () => [],
    regionsOf: () => ['sgp1'],
  };
  expect((await completionsFor(typed, ALL_COMMANDS, known)).map(({ word }) => word).join(' ')).toBe(offered);
});

test('a listener may be a class instance, or have undefined methods', async () => {
  class Recorder {
    #codes = [];
    tell({ code }) {
      this.#codes.push(code);
    }
    get codes() {
      return this.#codes;
    }
  }
  using fixture = project({ 'belt.yml': '', '.belt.yml': 'concurrency: 0\n' });
  const listener = new Recorder();
  await expect(
    createMachines({ folder: fixture.folder, env: fixture.env, listener }, { size: '1gb', names: 'a' }),
  ).rejects.toThrow();
  expect(listener.codes).toContain('file_ignored');
  expect(await completeListener({ ask: undefined }).ask({ default: false })).toBe(false);
});
