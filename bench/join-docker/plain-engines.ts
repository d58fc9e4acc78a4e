/**
 * Docker Engines in plain network namespaces on one bridge. They use 40 MB each and need no containers or machines. All
 * engines share one containerd, with one containerd namespace each.
 *
 * Real engines have their own CPUs, but these share a few, so per-engine overhead is removed or reduced. No programs
 * are started for version checks, and the 20 µs sleeps of Go's runtime monitor last 5 ms. The manager has a higher CPU
 * priority and exclusive use of the disk. Workers write to memory.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { askEngine } from '../../src/swarm-agent/engine/call.ts';
import { HOST, type Namespace, run } from '../../test/lab/namespaces.ts';

const BRIDGE = 'belt-wave';
const SEARCH_PATH = `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin`;
/** The number of engines that start concurrently, and the start timeout in ms. */
const START = { concurrency: 4, ms: 60_000 } as const;
/** The nice value of the manager, the operator and processes with many agents, which represent no single worker. */
export const HIGH_PRIORITY_NICE = -20;
/** Limits Go to one running thread, and collects garbage only when the heap has grown fivefold. */
const GO = 'GOMAXPROCS=1 GOGC=400';
/** The timer slack, which is how late a thread may wake, in ns. */
const SLACK_NS = 5_000_000;
/** The size limits of the neighbour table, which all namespaces share. The default maximum is 1,024. */
const NEIGHBOURS = ['gc_thresh2', 'gc_thresh3'].map((name) => `/proc/sys/net/ipv4/neigh/default/${name}`);

export class PlainEngines {
  readonly count: number;
  /** The in-memory directory for the files of worker engines and their agents. */
  readonly memoryDir = mkdtempSync('/dev/shm/belt-engines-');
  readonly #folder = mkdtempSync('/var/tmp/belt-engines-');
  /** Processes by engine number. The shared containerd is -1. */
  readonly #running = new Map<number, ChildProcess>();

  /** Supports 2 to 1,000 engines, because a bridge has a limited number of ports. */
  constructor(count: number) {
    this.count = count;
  }

  address(at: number): string {
    return `10.79.${(at + 2) >> 8}.${(at + 2) & 255}`;
  }

  socket(at: number): string {
    return path.join(this.#folder, `${at}.sock`);
  }

  /** Calls an engine's API. */
  request<T>(at: number, method: string, apiPath: string, body?: object, query?: Record<string, string>): Promise<T> {
    return askEngine<T>(this.socket(at), { method, path: apiPath, body, query }, AbortSignal.timeout(300_000));
  }

  async open(): Promise<void> {
    const all = Array.from({ length: this.count }, (_, at) => at);
    for (const file of NEIGHBOURS)
      if (Number(readFileSync(file, 'utf8')) < this.count ** 2) writeFileSync(file, String(this.count ** 2));
    await run(
      HOST,
      [`ip link add ${BRIDGE} up type bridge`, ...all.flatMap((at) => this.#networkCommands(at))].join('\n'),
    );
    mkdirSync(this.#programs);
    // An engine requires a runc file to start, and omits the runc version if the file fails to run.
    writeFileSync(path.join(this.#programs, 'runc'), '', { mode: 0o755 });
    const config = path.join(this.#folder, 'containerd.toml');
    writeFileSync(config, 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n');
    const pathFlags = ['root', 'state'].map((name) => `--${name}=${path.join(this.#folder, `containerd-${name}`)}`);
    this.#start(-1, 'containerd', [`--config=${config}`, `--address=${this.#containerd}`, ...pathFlags]);
    await this.#startAll();
  }

  /**
   * Restarts all engines. Workers lose their data, and the manager keeps its swarm. Docker 20.10 continues to gossip
   * after leaving a swarm, and a manager tries to reach departed nodes for a day.
   */
  async restartAll(): Promise<void> {
    await this.#kill([...this.#running.keys()].filter((at) => at >= 0));
    for (let at = 1; at < this.count; at += 1) rmSync(this.#dataDir(at), { recursive: true, force: true });
    await this.#startAll();
  }

  async close(): Promise<void> {
    await this.#kill([...this.#running.keys()]);
    const commands = Array.from({ length: this.count }, (_, at) => `ip netns del ${BRIDGE}-${at} || true`);
    await run(HOST, [...commands, `ip link del ${BRIDGE}`].join('\n'));
    for (const folder of [this.#folder, this.memoryDir]) rmSync(folder, { recursive: true, force: true });
  }

  async #startAll(): Promise<void> {
    const waiting = Array.from({ length: this.count }, (_, at) => at).values();
    const worker = async (): Promise<void> => {
      for (const at of waiting) await this.#startEngine(at);
    };
    await Promise.all(Array.from({ length: START.concurrency }, worker));
  }

  async #kill(numbers: readonly number[]): Promise<void> {
    const children = numbers.flatMap((at) => this.#running.get(at) ?? []);
    const exited = children.map((child) => (child.exitCode === null ? once(child, 'exit') : null));
    for (const child of children) child.kill('SIGKILL');
    await Promise.all(exited);
  }

  #dataDir(at: number): string {
    return path.join(at === 0 ? this.#folder : this.memoryDir, String(at));
  }

  get #containerd(): string {
    return path.join(this.#folder, 'containerd.sock');
  }

  /** The only directory on the engines' PATH. */
  get #programs(): string {
    return path.join(this.#folder, 'programs');
  }

  #namespace(at: number): Namespace {
    return `/run/netns/${BRIDGE}-${at}`;
  }

  #networkCommands(at: number): string[] {
    const name = `${BRIDGE}-${at}`;
    return [
      `ip netns add ${name}`,
      `ip link add bw${at} master ${BRIDGE} up type veth peer name eth0 netns ${name}`,
      `nsenter --net=${this.#namespace(at)} sh -ec 'ip link set lo up; ip addr add ${this.address(at)}/16 dev eth0; ip link set eth0 up'`,
    ];
  }

  #start(at: number, command: string, args: readonly string[]): void {
    this.#running.set(at, spawn(command, args, { stdio: 'ignore', env: { ...process.env, PATH: SEARCH_PATH } }));
  }

  async #startEngine(at: number): Promise<void> {
    const dataDir = this.#dataDir(at);
    mkdirSync(dataDir, { recursive: true });
    const args = [
      ...['/usr/sbin/dockerd', `--host=unix://${this.socket(at)}`, `--containerd=${this.#containerd}`],
      ...[`--containerd-namespace=e${at}`, `--containerd-plugins-namespace=p${at}`, '--storage-driver=vfs'],
      ...[`--data-root=${dataDir}/data`, `--exec-root=${dataDir}/exec`, `--pidfile=${dataDir}/pid`],
      ...['--bridge=none', '--iptables=false', '--ip6tables=false', '--ip-forward=false', '--log-level=fatal'],
    ];
    // Docker lists the node by its hostname.
    const nice = `renice -n ${at === 0 ? HIGH_PRIORITY_NICE : 0} -p $$ >/dev/null`;
    const script = `${nice}; hostname e${at}; echo ${SLACK_NS} >/proc/self/timerslack_ns; exec env ${GO} PATH=${this.#programs} ${args.join(' ')}`;
    this.#start(at, 'nsenter', [`--net=${this.#namespace(at)}`, 'unshare', '-m', '-u', 'sh', '-c', script]);
    for (const end = performance.now() + START.ms; ; await sleep(100)) {
      const isUp = await this.request(at, 'GET', '/info').then(
        () => true,
        () => false,
      );
      if (isUp) return;
      if (performance.now() > end) throw new Error(`engine ${at} did not start within ${START.ms / 1000} s`);
    }
  }
}
