/** Runs this computer's Docker client, with its registry logins, against another engine. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';

import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { type DockerRunOptions, runDocker } from './run-docker.ts';

/** Variables that would point the client elsewhere, or make it use TLS on the local socket. */
const CONNECTION = /^DOCKER_(HOST|CONTEXT|TLS|TLS_VERIFY|CERT_PATH)$/;

export function runDockerAt(
  ws: WorkspaceView,
  socket: string,
  args: readonly string[],
  options: Pick<DockerRunOptions, 'input' | 'timeoutMs'> = {},
): ReturnType<typeof runDocker> {
  const env = Object.fromEntries(Object.entries(ws.ports.env).filter(([name]) => !CONNECTION.test(name)));
  return runDocker({ ...ws.ports, env }, ['--host', `unix://${socket}`, ...args], { input: '', ...options });
}

export async function runDockerOn(
  ws: WorkspaceView,
  swarm: Swarm,
  node: string,
  args: readonly string[],
  options: Pick<DockerRunOptions, 'timeoutMs'> = {},
): ReturnType<typeof runDocker> {
  await using socket = await engineSocket(swarm, node, ws.signal);
  return await runDockerAt(ws, socket.path, args, options);
}

const PULL_MS = 3_600_000;

export const pullOn = (ws: WorkspaceView, swarm: Swarm, node: string, image: string): ReturnType<typeof runDocker> =>
  runDockerOn(ws, swarm, node, ['pull', '--quiet', '--', image], { timeoutMs: PULL_MS });

/** A private Unix socket that leads to the manager's engine, through a bastion if there is one. */
export async function engineSocket(
  swarm: Swarm,
  manager: string,
  signal: AbortSignal,
): Promise<AsyncDisposable & { readonly path: string }> {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-'));
  const clients = new Set<Socket>();
  const server = createServer((client) => {
    clients.add(client.on('error', () => client.destroy()));
    swarm.connect(manager, 'engine', signal).then(
      (engine) => {
        if (client.destroyed) engine.destroy();
        client.once('close', () => engine.destroy());
        client.pipe(engine.once('close', () => client.end())).pipe(client);
      },
      () => client.destroy(),
    );
  });
  const socket = path.join(folder, 'docker.sock');
  await once(server.listen(socket), 'listening');
  return {
    path: socket,
    [Symbol.asyncDispose]: async () => {
      for (const client of clients) client.destroy();
      await server[Symbol.asyncDispose]();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
