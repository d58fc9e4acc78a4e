/** Configures `belt0` by writing files that `/opt/belt/mesh` applies with `wg`, `ip` and `nft`, as it does at boot. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { requireCidr } from '../../net/cidr.ts';
import { GOSSIP_PORT, SWARM_PORT } from '../../net/ports.ts';
import { readText, writeText } from '../identity/files.ts';
import type { MeshLink, MeshSetup } from './link.ts';
import { wireguardText } from './peers.ts';
import { tryProgram } from '../../concurrency/subprocess.ts';

/** Installed by bootstrap (templates/mesh). */
const PROGRAM = '/opt/belt/mesh';
/** The program's timeout in ms. `wg` hangs forever if its userspace interface has died. */
const RUN_MS = 20_000;
/** The maximum mesh MTU, WireGuard's overhead and the default path MTU, in bytes. */
const MTU = { max: 1420, overhead: 80, path: 1500 } as const;
/** The PKCS #8 prefix of a 32-byte X25519 private key (RFC 8410). */
const PKCS8 = Buffer.from('302e020100300506032b656e04220420', 'hex');

const rawOf = (key: KeyObject, part: 'x' | 'd'): string =>
  Buffer.from(key.export({ format: 'jwk' })[part] ?? '', 'base64url').toString('base64');

/** Returns the mesh interface whose files are in `folder`. `dataPathPort` is the overlay network port. */
export function wireguard(folder: string, dataPathPort: number): MeshLink {
  const file = (name: string): string => join(folder, name);
  const privateKey = (): string => {
    const known = readText(file('key'))?.trim();
    if (known !== undefined) return known;
    const generated = rawOf(generateKeyPairSync('x25519').privateKey, 'd');
    writeText(file('key'), `${generated}\n`);
    return generated;
  };
  return {
    key: async () => {
      const der = Buffer.concat([PKCS8, Buffer.from(privateKey(), 'base64')]);
      return rawOf(createPublicKey(createPrivateKey({ key: der, format: 'der', type: 'pkcs8' })), 'x');
    },
    dropKey: async () => rmSync(file('key'), { force: true }),
    address: () => readText(file('address'))?.split('/')[0] ?? null,
    mtu: () => Number(readText(file('mtu'))) || null,
    set: async ({ address, subnet, peers, isOpen }: MeshSetup) => {
      writeText(file('belt0.conf'), wireguardText(privateKey(), peers));
      writeText(file('mtu'), `${meshMtu()}\n`);
      writeText(file('rules.nft'), rulesText(dataPathPort, isOpen ? address : null));
      writeText(file('address'), `${address}/${requireCidr(subnet).prefix}\n`);
      await run('set');
    },
    repair: async (peers) => (await run('keep', ...(peers ? ['peers'] : []))).includes('changed'),
    clear: async () => {
      if (readText(file('address')) === null) return;
      await run('clear');
    },
  };
}

async function run(...args: readonly string[]): Promise<string> {
  if (!existsSync(PROGRAM))
    throw new BeltError('failed', 'WireGuard is not set up on this machine', { hint: cmd`belt bootstrap <range>` });
  const { stdout, failure } = await tryProgram(PROGRAM, args, { timeoutMs: RUN_MS, killSignal: 'SIGKILL' });
  if (failure === null) return stdout;
  throw new BeltError('failed', `Failed to configure the mesh interface belt0: ${failure}`, { retryable: true });
}

/**
 * The MTU that fits the default route's interface and every routed network card. Peers in one network connect by
 * private address, and that card can have the smaller MTU (1450 on Hetzner).
 */
export function meshMtu(root = '/'): number {
  const rows = readFileSync(join(root, 'proc/net/route'), 'utf8').split('\n').slice(1);
  const routes = rows.map((row) => row.split('\t')).filter(([name]) => name !== '');
  const file = (name: string, leaf: string): string => join(root, 'sys/class/net', name, leaf);
  const defaultRoute = routes.find(([, destination]) => destination === '00000000');
  const paths = routes
    .filter((route) => route === defaultRoute || existsSync(file(route[0] ?? '', 'device')))
    .map(([name = '']) => Number(readText(file(name, 'mtu'))) || MTU.path);
  return Math.min(MTU.max, ...paths.map((path) => path - MTU.overhead));
}

/**
 * belt's firewall table. Docker's ports are reachable only over the mesh, and the mesh reaches no other host port.
 * Forwarding to containers is unaffected. `open` is the node's address while the ports are open on other interfaces
 * too.
 */
export function rulesText(dataPathPort: number, open: string | null): string {
  const tcp = `{ ${SWARM_PORT}, ${GOSSIP_PORT} }`;
  const udp = `{ ${GOSSIP_PORT}, ${dataPathPort} }`;
  return `table inet belt
delete table inet belt
table inet belt {
  chain input {
    type filter hook input priority -10; policy accept;
    iifname "lo" accept
${open === null ? `    iifname != "belt0" tcp dport ${tcp} drop\n    iifname != "belt0" udp dport ${udp} drop\n` : ''}    iifname != "belt0" accept
    ct state established,related accept
    meta l4proto { icmp, ipv6-icmp, esp } accept
    tcp dport ${tcp} accept
    udp dport ${udp} accept
    drop
  }
${open === null ? '' : migrationNatChain(open)}}
`;
}

/**
 * An engine sends gossip from its advertised address, which neither the mesh nor a cloud routes to the other kind of
 * address. The rule substitutes the outgoing interface's address. It also changes the port: both ends use 7946, so the
 * kernel would treat traffic after the migration as replies and send it to the old address.
 */
const migrationNatChain = (address: string): string => `  chain output {
    type nat hook postrouting priority 100; policy accept;
    oifname "belt0" ip saddr != ${address} snat ip to ${address} random
    oifname != "belt0" ip saddr ${address} masquerade random
  }
`;
