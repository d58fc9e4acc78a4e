/** Common cloud network layouts in the lab: a NAT gateway, a web proxy and internal jumbo frames. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { BARE } from '../lab/bare.ts';
import type { Cloud, Host } from '../lab/lab.ts';
import { Lab } from '../lab/lab.ts';
import { HOST, namespacePath, run, serve } from '../lab/namespaces.ts';
import { probe, type Target } from '../lab/probe.ts';
import { type Network, OUTSIDER } from '../lab/model.ts';
import { skipReason } from './stage.ts';

const SHARED = '198.51.100.10';
const PROXY_PUBLIC_ADDRESS = '198.51.100.11';
const ECHO_PORT = 8080;
const PROXY = { address: '10.9.255.254', port: 3128, publicAddress: PROXY_PUBLIC_ADDRESS };
const NETWORKS: readonly Network[] = [
  { name: 'jumbo', block: '172.31.0.0/16', mtu: 9001, sharedAddress: SHARED, proxy: null },
  { name: 'closed', block: '10.9.0.0/16', mtu: 1500, sharedAddress: null, proxy: PROXY },
];

function host(name: string, network: string, privateIpv4: string, publicIpv4: string | null): Host {
  const inboundRules = [{ verdict: 'accept', protocol: 'any', ports: null, from: '0.0.0.0/0' }] as const;
  const boot = { user: 'root', authorizedKeys: [], hostKey: null };
  return {
    name,
    hostname: name,
    network,
    privateIpv4,
    publicIpv4,
    publicOnInterface: false,
    isOn: true,
    inboundRules,
    boot,
  };
}
const CLOUD: Cloud = {
  networks: () => NETWORKS,
  hosts: () => [
    host('front', 'jumbo', '172.31.0.4', '198.51.100.12'),
    host('back', 'jumbo', '172.31.0.5', null),
    host('inner', 'closed', '10.9.0.4', null),
  ],
};

describe.skipIf(skipReason !== null)('outbound routes from a private network', () => {
  let lab: Lab;
  const cleanups: (() => void)[] = [];
  beforeAll(async () => {
    lab = await Lab.open(BARE);
    lab.add(CLOUD);
    await lab.settled();
    cleanups.push(await serve(namespacePath('internet'), 'echo.ts', OUTSIDER, ECHO_PORT));
    cleanups.push(await serve(lab.fabric.gateway('closed'), 'proxy.ts', PROXY.address, PROXY.port));
  });
  afterAll(async () => {
    for (const cleanup of cleanups) cleanup();
    await lab.close();
  });

  const page = `http://${OUTSIDER}:${ECHO_PORT}/`;
  /** Returns the source address that an internet server sees for the machine, optionally through a proxy. */
  const sourceAddressOf = async (machine: string, proxy = ''): Promise<string> =>
    (await run(lab.namespaceOf(machine), `curl -sS -m 3 -x '${proxy}' ${page} || true`)).trim();
  const probeFrom = async (from: string, target: Partial<Target> & { address: string }): Promise<string> => {
    const where = from === 'operator' ? HOST : lab.namespaceOf(from);
    return (await probe(where, [{ protocol: 'tcp', port: 9, ...target }]))[0] ?? '';
  };

  test('a machine without a public address uses the NAT address, which accepts no inbound traffic', async () => {
    expect([await sourceAddressOf('front'), await sourceAddressOf('back')]).toEqual(['198.51.100.12', SHARED]);
    expect(await probeFrom('operator', { address: '198.51.100.12' })).toBe('refused');
    expect(await probeFrom('operator', { address: SHARED })).not.toBe('open');
  });

  test('jumbo frames pass internally, and external packets are limited to 1,500 bytes', async () => {
    const large = { protocol: 'udp', size: 9001 - 28 } as const;
    expect(await probeFrom('front', { address: '172.31.0.5', ...large })).toBe('refused');
    expect(await probeFrom('front', { address: OUTSIDER, ...large })).toBe('too large');
    expect(await probeFrom('front', { address: OUTSIDER, protocol: 'udp', size: 1500 - 28 })).toBe('refused');
  });

  test('an isolated network reaches the internet only through its proxy', async () => {
    expect(await sourceAddressOf('inner')).toBe('');
    expect(await sourceAddressOf('inner', `http://${PROXY.address}:${PROXY.port}`)).toBe(PROXY_PUBLIC_ADDRESS);
  });

  test('an unplugged or powered-off machine is unreachable and then recovers', async () => {
    await lab.unplug('back');
    expect(await probeFrom('front', { address: '172.31.0.5' })).toBe('silent');
    await lab.unplug('back', false);
    expect(await probeFrom('front', { address: '172.31.0.5' })).toBe('refused');
    await lab.whilePoweredOff('back', async () => {
      expect(await probeFrom('front', { address: '172.31.0.5' })).not.toBe('refused');
    });
    expect(await probeFrom('front', { address: '172.31.0.5' })).toBe('refused');
  });
});
