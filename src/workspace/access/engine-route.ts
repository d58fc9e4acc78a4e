/** Gives the docker client access to a machine's engine, with the operator's certificate files or through a bastion. */
import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import type { MachineRecord } from '../../state/state.ts';
import { ENGINE_PORT } from '../../net/ports.ts';
import type { Routes } from './routes.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import { readCredentials } from '../cluster-credentials.ts';
import { serveEngineSocket } from './engine-socket.ts';
import type { ClusterView, Workspace, WorkspaceView } from '../workspace.ts';
import { pollUntil } from '../../concurrency/poll.ts';

/** Writes the operator's certificate under docker's file names, every time, so that a renewal takes effect. */
export function dockerFolder({ files }: ClusterView): string {
  const folder = path.join(files.folder, 'docker');
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(folder);
  for (const [from, to] of [
    [files.caCertificate, 'ca.pem'],
    [files.operatorCertificate, 'cert.pem'],
    [files.operatorKey, 'key.pem'],
  ] as const) {
    replaceFileSync(path.join(folder, to), readFileSync(from, 'utf8'));
  }
  return folder;
}

/** A tunnel's idle timeout, and the timeout for opening it, in ms. */
const SERVE = { idleMs: 30 * 60_000, openMs: 20_000 } as const;

/** Returns a socket name unique to the machine. Long names get a hash, so that a shared prefix causes no collision. */
export function socketName(clusterId: string, machine: string): string {
  const plain = `${clusterId.slice(0, 8)}-${machine}`;
  const digest = hash('sha256', machine).slice(0, 16);
  return plain.length <= 40 ? plain : `${plain.slice(0, 23)}-${digest}`;
}

/** Returns the local socket for an engine behind a bastion. Socket paths are limited to 107 characters. */
export function engineSocket({ ports }: Workspace, { state }: ClusterView, name: string): string {
  const folder = path.join(ports.env['XDG_RUNTIME_DIR'] || tmpdir(), `belt-${process.getuid?.() ?? 0}`);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  requireOwnFolder(folder);
  return path.join(folder, socketName(state.cluster.id, name));
}

/** Serves the tunnel until it is idle. */
export async function serveEngine(
  ctx: WorkspaceView,
  { files, state }: ClusterView,
  routes: Routes,
  machine: MachineRecord,
  socket: string,
): Promise<void> {
  await serveEngineSocket({
    open: () => routes.open(machine, ENGINE_PORT),
    machine: machine.name,
    credentials: readCredentials(files, state.cluster.id),
    // Read each time, because the tunnel may stay open for days.
    isRevoked: (serial) => agentCacheIn(files.folder).isRevoked(serial),
    path: socket,
    idleMs: SERVE.idleMs,
    signal: ctx.signal,
  });
}

/** Starts a background process that serves the tunnel, unless one is running. Throws `unreachable`. */
export async function startServing(
  { ports, signal, clusterName }: Workspace,
  name: string,
  socket: string,
): Promise<void> {
  if (await isListening(socket)) return;
  const args = [...process.execArgv, process.argv[1] ?? '', 'env', name, '--serve'];
  const env = { ...ports.env, BELT_CLUSTER: clusterName };
  const child = spawn(process.execPath, args, { argv0: 'node', cwd: ports.cwd, env, detached: true, stdio: 'ignore' });
  child.unref();
  const isDecided = (isUp: boolean): boolean => isUp || child.exitCode !== null;
  if (await pollUntil(() => isListening(socket), isDecided, { forMs: SERVE.openMs, everyMs: 50 }, signal)) return;
  throw new BeltError('unreachable', `Failed to open a tunnel to ${name}`, { hint: cmd`belt env ${name} --serve` });
}

function isListening(socket: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect(socket, () => {
      probe.destroy();
      resolve(true);
    });
    probe.on('error', () => resolve(false));
  });
}
