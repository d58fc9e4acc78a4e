/**
 * Measures the lower bound for a manager's memory: an idle Node.js server with the same number of mutual TLS
 * connections. When executed, this file is that server. Its arguments are the key, certificate and root files.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { setPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { fileURLToPath } from 'node:url';

import type { Harness } from '../../test/swarm-agent/node/harness.ts';
import { LAUNCH_SETTINGS } from '../../test/swarm-agent/launch-settings.ts';

const PROGRAM = fileURLToPath(import.meta.url);
/** The number of concurrent handshakes. */
const CONCURRENCY = 32;

/** Resident memory of a process, MB. */
export function residentMb(pid: number): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0) / 1024;
}

/** Returns the resident memory of the bare server with the given number of connections, in MB. */
export async function baselineMb(
  harness: Harness,
  connections: number,
  nodeOptions: readonly string[],
): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), 'belt-floor-'));
  const credentials = harness.credentials('manager', 'floor');
  const files = Object.entries({ key: credentials.key, cert: credentials.cert, ca: harness.ca.certificate }).map(
    ([name, text]) => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    },
  );
  const server = spawn(process.execPath, [...nodeOptions, PROGRAM, ...files], {
    env: { ...process.env, ...LAUNCH_SETTINGS.variables },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const sockets: TLSSocket[] = [];
  // Run at a lower priority than the cluster, whose managers would otherwise miss heartbeats.
  for (const pid of [server.pid, process.pid]) setPriority(pid!, 10);
  try {
    const [output] = (await once(server.stdout, 'data')) as [Buffer];
    const { key, cert } = harness.credentials('worker', 'caller');
    const openConnections = async (count: number): Promise<void> => {
      for (let created = 0; created < count; created++) {
        const socket = connect({
          port: Number(output),
          host: '127.0.0.1',
          key,
          cert,
          ca: [harness.ca.certificate],
          checkServerIdentity: () => undefined,
        });
        sockets.push(socket);
        await once(socket, 'secureConnect');
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, () => openConnections(Math.ceil(connections / CONCURRENCY))));
    return residentMb(server.pid!);
  } finally {
    setPriority(0);
    for (const socket of sockets) socket.destroy();
    server.kill('SIGKILL');
    rmSync(folder, { recursive: true, force: true });
  }
}

if (process.argv[1] === PROGRAM) {
  const [key, cert, ca] = process.argv.slice(2).map((file) => readFileSync(file, 'utf8'));
  const open = new Set<TLSSocket>();
  const server = createServer({ key, cert, ca, requestCert: true, minVersion: 'TLSv1.3' }, (socket) => {
    open.add(socket);
    socket.on('error', () => undefined).on('close', () => open.delete(socket));
  });
  server.listen(0, '127.0.0.1', () => process.stdout.write(String((server.address() as { port: number }).port)));
}
