/** `belt service forward`: relays this computer's loopback to a task, over SSH and from inside the task's network namespace. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import * as v from 'valibot';

import { asRoot } from '../../bootstrap/login.ts';
import { within } from '../../concurrency/clock.ts';
import { asBeltError, BeltError, cmd } from '../../errors.ts';
import { quoteCommand } from '../../quote.ts';
import { RemoteAccess } from '../../workspace/remote-access.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { requireRunning } from '../engines/find-service.ts';
import { withEngines } from '../engines/require-engines.ts';

/** Each connection has a process on the node. */
const CONNECTIONS_MAX = 32;
const CONNECT_MS = 30_000;
/** Ends whatever a login profile prints. */
const CONNECTED = 'belt-connected;';

/** Runs on the agent's Node.js, so the image needs no tool. The server may listen on any of the container's addresses. */
const relay = (port: number): string => `
const hosts = Object.values(os.networkInterfaces()).flat().map((one) => one.address);
(function next() {
  const socket = net.connect({ host: hosts.shift(), port: ${port}, allowHalfOpen: true, noDelay: true }, () => {
    hosts.length = 0;
    process.stdout.write("${CONNECTED}");
    process.stdin.pipe(socket).on("end", () => process.stdout.write("", () => process.exit())).pipe(process.stdout);
  }).on("error", () => (hosts.length ? next() : process.exit(1)));
})()`;

export interface Ports {
  /** 0 picks a free port. */
  readonly local: number;
  readonly remote: number;
}

/** Parses `[LOCAL:]PORT`. Throws `usage`. */
export function parsePorts(text: string): Ports {
  const [, first, last] = /^(?:(\d{0,5}):)?(\d{1,5})$/.exec(text) ?? [];
  const [local, remote] = [Number(first ?? last), Number(last)];
  if (remote > 0 && Math.max(local, remote) <= 65_535) return { local, remote };
  throw new BeltError('usage', `Invalid port '${text}': expected [LOCAL:]PORT, such as 5432 or 15432:5432`);
}

/** Runs until the workspace is aborted. Each connection goes to the task that runs then. */
export async function forwardPort(
  ws: Workspace,
  target: string,
  { local, remote }: Ports,
  onListening: (port: number) => void,
): Promise<void> {
  const access = new RemoteAccess(ws, ws.cluster());
  const open = (): Promise<{ readonly connection: SshConnection; readonly command: string }> =>
    withEngines(ws, async (swarm) => {
      const { node, path } = await requireRunning(swarm, target);
      const inspected = await swarm.engineOn(swarm.endpoint(node), { method: 'GET', path: `${path}/json` });
      const { Pid } = v.parse(v.object({ State: v.object({ Pid: v.number() }) }), inspected).State;
      const [record, machine] = [ws.cluster().state.machines[node], swarm.machine(node)];
      if (record === undefined || machine === undefined)
        throw new BeltError('unknown_machine', `Machine ${node} not found`, { machine: node, hint: cmd`belt ls` });
      const words = [
        'nsenter',
        '-t',
        String(Pid),
        '-n',
        '/opt/belt/node',
        '-e',
        relay(remote).replaceAll(/\n */g, ' '),
      ];
      return {
        connection: await access.connect(record, ws.signal),
        command: asRoot(machine, `exec ${quoteCommand(words)}`),
      };
    });
  // Reports an unknown service or a missing SSH key before the first client does.
  await (await open()).connection.close();
  await access.pinNewKeys();
  // sshd drops logins when many are in progress, so they take turns.
  let turn: Promise<unknown> = Promise.resolve();
  const serve = async (client: Socket): Promise<void> => {
    const opening = turn.then(open);
    turn = opening.catch(() => undefined);
    const { connection, command } = await opening;
    await pipeThrough(ws, client, connection, command).finally(() => connection.close());
  };
  const clients = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    clients.add(client.on('error', () => undefined).once('close', () => clients.delete(client)));
    serve(client).then(
      () => client.destroySoon(),
      (error: unknown) => {
        client.destroy();
        if (!ws.signal.aborted)
          ws.tell('stack_warning', `Failed to connect to port ${remote} of ${target}: ${asBeltError(error).message}`);
      },
    );
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(local, '127.0.0.1'), 'listening').catch((cause: NodeJS.ErrnoException) => {
    throw new BeltError('failed', `Cannot listen on 127.0.0.1:${local} (${cause.code})`, {
      cause,
      hint: cmd`belt service forward ${target} ${`0:${remote}`}`,
    });
  });
  onListening((server.address() as AddressInfo).port);
  if (!ws.signal.aborted) await once(ws.signal, 'abort');
  server.close();
  for (const client of clients) client.destroy();
}

async function pipeThrough(ws: Workspace, client: Socket, connection: SshConnection, command: string): Promise<void> {
  const stream = await connection.stream(command, { signal: ws.signal });
  const limit = within(CONNECT_MS, ws.signal);
  let [isConnected, said] = [false, ''];
  limit.addEventListener('abort', () => isConnected || stream.close());
  client.once('close', () => stream.close());
  stream.stderr.on('data', (chunk: Buffer) => {
    said = (said + chunk).slice(-300);
  });
  async function* answers(): AsyncIterable<Buffer> {
    let head = Buffer.alloc(0);
    for await (const chunk of stream.stdout as AsyncIterable<Buffer>) {
      if (isConnected) yield chunk;
      else head = Buffer.concat([head.subarray(-CONNECTED.length), chunk]);
      if (isConnected || !head.includes(CONNECTED)) continue;
      isConnected = true;
      client.pipe(stream.stdin.on('error', () => undefined));
      yield head.subarray(head.indexOf(CONNECTED) + CONNECTED.length);
    }
  }
  // Either side may reset an established connection.
  await pipeline(answers, client).catch(() => undefined);
  if (!isConnected)
    throw new BeltError(
      'failed',
      said === '' ? 'nothing listens there' : `${connection.machine} reported: "${said.trim()}"`,
    );
}
