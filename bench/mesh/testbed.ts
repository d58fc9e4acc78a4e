/**
 * Two hosts in network namespaces, connected at three layers: a veth pair, belt's mesh, and an overlay network like
 * Docker's (VXLAN with an MTU of 1370 bytes). Also measures the cost of thousands of peers.
 */
import { execFile, execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import type { MeshPeer } from '../../src/swarm-agent/mesh/link.ts';
import { wireguardText } from '../../src/swarm-agent/mesh/peers.ts';

const STREAM = fileURLToPath(new URL('stream.ts', import.meta.url));
const PORT = 5001;
const HOSTS = ['a', 'b'] as const;
const namespaceOf = (host: string): string => `belt-mesh-${host}`;
const sh = (script: string): string => execFileSync('sh', ['-ec', script], { encoding: 'utf8' });

export interface Speed {
  /** Megabytes per second. */
  readonly mbs: number;
  /** Median round trip of one byte, µs. */
  readonly us: number;
}

function keyPair(): { secret: string; key: string } {
  const { publicKey, privateKey } = generateKeyPairSync('x25519');
  const raw = (part: string | undefined): string => Buffer.from(part ?? '', 'base64url').toString('base64');
  return { secret: raw(privateKey.export({ format: 'jwk' }).d), key: raw(publicKey.export({ format: 'jwk' }).x) };
}

export class MeshTestbed {
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'belt-bench-mesh-'));
  readonly #processes: ChildProcess[] = [];
  readonly #keys = HOSTS.map(keyPair);

  /** Creates the hosts, the veth pair, the mesh and the overlay. */
  async open(): Promise<void> {
    for (const host of HOSTS) sh(`ip netns add ${namespaceOf(host)}; ip -n ${namespaceOf(host)} link set lo up`);
    sh(`ip link add eth0 netns ${namespaceOf('a')} type veth peer name eth0 netns ${namespaceOf('b')}`);
    for (const [at, host] of HOSTS.entries()) {
      const other = 1 - at;
      sh(
        `ip -n ${namespaceOf(host)} address add 10.98.0.${at + 1}/24 dev eth0; ip -n ${namespaceOf(host)} link set eth0 up`,
      );
      this.#processes.push(
        spawn('nsenter', [`--net=/run/netns/${namespaceOf(host)}`, 'wireguard-go', '-f', `belt-bm${host}`], {
          stdio: 'ignore',
        }),
      );
      for (let tries = 0; tries < 100 && !this.#hasInterface(host); tries += 1) await sleep(50);
      const peer = {
        address: `100.99.0.${other + 1}`,
        key: this.#keys[other]?.key ?? '',
        endpoint: `10.98.0.${other + 1}:51820`,
      };
      await this.set(host, [{ ...peer, keepsAlive: false }]);
      sh(`ip -n ${namespaceOf(host)} address add 100.99.0.${at + 1}/16 dev belt-bm${host}
ip -n ${namespaceOf(host)} link set belt-bm${host} mtu 1420 up
ip -n ${namespaceOf(host)} link add overlay mtu 1370 type vxlan id 4097 dstport 4789 local 100.99.0.${at + 1} remote 100.99.0.${other + 1}
ip -n ${namespaceOf(host)} address add 10.97.0.${at + 1}/24 dev overlay
ip -n ${namespaceOf(host)} link set overlay up`);
    }
  }

  #hasInterface(host: string): boolean {
    return sh(`ip -n ${namespaceOf(host)} -o link`).includes(`belt-bm${host}`);
  }

  /** Sets the peers of a host's interface, as the agent does. Returns the elapsed time in ms. */
  async set(host: (typeof HOSTS)[number], peers: readonly MeshPeer[]): Promise<number> {
    const file = path.join(this.#folder, 'conf');
    writeFileSync(file, wireguardText(this.#keys[HOSTS.indexOf(host)]?.secret ?? '', peers));
    const startedAt = performance.now();
    await promisify(execFile)('nsenter', [
      `--net=/run/netns/${namespaceOf(host)}`,
      'wg',
      'syncconf',
      `belt-bm${host}`,
      file,
    ]);
    return performance.now() - startedAt;
  }

  /** Returns the resident memory of the first host's WireGuard process, in MB. */
  residentMb(): number {
    const status = readFileSync(`/proc/${this.#processes[0]?.pid}/status`, 'utf8');
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024;
  }

  /** Measures throughput and latency between the hosts. `address` belongs to the first host. */
  async speed(address: string): Promise<Speed> {
    const nsenterArgs = (host: string, role: string): string[] => [
      ...[`--net=/run/netns/${namespaceOf(host)}`, process.execPath, STREAM, role, address, `${PORT}`],
    ];
    const server = spawn('nsenter', nsenterArgs('a', 'serve'), { stdio: 'ignore' });
    try {
      await sleep(500);
      const { stdout } = await promisify(execFile)('nsenter', nsenterArgs('b', 'measure'));
      return JSON.parse(stdout) as Speed;
    } finally {
      server.kill();
    }
  }

  async close(): Promise<void> {
    for (const program of this.#processes) program.kill();
    await sleep(200);
    for (const host of HOSTS) sh(`ip netns del ${namespaceOf(host)} 2>/dev/null || true`);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
