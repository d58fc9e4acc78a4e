/** Writes a Docker context without needing docker. `refreshContext` updates it when the leader or certificates change. */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';

import { BeltError, cmd } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { requireOwnFolder } from '../../files/own-folder.ts';
import type { ClusterTag } from '../../machines/machine.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { ENGINE_PORT } from '../../net/ports.ts';
import { operatorAddress } from '../../planning/network/reach.ts';
import { routesOf } from '../../workspace/access/routes.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { ClusterView, WorkspaceView } from '../../workspace/workspace.ts';

export interface DockerContext {
  readonly name: string;
  /** The manager whose engine the context connects to. */
  readonly manager: string;
  readonly host: string;
  /** False for a `local` machine, which shares this host and has no engine for docker to connect to. */
  readonly hasEngine: boolean;
}

interface ContextPaths {
  readonly name: string;
  readonly meta: string;
  readonly tls: string;
}

/** Returns the paths where docker stores a cluster's context. */
function contextPaths(ws: WorkspaceView, cluster: string): ContextPaths {
  const { DOCKER_CONFIG: config, HOME: home } = ws.ports.env;
  const folder = path.join(config || path.join(home || homedir(), '.docker'), 'contexts');
  const name = `belt-${cluster}`;
  const id = hash('sha256', name);
  return { name, meta: path.join(folder, 'meta', id), tls: path.join(folder, 'tls', id) };
}

/** Whether the existing context belongs to this cluster. Clusters in different directories may share a name. */
function belongsTo({ meta }: ContextPaths, clusterId: string): boolean {
  try {
    const { Metadata } = JSON.parse(readFileSync(path.join(meta, 'meta.json'), 'utf8')) as {
      readonly Metadata: { readonly ClusterId?: unknown };
    };
    return Metadata.ClusterId === clusterId;
  } catch {
    return false;
  }
}

/** Points the context at the leader or a running manager. Throws `no_engine`, `refused`, `config` (bastion). */
export async function writeContext(ws: WorkspaceView): Promise<DockerContext> {
  const cluster = ws.cluster();
  const chosen = managerOf(cluster);
  if (chosen === null)
    throw new BeltError('no_engine', `Cluster ${cluster.name} has no manager yet`, {
      hint: cmd`belt swarm form <topology> <range>`,
    });
  const machine = cluster.state.machines[chosen.manager];
  if (machine !== undefined && (await routesOf(ws)).to(machine).isTunneled)
    throw new BeltError('config', 'A Docker context cannot connect through ssh_proxy', {
      hint: cmd`belt docker node ls`,
    });
  const paths = contextPaths(ws, cluster.name);
  const { name, meta, tls } = paths;
  if (existsSync(meta) && !belongsTo(paths, cluster.tag.clusterId))
    ws.tell(
      'context_taken',
      `Replaced context ${name}, which pointed to a cluster ${cluster.name} in another directory`,
    );
  const { files } = cluster;
  writeFiles([
    [path.join(tls, 'docker', 'ca.pem'), readFileSync(files.caCertificate, 'utf8')],
    [path.join(tls, 'docker', 'cert.pem'), readFileSync(files.operatorCertificate, 'utf8')],
    [path.join(tls, 'docker', 'key.pem'), readFileSync(files.operatorKey, 'utf8')],
    // Write the metadata last, so that docker never lists an incomplete context.
    [path.join(meta, 'meta.json'), JSON.stringify(metadataOf(cluster, name, chosen))],
  ]);
  return { name, ...chosen, hasEngine: machine?.driver !== 'local' };
}

/** Builds Docker's context metadata. The cluster ID is belt's addition. */
const metadataOf = (
  { name: cluster, tag }: ClusterView,
  name: string,
  { manager, host }: Pick<DockerContext, 'manager' | 'host'>,
) => ({
  Name: name,
  Metadata: { Description: `belt: cluster ${cluster}, through manager ${manager}`, ClusterId: tag.clusterId },
  Endpoints: { docker: { Host: host, SkipTLSVerify: false } },
});

/** Writes the changed files in order. Throws `refused` if other users can write to a directory. */
function writeFiles(pairs: readonly (readonly [file: string, text: string])[]): void {
  for (const [file, text] of pairs) {
    if (existsSync(file) && readFileSync(file, 'utf8') === text) continue;
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    requireOwnFolder(path.dirname(file));
    replaceFileSync(file, text);
  }
}

/** Returns the last known leader, or else the first manager that is not powered off. */
function managerOf({ files, state }: ClusterView): Pick<DockerContext, 'manager' | 'host'> | null {
  const { leader, managers } = agentCache(files);
  const names = [...(leader === null ? [] : [leader]), ...managers.map(({ name }) => name)];
  for (const manager of names) {
    const machine = state.machines[manager];
    const address = machine === undefined || machine.status === 'off' ? null : operatorAddress(machine);
    if (address !== null) return { manager, host: `tcp://${joinHostPort(address, ENGINE_PORT)}` };
  }
  return null;
}

/** Removes the cluster's context. Returns false if there was none. */
export function removeContext(ws: WorkspaceView, { cluster, clusterId }: ClusterTag): boolean {
  const paths = contextPaths(ws, cluster);
  if (!belongsTo(paths, clusterId)) return false;
  deselect(ws, paths);
  for (const folder of [paths.meta, paths.tls]) rmSync(folder, { recursive: true, force: true });
  return true;
}

/** Switches Docker to its default context, because every docker command fails while a removed one is current. */
function deselect(ws: WorkspaceView, { name, meta }: ContextPaths): void {
  const file = path.resolve(meta, '../../../config.json');
  if (!existsSync(file)) return;
  try {
    const { currentContext, ...others } = JSON.parse(readFileSync(file, 'utf8')) as Record<string, unknown>;
    if (currentContext === name) replaceFileSync(realpathSync(file), `${JSON.stringify(others, null, '\t')}\n`);
  } catch {
    ws.tell('context_stale', `Failed to update ${file}. If ${name} is current, run: docker context use default`);
  }
}

/** Updates an existing context, or removes it with the last machine. A failure does not fail the command. */
export async function refreshContext(ws: WorkspaceView): Promise<void> {
  const paths = contextPaths(ws, ws.clusterName);
  if (!existsSync(paths.meta)) return;
  const { state, tag } = ws.cluster();
  if (!belongsTo(paths, tag.clusterId)) return;
  if (Object.keys(state.machines).length === 0) return void removeContext(ws, tag);
  try {
    await writeContext(ws);
  } catch (error) {
    ws.tell('context_stale', `Failed to update the Docker context belt-${ws.clusterName}: ${(error as Error).message}`);
  }
}
