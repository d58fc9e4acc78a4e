/**
 * Tests each authentication method, network layout and disk type with `belt` on a real control plane. The `openstack`
 * client verifies the results, and that no resources are left.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, test } from 'vitest';

import { type CommandLine, commandLine, type Ran } from '../../clouds/command-line.ts';
import { selfSigned } from '../../fakes/self-signed.ts';
import { BED, clouds } from './cloud.ts';
import { client, CONFIG, listResources, servers, session, statusOf } from './clients.ts';
import { OWN_MACHINES } from '../../shared-cache.ts';

const TEMPLATE = fileURLToPath(new URL('../../../templates/clusters/openstack.yml', import.meta.url));

/** Runs commands in a new folder, and expects no cloud resources to remain afterwards. */
async function withProject(
  config: string,
  action: (belt: (command: string) => Promise<string>, cli: CommandLine) => Promise<void>,
): Promise<void> {
  const { cli, belt } = session('bed', config);
  const run = async (command: string): Promise<string> => {
    const result: Ran = await belt(command);
    expect([command, statusOf(result)]).toEqual([command, 'ok']);
    return result.stdout.trim();
  };
  try {
    await action(run, cli);
    expect(listResources('bed')).toEqual([]);
  } finally {
    cli.remove();
  }
}

/** Starts an HTTPS proxy for Keystone with a self-signed certificate. */
async function startTlsProxy(): Promise<{ url: string; cert: string; close: () => void }> {
  const { key, cert } = selfSigned();
  const to = new URL(clouds()['bed']?.auth['auth_url'] ?? '');
  const server = createServer({ key, cert }, (incoming, response) => {
    const { method, url: at = '', headers } = incoming;
    const forwarded = request({ host: to.hostname, port: to.port, path: at, method, headers }, (upstream) => {
      response.writeHead(upstream.statusCode ?? 502, upstream.headers);
      upstream.pipe(response);
    });
    incoming.pipe(forwarded);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  return { url: `https://127.0.0.1:${port}${to.pathname}`, cert, close: () => server.close() };
}

describe('on a real control plane', () => {
  test('authenticates with files, variables, application credentials and a private CA', async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'belt-login-'));
    const proxy = await startTlsProxy();
    const at = (name: string, text: string): string => {
      writeFileSync(path.join(folder, name), text);
      return path.join(folder, name);
    };
    const { password, ...rest } = clouds()['bed']?.auth ?? {};
    const variables = [...readFileSync(path.join(BED, 'openrc'), 'utf8').matchAll(/^export (\w+)=(.*)$/gm)];
    const openrc = Object.fromEntries(variables.map(([, name = '', value = '']) => [name, value]));
    const { application_credential_id: id = '', application_credential_secret: secret = '' } =
      clouds()['appcred']?.auth ?? {};
    at('secure.yaml', JSON.stringify({ clouds: { mine: { auth: { password } } } }));
    const logins: Readonly<Record<string, Record<string, string>>> = {
      'clouds.yaml and secure.yaml': {
        OS_CLIENT_CONFIG_FILE: at('clouds.yaml', JSON.stringify({ clouds: { mine: { auth: rest } } })),
      },
      'an application credential in clouds.yaml': {
        OS_CLIENT_CONFIG_FILE: path.join(BED, 'clouds.yaml'),
        OS_CLOUD: 'appcred',
      },
      openrc,
      'an application credential in openrc': {
        OS_AUTH_TYPE: 'v3applicationcredential',
        OS_AUTH_URL: openrc['OS_AUTH_URL'] ?? '',
        OS_APPLICATION_CREDENTIAL_ID: id,
        OS_APPLICATION_CREDENTIAL_SECRET: secret,
      },
      cacert: { ...openrc, OS_AUTH_URL: proxy.url, OS_CACERT: at('ca.pem', proxy.cert) },
    };
    try {
      for (const [login, env] of Object.entries(logins)) {
        const cli = commandLine(CONFIG, { ...env, ...OWN_MACHINES });
        const result = await cli.belt('sizes');
        cli.remove();
        expect([login, statusOf(result), result.stdout.includes('m1.small')]).toEqual([login, 'ok', true]);
      }
    } finally {
      proxy.close();
      rmSync(folder, { recursive: true });
    }
  });

  test('the template’s cluster has soft anti-affinity for managers and custom DNS, and is removed completely', () =>
    withProject(readFileSync(TEMPLATE, 'utf8'), async (belt, cli) => {
      await belt('create 512mb mg[0:1] node1 --region RegionOne/az1');
      const [group] = client<{ Members: string; Policy: string }[]>('bed', 'server', 'group', 'list', '--long');
      const managers = servers('bed').filter(({ Name }) => Name.startsWith('mg'));
      expect([JSON.stringify(group), managers.map(({ Status }) => Status)]).toEqual([
        expect.stringContaining('soft-anti-affinity'),
        ['ACTIVE', 'ACTIVE'],
      ]);
      for (const { ID } of managers) expect(JSON.stringify(group)).toContain(ID);
      const subnets = client<unknown[]>('bed', 'subnet', 'list', '--long', '--dhcp');
      expect(JSON.stringify(subnets)).toContain('9.9.9.9');
      // Manually create resources with belt's tags.
      const { cluster } = cli.state('default') as unknown as { cluster: { id: string } };
      const tag = `belt-c:${cluster.id}`;
      client('bed', 'floating', 'ip', 'create', 'public', '--description', tag);
      const server = ['server', 'create', '--image', 'debian-13', '--flavor', 'm1.tiny', '--nic', 'none', '--wait'];
      client('bed', '--os-compute-api-version', '2.79', ...server, '--tag', 'belt', '--tag', tag, 'stray');
      const findings = JSON.parse((await cli.belt('doctor', '--json')).stdout) as { finding: string; name: string }[];
      expect(findings.map(({ finding, name }) => `${finding}: ${name}`).sort()).toEqual([
        'unknown machine: stray',
        expect.stringMatching(/^unused part: floating IP /),
      ]);
      await belt('doctor --remove --yes');
      expect(servers('bed').map(({ Name }) => Name)).not.toContain('stray');
      await belt('cluster rm default --yes');
    }));

  test('uses a provider network without a router or floating IP', () =>
    withProject(`${CONFIG}  network: shared\n`, async (belt) => {
      await belt('create 512mb node1');
      const address = await belt('ip node1');
      expect(address).toMatch(/^198\.18\./);
      expect(servers('bed').map(({ Networks }) => Networks)).toEqual([{ shared: [address] }]);
      expect(listResources('bed').filter((one) => /^(router|network|floating)/.test(one))).toEqual([]);
      await belt('rm node1 --yes');
    }));

  test('creates a machine without a public address, and another from its snapshot', () =>
    withProject(`${CONFIG}  public_addresses: false\n`, async (belt) => {
      await belt('create 512mb node1');
      expect(await belt('ip node1')).toMatch(/^10\./);
      expect(await belt('snapshot node1 --label a')).toBe('node1: created snapshot node1@a');
      await belt('create 512mb node2 --image node1@a');
      expect(servers('bed').map(({ Name, Status }) => `${Name} ${Status}`)).toEqual(['node2 ACTIVE', 'node1 ACTIVE']);
      expect(listResources('bed').filter((one) => one.startsWith('floating'))).toEqual([]);
      await belt('rm node[1:2] --yes');
      await belt('snapshot rm node1@a --yes');
    }));
});

describe('on a real control plane with Cinder', () => {
  beforeAll(() => {
    const bed = fileURLToPath(new URL('bed', import.meta.url));
    expect(spawnSync(bed, ['volumes'], { stdio: 'inherit' }).status).toBe(0);
  });

  test('boots a diskless size from a volume, and leaks neither volume nor snapshot', () =>
    withProject(CONFIG, async (belt) => {
      await belt('create v1.small node1');
      await belt('snapshot node1 --label a');
      await belt('create v1.small node2 --image node1@a');
      expect(listResources('bed').filter((one) => one.startsWith('volume'))).toHaveLength(3);
      await belt('rm node[1:2] --yes');
      // The volume of node1 cannot be deleted before its snapshot.
      expect(listResources('bed').filter((one) => one.startsWith('volume'))).toHaveLength(2);
      await belt('snapshot rm node1@a --yes');
    }));

  test('creates machines up to the volume quota, and reports the quota for the rest', async () => {
    client('admin', 'quota', 'set', '--volumes', '1', 'tight');
    const { cli, belt } = session('tight');
    try {
      const result = await belt('create v1.small node[1:2]');
      expect([result.exit, result.stderr]).toEqual([3, expect.stringContaining('volumes')]);
      expect(listResources('tight').filter((one) => /^(server|floating|volume)/.test(one))).toHaveLength(3);
      expect(statusOf(await belt('rm node[1:2] --yes'))).toBe('ok');
      expect(listResources('tight')).toEqual([]);
    } finally {
      cli.remove();
    }
  });
});
