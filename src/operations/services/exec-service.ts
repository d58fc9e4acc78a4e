/** Runs a command in a service's container, through the engine of its own node. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import type { Duplex } from 'node:stream';
import * as v from 'valibot';

import { within } from '../../concurrency/clock.ts';
import { BeltError, failureIn } from '../../errors.ts';
import type { TerminalStreams } from '../../ssh/terminal.ts';
import type { EngineRequest } from '../../swarm/client/engine-call.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { demultiplex, engineFailure, engineRejection } from '../../swarm/services/engine-stream.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { requireRunning, type ServiceContainer } from '../engines/find-service.ts';
import { withEngines } from '../engines/require-engines.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { lookFor } from '../../concurrency/poll.ts';

export interface ExecRequest {
  /** `SERVICE` or `SERVICE.SLOT`. */
  readonly target: string;
  readonly command: readonly string[];
  readonly interactive: boolean;
  readonly tty: boolean;
  readonly user: string | undefined;
}

const START_MS = 15_000;
/** How long a connection is idle before TCP checks that the node is still there. */
const KEEPALIVE_MS = 15_000;
const Inspected = v.object({ Running: v.boolean(), ExitCode: v.nullable(v.number()) });

/** Resolves with the command's exit code. Throws `failed` if no task is running, and `unreachable`. */
export function execInService(ws: WorkspaceView, request: ExecRequest, streams: TerminalStreams): Promise<number> {
  return withEngines(ws, async (swarm) => {
    const container = await requireRunning(swarm, request.target);
    // Only the program, because its arguments can be secrets.
    const why = `run ${request.command[0]?.split(' ')[0]} in ${request.target}`;
    await journalDecision(swarm, { action: 'service exec', on: [container.node], why }).catch(failureIn);
    return execInContainer(ws, swarm, container, request, streams);
  });
}

export async function execInContainer(
  ws: WorkspaceView,
  swarm: Swarm,
  { node, path }: Pick<ServiceContainer, 'node' | 'path'>,
  { command, interactive, tty, user }: ExecRequest,
  streams: TerminalStreams,
): Promise<number> {
  const call = (method: EngineRequest['method'], to: string, body?: object): Promise<unknown> =>
    swarm.engineOn(swarm.endpoint(node), { method, path: to, ...(body && { body }) });
  const options = {
    Cmd: command,
    User: user,
    Tty: tty,
    AttachStdin: interactive,
    AttachStdout: true,
    AttachStderr: true,
  };
  const { Id } = v.parse(v.object({ Id: v.string() }), await call('POST', `${path}/exec`, options));
  const exec = `/exec/${encodeURIComponent(Id)}`;
  try {
    const socket = await attach(swarm, node, exec, tty, ws.signal);
    const resize = (): void => {
      const { rows, columns } = streams.stdout;
      if (tty && rows && columns) call('POST', `${exec}/resize?h=${rows}&w=${columns}`).catch(() => undefined);
    };
    await relay(socket, streams, { interactive, tty, resize, signal: ws.signal });
  } catch (error) {
    throw engineFailure(node, error, ws.signal);
  }
  // The engine records the exit code a moment after it closes the stream.
  const exitCode = async (): Promise<number | null> => {
    const { Running, ExitCode } = v.parse(Inspected, await call('GET', `${exec}/json`));
    return Running ? null : ExitCode;
  };
  const code = await lookFor(exitCode, { forMs: 3_000, everyMs: 50 }, ws.signal);
  if (code !== null) return code;
  throw new BeltError('outcome_unknown', `The connection to ${node} closed while the command was still running`, {
    machine: node,
  });
}

/** Starts the command, and takes over the connection for its input and output. */
async function attach(swarm: Swarm, node: string, exec: string, tty: boolean, signal: AbortSignal): Promise<Duplex> {
  const limit = within(START_MS, signal);
  const socket = (await swarm.connect(node, 'engine', limit)).setKeepAlive(true, KEEPALIVE_MS);
  const headers = { 'content-type': 'application/json', connection: 'Upgrade', upgrade: 'tcp' };
  const sent = request({ method: 'POST', path: `${exec}/start`, headers, createConnection: () => socket });
  sent.once('response', (response: IncomingMessage) => {
    engineRejection(node, response).then(
      (error) => sent.emit('error', error),
      () => sent.destroy(),
    );
  });
  const upgraded = once(sent.end(JSON.stringify({ Tty: tty })), 'upgrade', { signal: limit });
  try {
    const [, , head] = (await upgraded) as [IncomingMessage, Duplex, Buffer];
    if (head.length > 0) socket.unshift(head);
    return socket;
  } catch (error) {
    sent.on('error', () => undefined).destroy();
    throw error;
  }
}

async function relay(
  socket: Duplex,
  { stdin, stdout, stderr }: TerminalStreams,
  options: {
    readonly interactive: boolean;
    readonly tty: boolean;
    readonly resize: () => void;
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const { interactive, tty, resize, signal } = options;
  const isRaw = interactive && tty && stdin.isTTY === true;
  const stop = (): void => void socket.destroy(signal.reason as Error);
  signal.addEventListener('abort', stop);
  stdout.on('resize', resize);
  resize();
  if (isRaw) stdin.setRawMode?.(true);
  if (interactive) stdin.pipe(socket);
  try {
    for await (const [stream, piece] of demultiplex(socket, tty)) {
      const output = stream === 'stdout' ? stdout : stderr;
      if (!output.write(piece)) await once(output, 'drain', { signal });
    }
  } finally {
    if (isRaw) stdin.setRawMode?.(false);
    if (interactive) stdin.unpipe(socket).pause();
    stdout.off('resize', resize);
    signal.removeEventListener('abort', stop);
    socket.destroy();
  }
}
