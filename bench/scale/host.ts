/**
 * A process that runs agents: one manager, or hundreds of workers. Each is the agent as it is shipped, with its own
 * files, key, certificate, port and connections; only the process is shared.
 */
import { Session } from 'node:inspector/promises';
import { writeFileSync } from 'node:fs';

import type { Agent } from '../../src/swarm-agent/node/agent.ts';
import { dockerEngine } from '../../src/swarm-agent/engine/docker.ts';
import { startReleasingMemory } from '../../src/swarm-agent/node/release-memory.ts';
import { AgentFiles } from '../../src/swarm-agent/identity/files.ts';
import { encodeSnapshot } from '../../src/swarm-agent/store/snapshot.ts';
import { systemClock } from '../../src/concurrency/clock.ts';
import { startAgent } from '../../test/swarm-agent/node/harness.ts';
import { RecordingLink } from './mesh.ts';
import { STANDBY } from '../../src/swarm-agent/session/standby.ts';

export interface HostedAgent {
  readonly name: string;
  /** The agent's root folder. */
  readonly folder: string;
  /** The socket of the agent's Docker Engine, if it has one. */
  readonly engine?: string;
}

/** A request to the process. Each request gets one response with the same id. */
export type HostRequest =
  | { readonly do: 'start'; readonly machines: readonly HostedAgent[]; readonly version: string }
  | { readonly do: 'stop' }
  | { readonly do: 'memory' }
  /** Whether all its workers have their standby connections. */
  | { readonly do: 'standby' }
  /** Closes its workers' standby connections, and overrides when they open new ones. */
  | { readonly do: 'tune'; readonly standby: Partial<Record<keyof typeof STANDBY, number>> }
  /** Returns the size of a manager's state snapshot, in bytes. */
  | { readonly do: 'snapshot' }
  /** Whether every hosted node has `count` peers on its interface. */
  | { readonly do: 'peers'; readonly count: number }
  /** Starts a CPU profile. A null `file` stops the profile and writes it. */
  | { readonly do: 'profile'; readonly file: string | null }
  /** The last lines of an agent's log. */
  | { readonly do: 'log'; readonly name: string };

export interface HostResponse {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

/** The number of agents that start concurrently. */
const CONCURRENCY = 16;
/** The number of log lines to keep per agent. */
const LINES = 40;

const agents = new Map<string, { readonly agent: Agent; readonly mesh: RecordingLink; readonly lines: string[] }>();
const inspector = new Session();
let profiled: string | null = null;

async function start({ machines, version }: Extract<HostRequest, { do: 'start' }>): Promise<number> {
  const waiting = [...machines];
  const worker = async (): Promise<void> => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      const lines: string[] = [];
      const push = lines.push.bind(lines);
      lines.push = (...more) => (lines.length >= LINES && lines.shift(), push(...more));
      const engine = next.engine === undefined ? {} : { engine: dockerEngine(next.engine), enginePort: 0 };
      const mesh = new RecordingLink(next.name);
      const agent = await startAgent(next.name, new AgentFiles(next.folder), lines, { version, mesh, ...engine });
      agents.set(next.name, { agent, mesh, lines });
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, worker));
  return agents.size;
}

async function stop(): Promise<number> {
  await Promise.all([...agents.values()].map(({ agent }) => agent.stop()));
  agents.clear();
  return 0;
}

async function profile(file: string | null): Promise<void> {
  if (file !== null) {
    inspector.connect();
    await inspector.post('Profiler.enable');
    await inspector.post('Profiler.start');
  } else if (profiled !== null) {
    const { profile: recorded } = await inspector.post('Profiler.stop');
    writeFileSync(profiled, JSON.stringify(recorded));
    inspector.disconnect();
  }
  profiled = file;
}

function snapshotBytes({ manager }: Agent): number {
  return manager === null ? 0 : encodeSnapshot(manager.group.state).length;
}

/** Nodes known to have all peers. Recounting thousands of peers per node would block every agent in the process. */
const meshed = new Set<RecordingLink>();

const havePeers = (count: number): boolean =>
  [...agents.values()].every(({ mesh }) => {
    if (!meshed.has(mesh) && mesh.peers === count) meshed.add(mesh);
    return meshed.has(mesh);
  });

function handleRequest(request: HostRequest): unknown {
  switch (request.do) {
    case 'start':
      return start(request);
    case 'stop':
      return stop();
    case 'memory':
      return process.memoryUsage();
    case 'standby':
      return [...agents.values()].every(({ agent }) => agent.session?.isReadyForFailover !== false);
    case 'tune':
      Object.assign(STANDBY, request.standby);
      for (const { agent } of agents.values()) {
        const leader = agent.session?.current()?.manager;
        if (leader !== undefined) agent.session?.review(({ subject }) => subject.includes(leader));
      }
      return null;
    case 'snapshot':
      return Math.max(...[...agents.values()].map(({ agent }) => snapshotBytes(agent)));
    case 'peers':
      return havePeers(request.count);
    case 'profile':
      return profile(request.file);
    case 'log':
      return agents.get(request.name)?.lines ?? [];
  }
}

process.on('message', ({ id, ...request }: HostRequest & { id: number }) => {
  const respond = (more: Omit<HostResponse, 'id'>): void => void process.send?.({ id, ...more });
  Promise.resolve()
    .then(() => handleRequest(request))
    .then(
      (value) => respond({ value: value ?? null }),
      (error: unknown) => respond({ error: error instanceof Error ? (error.stack ?? error.message) : String(error) }),
    );
});
process.on('disconnect', () => process.exit(0));
startReleasingMemory(systemClock);
