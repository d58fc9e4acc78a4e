/** Runs this computer's `docker stack deploy` against a manager, so that Docker's own conversion and logins apply. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import type { StackFile } from '../../planning/stacks/compose.ts';
import { quorumError } from '../../swarm/client/survey.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { runDocker } from '../docker/run-docker.ts';
import { messagesIn } from './read-compose.ts';

/** Variables that would point the client elsewhere, or make it use TLS on the local socket. */
const CONNECTION = /^DOCKER_(HOST|CONTEXT|TLS|TLS_VERIFY|CERT_PATH)$/;
/** Lines of the client that report no error. */
const CHATTER =
  /^(Since --detach|In a future release|Creating |Updating |its digest\.|possibly leading|versions of the image|image .* could not be accessed)/;

/** Creates or updates the services of `file`, and does not wait for them. Throws `engine` with Docker's message. */
export async function dockerStackDeploy(
  ws: WorkspaceView,
  swarm: Swarm,
  stack: string,
  file: StackFile,
): Promise<void> {
  const survey = await swarm.survey();
  const manager = survey.leader ?? survey.reachable[0];
  if (manager === undefined) throw quorumError(survey, swarm);
  // `changed` pins a new image by digest, and keeps the digest of a tag that has moved since.
  const args = ['stack', 'deploy', '--compose-file=-', '--resolve-image=changed', '--with-registry-auth', stack];
  const { code, stderr } = await runDockerOn(ws, swarm, manager, args, { input: JSON.stringify(file) });
  if (code === 0) return;
  const lines = messagesIn(stderr).filter((line) => !CHATTER.test(line));
  throw new BeltError('engine', `Docker rejected the stack: ${lines.slice(-5).join(' ')}`, {
    machine: manager,
    hint: cmd`belt stack config --help`,
  });
}

/** Runs this computer's `docker`, with its registry logins, against a node's engine. */
export async function runDockerOn(
  ws: WorkspaceView,
  swarm: Swarm,
  node: string,
  args: readonly string[],
  options: { readonly input?: string } = {},
): ReturnType<typeof runDocker> {
  await using socket = await engineSocket(swarm, node, ws.signal);
  const env = Object.fromEntries(Object.entries(ws.ports.env).filter(([name]) => !CONNECTION.test(name)));
  return await runDocker({ ...ws.ports, env }, ['--host', `unix://${socket.path}`, ...args], options);
}

/** A private Unix socket that leads to the manager's engine, through a bastion if there is one. */
async function engineSocket(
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
