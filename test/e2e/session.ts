/**
 * A user's session with machines of the docker driver: lines of belt in a folder of their own, and what the plain
 * docker client shows of it.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { beforeEach, expect } from 'vitest';

import type { ClusterTag } from '../../src/machines/machine.ts';
import { BELT } from '../program.ts';
import { SHARED_CACHE } from '../shared-cache.ts';
import { AGENT_PACE, untilStable } from '../until.ts';
import { sh, until, type Said } from './stage.ts';
import { withTimeouts } from './timeouts.ts';

const MINUTES = 60_000;

/** A row of `belt swarm nodes --json`, as far as drills look at it. */
export interface Node {
  readonly name: string;
  readonly role: string;
  readonly datacenter: string;
  readonly status: string;
  readonly managerStatus: string | null;
  readonly dockerId: string | null;
}

const isComplete = (rows: readonly string[], managers: number, ready: number): boolean =>
  rows.length === ready &&
  rows.every((row) => / Ready Active/.test(row)) &&
  rows.filter((row) => / (Leader|Reachable)$/.test(row)).length === managers;

export class Session {
  readonly folder: string;
  readonly env: NodeJS.ProcessEnv;
  readonly cluster: string;
  /** The executable. A test of an upgrade starts with an earlier release. */
  program = BELT;
  #failsOnTimeouts = false;

  constructor(cluster: string, folder?: string) {
    this.cluster = cluster;
    this.folder = folder || mkdtempSync(path.join(tmpdir(), 'belt-session-'));
    this.env = { ...process.env, HOME: this.folder, ...SHARED_CACHE, SHELL: '/bin/bash', DOCKER_API_VERSION: '1.41' };
  }

  /** Makes each test of the suite fail if {@link belt} reaches a timeout, even one that a retry hides. */
  failOnTimeouts(): void {
    this.#failsOnTimeouts = true;
    beforeEach(() => {
      this.#failsOnTimeouts = true;
    });
  }

  /** Allows timeouts for the rest of this test, because it makes a part of the cluster unreachable. */
  expectOutage(): void {
    this.#failsOnTimeouts = false;
  }

  /** A line of shell in the session's folder. */
  shell(line: string, input?: string, variables: NodeJS.ProcessEnv = {}): Promise<Said> {
    return sh('bash', ['-c', line], {
      cwd: this.folder,
      timeoutMs: 18 * MINUTES,
      env: { ...this.env, ...variables },
      ...(input === undefined ? {} : { input }),
    });
  }

  /** A line of belt, whatever comes of it. */
  tried(line: string, input?: string, variables?: NodeJS.ProcessEnv): Promise<Said> {
    return this.shell(`"${this.program}" ${line}`, input, variables);
  }

  /** A line of belt that must work; it is shown with what it said and how long it took. */
  async belt(line: string): Promise<string> {
    const started = Date.now();
    const { result: said, timeouts } = await withTimeouts((more) => this.tried(line, undefined, more), this.env);
    console.log(
      `$ belt ${line}   (${((Date.now() - started) / 1000).toFixed(1)} s)\n${said.stdout}${said.stderr}`.trimEnd(),
    );
    for (const timeout of timeouts) console.log(`TIMEOUT REACHED by belt ${line}: ${timeout}`);
    expect(said.code, said.stderr).toBe(0);
    if (this.#failsOnTimeouts) expect(timeouts, `Timeouts of belt ${line}`).toEqual([]);
    return said.stdout;
  }

  /** A line of belt that goes on until it is killed. What it says is shown as it comes. */
  begin(line: string): ChildProcess {
    const child = spawn('bash', ['-c', `exec "${this.program}" ${line}`], { cwd: this.folder, env: this.env });
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text: Buffer) => console.log(`[${line.split(' ')[0]}] ${text.toString().trimEnd()}`));
    return child;
  }

  /** A line of shell on a machine, which must work. */
  async on(machine: string, line: string): Promise<string> {
    const said = await this.tried(`exec ${machine} -- sh -c '${line.replaceAll("'", "'\\''")}'`);
    expect(said.code, `${machine}: ${line}\n${said.stderr}`).toBe(0);
    return said.stdout;
  }

  async nodes(): Promise<Node[]> {
    return JSON.parse((await this.tried('swarm nodes --json')).stdout) as Node[];
  }

  /** The cluster as the driver knows it. */
  get tag(): ClusterTag {
    const { body } = JSON.parse(readFileSync(path.join(this.folder, '.belt', this.cluster, 'state.json'), 'utf8')) as {
      body: { cluster: { id: string } };
    };
    return { cluster: this.cluster, clusterId: body.cluster.id };
  }

  /** The container that is the machine of that name, on this computer's engine. */
  container(machine: string): string {
    return `belt-${this.tag.clusterId.slice(0, 8)}-${machine}`;
  }

  /** Ends the agent of a machine with kill -9. */
  async killAgent(machine: string): Promise<void> {
    const said = await sh('docker', ['exec', this.container(machine), 'systemctl', 'kill', '-s', 'KILL', 'belt-agent']);
    expect(said.code, said.stderr).toBe(0);
  }

  /** A line of the plain docker client, pointed at a machine by `belt env`. Rejects with what it said. */
  async docker(by: string, line: string): Promise<string> {
    const said = await this.shell(`eval $("${this.program}" env ${by}) && timeout 20 docker ${line}`);
    if (said.code !== 0) throw new Error(said.stderr);
    return said.stdout;
  }

  /** `docker node ls` through `belt env` of a manager. */
  async dockerNodes(by: string): Promise<string[]> {
    const rows = await this.docker(
      by,
      "node ls --format '{{.Hostname}} {{.Status}} {{.Availability}} {{.ManagerStatus}}'",
    );
    return rows
      .trim()
      .split('\n')
      .map((row) => row.trim())
      .sort();
  }

  /** Waits until Docker shows so many managers, so many ready nodes and no others. */
  async shown(by: string, managers: number, ready: number, ms = 3 * MINUTES): Promise<string[]> {
    let rows: string[] = [];
    try {
      return await until(`${managers} managers, ${ready} ready in Docker`, ms, async () => {
        rows = await this.dockerNodes(by);
        return isComplete(rows, managers, ready) && rows;
      });
    } catch (error) {
      console.log(rows.join('\n'), (await this.tried('swarm status')).stderr);
      throw error;
    }
  }

  /** Like {@link shown}, after a healed fault: the agents are ready too, and both leaders outlast an election timeout. */
  async stable(by: string, managers: number, ready: number, ms = 3 * MINUTES): Promise<void> {
    await untilStable(`${managers} managers, ${ready} ready`, ms, async () => {
      const rows = await this.dockerNodes(by);
      const agents = (await this.nodes()).map(({ name, status, managerStatus }) => ({ name, status, managerStatus }));
      if (isComplete(rows, managers, ready) && agents.every(({ status }) => status === 'ready'))
        return { rows, agents };
      throw new Error(JSON.stringify({ rows, agents }));
    });
  }

  /** Waits until an agent that has returned stays ready. This suffices if no engine of a manager was away. */
  async stableAgent(machine: string): Promise<void> {
    const isReady = async () => (await this.nodes()).some(({ name, status }) => name === machine && status === 'ready');
    await untilStable(`the agent of ${machine} is ready`, 2 * MINUTES, isReady, AGENT_PACE);
  }

  async timed<T>(what: string, act: () => Promise<T>): Promise<T> {
    const started = Date.now();
    const result = await act();
    console.log(`${what}: ${((Date.now() - started) / 1000).toFixed(1)} s`);
    return result;
  }

  async close(): Promise<void> {
    await this.tried(`cluster rm --yes --allow-data-loss ${this.cluster}`);
    rmSync(this.folder, { recursive: true });
  }
}
