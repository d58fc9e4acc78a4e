/** Finds what else runs on this server, for `node.conflicts`. */
import { once } from 'node:events';
import { readFile, realpath } from 'node:fs/promises';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import * as v from 'valibot';

import { tryProgram } from '../../concurrency/subprocess.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { MESH_PORT } from '../../net/ports.ts';
import { readRoutes } from '../../net/routes.ts';
import { type Claim, CLAIMS_MAX, findConflicts, type ServerUsage } from '../../planning/servers/conflicts.ts';
import { summarizeProject } from '../../planning/servers/engine.ts';
import { type EngineReader, readContainers, readNetworks, readVolumes } from '../protocol/local-engine.ts';
import { listeningPorts, socketGroups } from '../../planning/servers/sockets.ts';
import { cleanPath, fileSystemKind, fileSystemOf } from '../../planning/volumes/storage-kinds.ts';
import { askEngine, type EngineApiError } from '../engine/call.ts';
import type { CallResult, CheckedParams } from '../protocol/calls.ts';

const TIMEOUT_MS = { engine: 20_000, sockets: 5_000, greeting: 1_000 } as const;
/** The most ports that are tested for an SSH server in one call. */
const GREETINGS_MAX = 64;

const DataPath = v.object({ Swarm: v.object({ Cluster: v.object({ DataPathPort: v.number() }) }) });

/** A kernel without IPv6 lacks some of the tables. */
const readTable = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');

function engineReader(socketPath: string): EngineReader {
  const signal = AbortSignal.timeout(TIMEOUT_MS.engine);
  return (path) =>
    askEngine(socketPath, { method: 'GET', path }, signal).catch((cause: unknown) => {
      if ((cause as EngineApiError).statusCode === 404) return null;
      throw new BeltError('engine', `Failed to list Docker's containers: ${asBeltError(cause).message}`, { cause });
    });
}

/** The agent may not inspect other processes, so it identifies a program by the control group of its socket. */
async function readListeners(ports: readonly string[]): Promise<ServerUsage['listeners']> {
  const listening = new Set<string>();
  for (const protocol of ['tcp', 'udp'] as const)
    for (const table of [protocol, `${protocol}6`])
      for (const port of listeningPorts(await readTable(`/proc/net/${table}`), protocol)) listening.add(port);

  const taken = ports.filter((port) => listening.has(port));
  if (taken.length === 0) return new Map();

  const { stdout } = await tryProgram('ss', ['-Hlntu', '--cgroup'], { timeoutMs: TIMEOUT_MS.sockets });
  const groups = socketGroups(stdout);
  return new Map(taken.map((port) => [port, groups.get(port) ?? []]));
}

async function greetsAsSsh(port: number): Promise<boolean> {
  const socket = connect({ host: '127.0.0.1', port });
  try {
    const [greeting] = await once(socket, 'data', { signal: AbortSignal.timeout(TIMEOUT_MS.greeting) });
    return String(greeting).startsWith('SSH-');
  } catch {
    return false;
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}

/** Identifies the sockets that have no unit of their own: those of the kernel, and SSH servers under another name. */
async function identifyPorts(
  ports: readonly string[],
  get: EngineReader,
  { hasMesh }: { readonly hasMesh: boolean },
): Promise<ServerUsage['known']> {
  const known = new Map<string, 'ssh' | 'belt' | 'docker'>();
  if (hasMesh) known.set(`${MESH_PORT}/udp`, 'belt');

  const info = ports.some((port) => port.endsWith('/udp')) ? await get('/info') : null;
  if (v.is(DataPath, info)) known.set(`${info.Swarm.Cluster.DataPathPort}/udp`, 'docker');

  const tcp = ports.filter((port) => port.endsWith('/tcp')).slice(0, GREETINGS_MAX);
  const greet = async (port: string): Promise<void> => {
    if (await greetsAsSsh(Number.parseInt(port, 10))) known.set(port, 'ssh');
  };
  await Promise.all(tcp.map(greet));
  return known;
}

/** The paths that exist, with their targets. A path that the agent may not read counts as existing. */
async function resolvePaths(paths: readonly string[]): Promise<Map<string, string>> {
  const mountInfo = await readTable('/proc/self/mountinfo');
  const resolved = new Map<string, string>();
  for (const path of new Set(paths.map(cleanPath))) {
    // A stale network mount would block the call.
    if (fileSystemKind(fileSystemOf(path, mountInfo)) === 'network') continue;
    const target = await realpath(path).catch(({ code }: NodeJS.ErrnoException) => (code === 'EACCES' ? path : null));
    if (target !== null) resolved.set(path, target);
  }
  return resolved;
}

/** Rejects with `engine` if Docker does not answer. */
export async function serverConflicts(
  socketPath: string,
  { claims, project }: CheckedParams<'node.conflicts'>,
): Promise<CallResult<'node.conflicts'>> {
  const get = engineReader(socketPath);
  const claimed = (kind: Claim['kind']): string[] => claims.filter((one) => one.kind === kind).map(({ name }) => name);
  const paths = claimed('data').filter((name) => name.startsWith('/'));

  const containers = await readContainers(get, { withTasks: claimed('port').length > 0 });
  const networks = await readNetworks(get);
  const volumes = claimed('data').length > 0 ? await readVolumes(get) : [];
  const listeners = await readListeners(claimed('port'));
  const meshSubnet = networkInterfaces()['belt0']?.find(({ family }) => family === 'IPv4')?.cidr ?? null;
  const binds = containers.flatMap(({ Mounts }) => Mounts).filter(({ Type }) => Type === 'bind');
  const realPaths = await resolvePaths(paths.length === 0 ? [] : [...paths, ...binds.map(({ Source }) => Source)]);

  const usage: ServerUsage = {
    containers,
    networks,
    volumes,
    listeners,
    meshSubnet,
    realPaths,
    known: await identifyPorts([...listeners.keys()], get, { hasMesh: meshSubnet !== null }),
    routes: readRoutes(await readTable('/proc/net/route')),
  };
  return {
    conflicts: findConflicts(claims, usage).slice(0, CLAIMS_MAX),
    paths: paths.filter((path) => realPaths.has(path)),
    project: project === undefined ? null : summarizeProject(project, usage),
  };
}
