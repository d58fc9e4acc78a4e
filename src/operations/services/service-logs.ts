/** Reads a service's logs from the engine of each node, so that an unreachable node delays no other. */
import { setTimeout as sleep } from 'node:timers/promises';

import { runAll } from '../../concurrency/run-all.ts';
import { isBeltError, asBeltError, type Outcome } from '../../errors.ts';
import type { LiveTask } from '../../planning/stacks/live.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { demultiplex, engineFailure, type OutputStream, openEngineStream } from '../../swarm/services/engine-stream.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { findContainers, type ServiceContainer } from '../engines/find-service.ts';
import { withEngines } from '../engines/require-engines.ts';

export interface LogRequest {
  /** `SERVICE` or `SERVICE.SLOT`. */
  readonly target: string;
  readonly follow: boolean;
  /** The number of lines of each task. */
  readonly lines: number;
  readonly sinceMs: number | null;
}

export interface LogLine {
  readonly task: string;
  readonly node: string;
  readonly stream: OutputStream;
  readonly time: string;
  readonly text: string;
}

type OnLine = (line: LogLine) => Promise<void> | void;

const CONCURRENCY = 50;
const FOLLOWED_MAX = 200;
/** A longer line is split. */
const LINE_MAX = 64 * 1024;
const IDLE_MS = 10_000;
/** How often new tasks are looked for while following. */
const RESCAN_MS = 2_000;

/** Passes on each line. Resolves with one outcome for each task, or never with `follow`. */
export function readServiceLogs(ws: WorkspaceView, request: LogRequest, onLine: OnLine): Promise<Outcome[]> {
  return withEngines(ws, async (swarm) => {
    const { containers } = await findContainers(swarm, request.target);
    // The newest two tasks of a slot show both a crash and what came after it.
    const recent = [...Map.groupBy(containers, ({ name }) => name).values()].flatMap((same) => same.slice(-2));
    const since = request.sinceMs === null ? 0 : (ws.ports.now() - request.sinceMs) / 1000;
    const read = (container: ServiceContainer): Promise<void> =>
      readLog(swarm, container, `tail=${request.lines}&since=${since}`, false, onLine, ws.signal);
    if (request.follow)
      return follow(
        ws,
        swarm,
        request.target,
        { containers, recent, query: `tail=${request.lines}&since=${since}` },
        onLine,
      );
    const slots = [...Map.groupBy(recent, ({ name }) => name)];
    const readSlot = async ([, same]: (typeof slots)[number]): Promise<void> => {
      // The engine may already have removed an earlier container, or its node may be gone.
      for (const earlier of same.slice(0, -1).filter(({ isNodeDown }) => !isNodeDown))
        await read(earlier).catch(() => undefined);
      for (const newest of same.slice(-1)) await read(newest);
    };
    return runAll(slots, readSlot, { limit: CONCURRENCY, signal: ws.signal, nameOf: ([name]) => name });
  });
}

async function follow(
  ws: WorkspaceView,
  swarm: Swarm,
  target: string,
  first: {
    readonly containers: readonly ServiceContainer[];
    readonly recent: readonly ServiceContainer[];
    readonly query: string;
  },
  onLine: OnLine,
): Promise<never> {
  const following = new Set<string>();
  /** The query that continues each container's log, or null when the log has ended. */
  const next = new Map<string, string | null>(
    first.containers.map((one) => [one.path, first.recent.includes(one) ? first.query : null]),
  );
  const start = async (container: ServiceContainer, query: string): Promise<void> => {
    const { path, name, task } = container;
    following.add(path);
    const remember: OnLine = (line) => {
      next.set(path, `since=${(Date.parse(line.time) + 1) / 1000 || 0}`);
      return onLine(line);
    };
    try {
      await readLog(swarm, container, query, true, remember, ws.signal);
      if (task.Status.State !== 'running') next.set(path, null);
    } catch (error) {
      if (task.DesiredState !== 'running') next.set(path, null);
      else if (!ws.signal.aborted)
        ws.tell('agent_problem', `Failed to read the log of ${name}, retrying: ${asBeltError(error).message}`);
    } finally {
      following.delete(path);
    }
  };
  for (let { containers } = first; ; ) {
    for (const container of containers) {
      const query = next.has(container.path) ? next.get(container.path) : 'tail=all';
      if (query == null || following.has(container.path)) continue;
      if (following.size < FOLLOWED_MAX) void start(container, query);
      else ws.tell('not_needed', `Following only ${FOLLOWED_MAX} tasks. Select one with SERVICE.SLOT.`);
    }
    await sleep(RESCAN_MS, undefined, { signal: ws.signal });
    // Running streams continue while the managers do not answer.
    containers = (await findContainers(swarm, target).catch(() => requireAccess(swarm)))?.containers ?? containers;
    for (const path of next.keys()) if (!containers.some((one) => one.path === path)) next.delete(path);
  }
}

/** Throws `certificate` if the managers reject this caller, for example because its deploy token was revoked. */
async function requireAccess(swarm: Swarm): Promise<null> {
  await swarm.recount().catch((error: unknown) => {
    if (isBeltError(error, 'certificate')) throw error;
  });
  return null;
}

/** Passes on each line of one container's log. */
export async function readLog(
  swarm: Swarm,
  { name, node, path, task }: Pick<ServiceContainer, 'name' | 'node' | 'path'> & { task: Pick<LiveTask, 'Spec'> },
  query: string,
  isFollowed: boolean,
  onLine: OnLine,
  signal: AbortSignal,
): Promise<void> {
  const url = `${path}/logs?stdout=1&stderr=1&timestamps=1&follow=${Number(isFollowed)}&${query}`;
  const response = await openEngineStream(swarm, node, url, { signal, idleMs: isFollowed ? 0 : IDLE_MS });
  response.socket.setKeepAlive(true, IDLE_MS);
  try {
    for await (const line of logLines(demultiplex(response, task.Spec.ContainerSpec['TTY'] === true)))
      await onLine({ task: name, node, ...line });
  } catch (error) {
    throw engineFailure(node, error, signal);
  }
}

/** Docker stores a long line in parts of 16 KiB, and repeats the line's timestamp before each, even within a character. */
export async function* logLines(
  pieces: AsyncIterable<readonly [OutputStream, Buffer]>,
): AsyncIterable<Pick<LogLine, 'stream' | 'time' | 'text'>> {
  // One character for each byte.
  const pending = { stdout: '', stderr: '' };
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const stampOf = (raw: string): string => /^\d{4}-\S+Z /.exec(raw)?.[0] ?? '';
  const lineOf = (stream: OutputStream, raw: string, continues = false) => {
    const stamp = stampOf(raw);
    const bytes = Buffer.from(raw.replaceAll(stamp, '').replace(/\r$/, ''), 'latin1');
    return { stream, time: stamp.trim(), text: decoders[stream].decode(bytes, { stream: continues }) };
  };
  for await (const [stream, piece] of pieces) {
    const lines = (pending[stream] + piece.toString('latin1')).split('\n');
    const rest = lines.pop() ?? '';
    const cut = rest.length > LINE_MAX ? rest.lastIndexOf(stampOf(rest)) || rest.length : 0;
    pending[stream] = rest.slice(cut);
    for (const line of lines) yield lineOf(stream, line);
    if (cut > 0) yield lineOf(stream, rest.slice(0, cut), true);
  }
  for (const stream of ['stdout', 'stderr'] as const) if (pending[stream] !== '') yield lineOf(stream, pending[stream]);
}
