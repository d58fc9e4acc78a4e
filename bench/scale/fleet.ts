/**
 * A cluster of thousands of nodes on one machine, with the agent processes and an operator client. Each manager has its
 * own process and stores its files on disk. Workers share processes and keep their files in memory, because one disk
 * cannot stand in for thousands.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { isBeltError } from '../../src/errors.ts';
import type { AgentCallOptions, AgentClient, AgentEndpoint, ClusterCall } from '../../src/swarm/client/agent-client.ts';
import { bundled } from '../../src/swarm-agent/bundle.ts';
import type { CallParams, CallResult } from '../../src/swarm-agent/protocol/calls.ts';
import { Harness } from '../../test/swarm-agent/node/harness.ts';
import { LAUNCH_SETTINGS } from '../../test/swarm-agent/launch-settings.ts';
import { cpuMs } from '../raft/contender.ts';
import { Datacenters } from './datacenters.ts';
import type { HostResponse, HostedAgent, HostRequest } from './host.ts';

/** The Node.js options with which bootstrap starts an agent. */
export const NODE = [...LAUNCH_SETTINGS.options, '--disable-warning=ExperimentalWarning'];
/** Heap options for a shared process, in which hundreds of agents produce garbage. */
const SHARED = ['--max-semi-space-size=32', '--heap-growing-percent=400', '--disable-warning=ExperimentalWarning'];

export interface FleetOptions {
  readonly managers: number;
  readonly workers: number;
  readonly datacenters: number;
  /** Processes that the workers share. */
  readonly hosts: number;
  readonly version: string;
  /** Whether every node receives the list of all other nodes, as in a mesh network. */
  readonly mesh: boolean;
}

export interface Machine extends HostedAgent {
  readonly endpoint: AgentEndpoint;
  readonly datacenter: number;
}

/** Bundles the agent host program into one file in the folder, like a shipped agent. Returns the file's path. */
export async function hostProgram(folder: string): Promise<string> {
  const path = join(folder, 'host.mjs');
  writeFileSync(path, await bundled(fileURLToPath(new URL('host.ts', import.meta.url)), '0.0.0-bench'));
  return path;
}

/** A process with the machines that it hosts, running or not. */
export class Host {
  readonly name: string;
  readonly machines: readonly Machine[];
  readonly #program: string;
  readonly #namespace: string;
  readonly #waiting = new Map<number, (response: HostResponse) => void>();
  #child: ChildProcess | null = null;
  #lastId = 0;

  constructor(name: string, machines: readonly Machine[], program: string, namespace: string) {
    this.name = name;
    this.machines = machines;
    this.#program = program;
    this.#namespace = namespace;
  }

  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  /** Starts the process and all its agents. */
  async start(version: string): Promise<void> {
    const isShared = this.machines.length > 1;
    // Joins saturate the CPUs. Lower the workers' priority so that managers do not wait behind thousands of them.
    const command = isShared ? ['nice', '-n', '10', process.execPath, ...SHARED] : [process.execPath, ...NODE];
    const args = [`--net=${this.#namespace}`, '--', ...command, this.#program];
    const env = { ...process.env, ...(isShared ? {} : LAUNCH_SETTINGS.variables) };
    const child = spawn('nsenter', args, { env, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#child = child;
    child.on('message', (response: HostResponse) => {
      this.#waiting.get(response.id)?.(response);
      this.#waiting.delete(response.id);
    });
    child.once('exit', () => {
      for (const [id, respond] of this.#waiting) respond({ id, error: `${this.name} has exited` });
      this.#waiting.clear();
    });
    await this.send({ do: 'start', machines: this.machines, version });
  }

  async send(request: HostRequest): Promise<unknown> {
    const id = ++this.#lastId;
    const { value, error } = await new Promise<HostResponse>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#child?.send({ id, ...request });
    });
    if (error !== undefined) throw new Error(`${this.name}: ${error}`);
    return value;
  }

  /** Gives the process the same CPU priority as a manager. Otherwise its agents send heartbeats late. */
  useManagerPriority(): void {
    if (this.pid !== null) setPriority(this.pid, 0);
  }

  /** Kills the process immediately, like a power failure. */
  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child === null) return;
    const exited = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await exited;
  }

  /** Stops gracefully. Agents close their sessions, and a leader transfers leadership. */
  async stop(): Promise<void> {
    await this.send({ do: 'stop' });
    await this.kill();
  }
}

/** Cumulative usage of processes: CPU time in ms, and bytes written and read for network and disk combined. */
export interface ResourceUsage {
  readonly cpuMs: number;
  readonly outBytes: number;
  readonly inBytes: number;
}

export function usageOf(hosts: readonly Host[]): ResourceUsage {
  const pids = hosts.flatMap(({ pid }) => (pid === null ? [] : [pid]));
  const io = pids.map((pid) => readFileSync(`/proc/${pid}/io`, 'utf8'));
  const sum = (field: string): number =>
    io.reduce((all, text) => all + Number(new RegExp(`^${field}: (\\d+)`, 'm').exec(text)?.[1] ?? 0), 0);
  return { cpuMs: cpuMs(pids), outBytes: sum('wchar'), inBytes: sum('rchar') };
}

export class Fleet {
  readonly options: FleetOptions;
  readonly managers: readonly Host[];
  readonly workers: readonly Host[];
  readonly datacenters: Datacenters;
  readonly harness: Harness;
  /** Replaced when the CA is rotated. */
  operator: AgentClient;
  readonly #memoryDir: string;
  /** Selects the manager that receives calls. */
  #managerIndex = 0;

  private constructor(
    options: FleetOptions,
    datacenters: Datacenters,
    harness: Harness,
    memoryDir: string,
    program: string,
  ) {
    this.options = options;
    this.datacenters = datacenters;
    this.harness = harness;
    this.operator = harness.client;
    this.#memoryDir = memoryDir;
    const machine = (name: string, index: number, number: number, root: string): Machine => {
      const address = `${datacenters.address(index, number)}:2378`;
      return { name, folder: join(root, name), datacenter: index, endpoint: { machine: name, address } };
    };
    const { managers, workers, hosts } = options;
    const datacenterOf = (number: number): number => number % datacenters.count;
    this.managers = Array.from({ length: managers }, (_, number) => {
      const index = datacenterOf(number);
      const one = machine(`mg${number}`, index, number, harness.root);
      return new Host(one.name, [one], program, datacenters.namespace(index));
    });
    const perHost = Math.ceil(workers / hosts);
    this.workers = Array.from({ length: hosts }, (_, host) => {
      const index = datacenterOf(host);
      const count = Math.min(perHost, workers - host * perHost);
      const machines = Array.from({ length: count }, (_unused, at) => {
        const number = host * perHost + at;
        return machine(`node${number}`, index, managers + number, memoryDir);
      });
      return new Host(`host${host}`, machines, program, datacenters.namespace(index));
    });
  }

  /** Creates bootstrapped machines with running agents. None has joined a swarm yet. */
  static async create(options: FleetOptions): Promise<Fleet> {
    const datacenters = await Datacenters.create(options.datacenters);
    const memoryDir = mkdtempSync('/dev/shm/belt-scale-');
    const fleet = new Fleet(options, datacenters, new Harness(), memoryDir, await hostProgram(memoryDir));
    const started: Promise<void>[] = [];
    for (const host of [...fleet.managers, ...fleet.workers]) {
      for (const { name, folder, endpoint, datacenter } of host.machines)
        await fleet.harness.machine(name, {
          start: false,
          root: join(folder, '..'),
          address: endpoint.address,
          datacenter: `local:${'abcdefgh'[datacenter]}`,
        });
      // Start this host while the next host's files are created.
      started.push(host.start(options.version));
    }
    await Promise.all(started);
    return fleet;
  }

  get machines(): Machine[] {
    return [...this.managers, ...this.workers].flatMap(({ machines }) => machines);
  }

  /** Calls a running manager. After a retryable failure, later calls go to the next manager. */
  async cluster<N extends ClusterCall>(
    name: N,
    params: CallParams<N>,
    options: AgentCallOptions = {},
  ): Promise<CallResult<N>> {
    const running = this.managers.filter(({ pid }) => pid !== null);
    const { endpoint } = running[this.#managerIndex % running.length]!.machines[0]!;
    const managerIndex = this.#managerIndex;
    try {
      return await this.operator.cluster([endpoint], name, params, options);
    } catch (error) {
      if (isBeltError(error) && error.retryable && this.#managerIndex === managerIndex) this.#managerIndex += 1;
      throw error;
    }
  }

  /** Returns the leader. Rejects if there is none. */
  async leader(): Promise<Host> {
    const { leader } = await this.cluster('cluster.status', {});
    const host = this.managers.find(({ name }) => name === leader);
    if (host === undefined) throw new Error('no leader');
    return host;
  }

  async close(): Promise<void> {
    await Promise.all([...this.workers, ...this.managers].map((host) => host.kill()));
    await this.harness.close();
    this.datacenters.close();
    rmSync(this.#memoryDir, { recursive: true, force: true });
  }
}
