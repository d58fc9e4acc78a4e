/**
 * Local Docker Engines in separate network namespaces. They form a swarm but run no containers. An engine starts in a
 * second, whereas a machine with an engine takes a minute.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import { askEngine } from '../../src/swarm-agent/engine/call.ts';

const START_MS = 120_000;
const CALL_MS = 120_000;
const BRIDGE = 'belt-bench';

const sh = (script: string): string => execFileSync('sh', ['-ec', script], { encoding: 'utf8' });

export interface EngineOptions {
  readonly name: string;
  readonly address: string;
  /** The engine's data directory. */
  readonly folder: string;
  /** The command that starts `dockerd`, including any wrapper. */
  readonly command: readonly string[];
  /** The socket of the shared containerd, which stays idle. */
  readonly containerd: string;
  /** Whether other engines can reach this one. */
  readonly connected: boolean;
}

export class LocalEngine {
  readonly #options: EngineOptions;
  #process: ChildProcess | null = null;

  constructor(options: EngineOptions) {
    this.#options = options;
    const { name, address, folder, connected } = options;
    mkdirSync(folder, { recursive: true });
    sh(`ip netns add ${this.#namespace}; ip -n ${this.#namespace} link set lo up`);
    if (connected)
      sh(`ip link show ${BRIDGE} >/dev/null 2>&1 || ip link add ${BRIDGE} up type bridge
        ip link add bb-${name} type veth peer name eth0 netns ${this.#namespace}
        ip link set bb-${name} master ${BRIDGE} up
        ip -n ${this.#namespace} address add ${address}/24 dev eth0; ip -n ${this.#namespace} link set eth0 up`);
    else sh(`ip -n ${this.#namespace} address add ${address}/32 dev lo`);
  }

  get #namespace(): string {
    return `belt-${this.#options.name}`;
  }
  get socket(): string {
    return path.join(this.#options.folder, 'sock');
  }
  get address(): string {
    return this.#options.address;
  }

  async start(): Promise<void> {
    const { folder, command } = this.#options;
    const log = openSync(path.join(folder, 'log'), 'a');
    const pathFlags = [
      '--data-root',
      folder,
      '--exec-root',
      path.join(folder, 'x'),
      '--pidfile',
      path.join(folder, 'pid'),
    ];
    const runtimeFlags = ['--containerd', this.#options.containerd, '--storage-driver', 'vfs', '--log-level', 'warn'];
    const isolationFlags = [
      '--host',
      `unix://${this.socket}`,
      '--bridge',
      'none',
      '--iptables=false',
      '--ip6tables=false',
    ];
    const args = [`--net=/run/netns/${this.#namespace}`, ...command, ...pathFlags, ...runtimeFlags, ...isolationFlags];
    this.#process = spawn('nsenter', args, { stdio: ['ignore', log, log] });
    const end = Date.now() + START_MS;
    while (!(await this.request('GET', '/info').catch(() => null))) {
      if (Date.now() > end || this.#process.exitCode !== null) throw new Error(`dockerd failed: see ${folder}/log`);
      await sleep(50);
    }
  }

  request<T>(method: string, apiPath: string, body?: object, query?: Record<string, string>): Promise<T> {
    return askEngine<T>(this.socket, { method, path: apiPath, body, query }, AbortSignal.timeout(CALL_MS));
  }

  /** Returns a directory of stub commands that let scripts treat this engine as the system's Docker service. */
  stubCommandsDir(): string {
    const bin = path.join(this.#options.folder, 'bin');
    mkdirSync(bin, { recursive: true });
    writeFileSync(path.join(bin, 'systemctl'), `#!/bin/sh\necho ${this.#process?.pid}\n`);
    chmodSync(path.join(bin, 'systemctl'), 0o755);
    return bin;
  }

  async close(): Promise<void> {
    const exited = new Promise((resolve) => this.#process?.once('exit', resolve));
    if (this.#process?.exitCode === null && this.#process.kill()) await exited;
    sh(`ip netns del ${this.#namespace}; umount -lq ${this.#options.folder}/x/netns/* 2>/dev/null || true`);
    rmSync(this.#options.folder, { recursive: true, force: true });
  }
}

/** Starts containerd and returns its process. */
export async function startContainerd(folder: string, socket: string): Promise<ChildProcess> {
  const pathFlags = ['--root', path.join(folder, 'c'), '--state', path.join(folder, 'cs'), '--address', socket];
  const child = spawn('containerd', ['--log-level', 'error', ...pathFlags], { stdio: 'ignore' });
  for (let tries = 0; !existsSync(socket) && tries < 300; tries += 1) await sleep(50);
  return child;
}

export const removeBridge = (): string => sh(`ip link del ${BRIDGE} 2>/dev/null || true`);
