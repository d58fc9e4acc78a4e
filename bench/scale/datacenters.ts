/**
 * Simulates datacenters on one machine, with one network namespace each. This process's namespace routes between them
 * and can partition them. It is separate from the host's namespace, so no traffic reaches other networks. Every machine
 * has its own address, but outgoing connections use the datacenter's address, as behind NAT.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';

import { HOST, type Namespace, processNamespace, type Step, runSteps } from '../../test/lab/namespaces.ts';

/** The prefix of all addresses, from the block reserved for benchmarks (RFC 2544). */
const BLOCK = '198.18';
const SETTINGS = {
  'ipv4/ip_forward': 1,
  'ipv4/conf/all/rp_filter': 0,
  'ipv4/conf/default/rp_filter': 0,
  'ipv4/ip_local_port_range': '10000 65000',
  'ipv4/tcp_tw_reuse': 1,
} as const;

/** The environment variable that is set once the program runs in its own namespace. */
const ISOLATED_ENV = 'BELT_BENCH_APART';

/** The maximum number of datacenters. Each has a /18 of the block, with 16,382 addresses. */
export const DATACENTERS_MAX = 3;
/** Third byte of the first address of a datacenter. */
const firstOf = (index: number): number => 64 * (index + 1);

export class Datacenters {
  readonly count: number;
  /** A process that holds each namespace open. */
  readonly #holders: readonly ChildProcess[];

  private constructor(count: number, holders: readonly ChildProcess[]) {
    this.count = count;
    this.#holders = holders;
  }

  /** Re-executes this program in a new network namespace, unless it already runs in one. Requires root. */
  static isolate(): void {
    if (process.env[ISOLATED_ENV] !== undefined) return;
    const args = ['unshare', '--net', process.execPath, ...process.execArgv, ...process.argv.slice(1)];
    process.execve?.('/usr/bin/unshare', args, { ...process.env, [ISOLATED_ENV]: '1' } as Record<string, string>);
  }

  /** Creates the datacenters. Call {@link isolate} first. Rejects with the error from ip(8). */
  static async create(count: number): Promise<Datacenters> {
    // Each holder reads a pipe from this process, so it exits when this process does.
    const holders = Array.from({ length: count }, () =>
      spawn('unshare', ['--net', 'sh', '-c', 'echo ready; exec cat'], { stdio: ['pipe', 'pipe', 'ignore'] }),
    );
    const created = new Datacenters(count, holders);
    try {
      for (const { stdout } of holders) await once(stdout, 'data');
      await runSteps(created.#steps());
      return created;
    } catch (error) {
      created.close();
      throw error;
    }
  }

  /** Returns the namespace of datacenter `index`. */
  namespace(index: number): Namespace {
    return processNamespace(this.#holders[index]!.pid!);
  }

  /** The address of the machine `number` of a datacenter, both counted from 0. */
  address(index: number, number: number): string {
    return `${BLOCK}.${firstOf(index) + Math.floor((number + 1) / 256)}.${(number + 1) % 256}`;
  }

  /** Disconnects a datacenter from the other datacenters and the operator, or reconnects it. */
  async setPartitioned(index: number, isPartitioned: boolean): Promise<void> {
    const link = `link set dc${index} ${isPartitioned ? 'down' : 'up'}`;
    // A link that was down has lost its routes.
    const route = isPartitioned ? [] : [this.#routeTo(index)];
    await runSteps([{ in: HOST, ip: [link, ...route] }]);
  }

  close(): void {
    for (const holder of this.#holders) holder.kill('SIGKILL');
  }

  #routeTo(index: number): string {
    return `route replace ${BLOCK}.${firstOf(index)}.0/18 via ${BLOCK}.0.${4 * index + 2}`;
  }

  #steps(): Step[] {
    return [
      { in: HOST, settings: SETTINGS, ip: ['link set lo up'] },
      ...Array.from({ length: this.count }, (_, index): Step[] => {
        const [routerAddress, datacenterAddress] = [`${BLOCK}.0.${4 * index + 1}`, `${BLOCK}.0.${4 * index + 2}`];
        return [
          {
            in: HOST,
            ip: [
              `link add dc${index} type veth peer name router netns ${this.#holders[index]!.pid}`,
              `addr add ${routerAddress}/30 dev dc${index}`,
              `link set dc${index} up`,
            ],
          },
          {
            in: this.namespace(index),
            settings: SETTINGS,
            ip: [
              'link set lo up',
              `addr add ${datacenterAddress}/30 dev router`,
              'link set router up',
              `route add default via ${routerAddress}`,
              // Treat the whole block as local, without assigning each address to an interface.
              `route add local ${BLOCK}.${firstOf(index)}.0/18 dev lo`,
            ],
          },
          { in: HOST, ip: [this.#routeTo(index)] },
        ];
      }).flat(),
    ];
  }
}
