/**
 * A recovery drill: restores a backup on local machines that are isolated from the real cluster, compares the result
 * with the backup, and deletes the copy.
 */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { requireOwnFolder } from '../../../files/own-folder.ts';
import { takeLock } from '../../../state/lock.ts';
import type { FullBackup, ClusterFolder } from '../../../swarm/recovery/backup-archive.ts';
import type { NodeRow } from '../../../swarm/client/nodes.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { Workspace } from '../../../workspace/workspace.ts';
import type { OpenBackup } from '../../backup-store/backup-files.ts';
import { clusterFromBackup } from '../restore/cluster-from-backup.ts';
import { removeCluster } from '../../cluster/remove-cluster.ts';
import { restoreCluster } from '../restore/restore.ts';
import { PROXY_LABEL } from '../../../planning/domains/proxy-nodes.ts';
import { isAgentReady } from '../../../planning/nodes/liveness.ts';

export interface DrillResult {
  /** The number of nodes that were restored. */
  readonly restored: number;
  /** The differences from the backup. Empty if the drill passed. */
  readonly differs: readonly string[];
}

/** The most workers that are restored. All managers are. */
const WORKERS_MAX = 3;
/** Short, because the path of a socket inside the folder has a length limit. */
const PREFIX = 'belt-drill-';
/** How long the copy's machines may take to stop, ms, also after Ctrl-C. */
const CLEANUP_TIMEOUT_MS = 30_000;

/** Runs `action` in an isolated, temporary project, and then removes that with its machines. */
export async function withSandbox<T>(ws: Workspace, action: (sandbox: Workspace) => Promise<T>): Promise<T> {
  await removeStaleSandboxes(ws);
  const folder = mkdtempSync(path.join(tmpdir(), PREFIX));
  takeLock(lockIn(folder), ws.command, ws.ports.now());
  try {
    return await action(sandboxIn(ws, folder));
  } finally {
    await removeCopy(ws, folder);
  }
}

/** Restores the nodes of a backup. `folder` has the CA. Throws as a restore does. The real cluster is not changed. */
export function drillState(ws: Workspace, { file, backup }: OpenBackup, folder: ClusterFolder): Promise<DrillResult> {
  const sandboxFolder = { ...folder, config: 'driver: local\n', hostKeys: {}, facts: {} };
  const copy = { ...localCopy(backup), folder: sandboxFolder };
  return withSandbox(ws, async (sandbox) => {
    await clusterFromBackup(sandbox, { file, backup: copy }, undefined);
    await restoreCopy(sandbox, copy);

    const { nodes } = await withSwarm(sandbox, sandbox.cluster(), (swarm) => swarm.cluster('cluster.nodes', {}));
    return { restored: nodes.filter(isAgentReady).length, differs: differences(copy.agents.nodes, nodes) };
  });
}

const lockIn = (folder: string): string => path.join(folder, 'lock');

/** Stops the copy's machines, and deletes its folder and keys. */
async function removeCopy({ ports, listener, command }: Workspace, folder: string): Promise<void> {
  const sandbox = sandboxIn(
    { ports: { ...ports, signal: AbortSignal.timeout(CLEANUP_TIMEOUT_MS) }, listener, command },
    folder,
  );
  await removeCluster(sandbox, { force: true, snapshots: 'keep', backups: 'remove' }).catch(() => null);
  rmSync(folder, { recursive: true, force: true });
}

/** Cleans up after drills that were killed. */
async function removeStaleSandboxes(ws: Workspace): Promise<void> {
  for (const name of readdirSync(tmpdir()).filter((one) => one.startsWith(PREFIX))) {
    const folder = path.join(tmpdir(), name);
    // A folder without a lock is new or empty.
    if (!existsSync(lockIn(folder))) continue;
    try {
      requireOwnFolder(folder);
      takeLock(lockIn(folder), ws.command, ws.ports.now());
    } catch {
      // It belongs to another user, or to a running drill.
      continue;
    }
    await removeCopy(ws, folder);
  }
}

const ORIGINAL_LAYOUT = { managers: [], create: true } as const;

/** Nobody resumes a drill, so its state needs neither a file nor a digest. */
async function restoreCopy(sandbox: Workspace, backup: FullBackup): Promise<void> {
  const state = { file: 'drill', backup, digest: '', isChosen: true, beside: null, resume: ['backup', 'restore'] };
  await restoreCluster(sandbox, state, { ...ORIGINAL_LAYOUT, id: 'latest', withoutServices: false, timeoutMs: null });
}

/** The backup adapted to this computer: the same nodes on the `local` driver, without engines. */
function localCopy({ agents }: FullBackup): FullBackup {
  const workers = agents.nodes.filter(({ role }) => role === 'worker').slice(0, WORKERS_MAX);
  const nodes = agents.nodes
    .filter((node) => node.role === 'manager' || workers.includes(node))
    .map((node) => {
      const region = (node.region ?? 'a').replace(/[^a-z0-9-]/gi, '-');
      const place = { driver: 'local', region, datacenter: `local:${region}`, size: '512mb', network: 'local' };
      return { ...node, ...place, privateIpv4: null, publicIpv4: null, engine: 'none' as const, dockerId: null };
    });
  return { agents: { ...agents, nodes, mesh: null }, docker: null, machines: [] };
}

/** An isolated workspace for the copy. */
function sandboxIn(
  { ports, listener, command }: Pick<Workspace, 'ports' | 'listener' | 'command'>,
  folder: string,
): Workspace {
  // Otherwise a project in a parent directory would be mistaken for the copy, and removed.
  writeFileSync(path.join(folder, '.belt.yml'), '');
  const { BELT_CLUSTER: _cluster, BELT_DRIVER: _driver, ...env } = ports.env;
  const at = (name: string): string => path.join(folder, name);
  const sandboxEnv = {
    ...{ HOME: folder, XDG_STATE_HOME: at('s'), XDG_CONFIG_HOME: at('c') },
    ...{ BELT_LOCAL_HOME: at('m'), DOCKER_CONFIG: at('d') },
  };
  const quietListener = { ...listener, tell: () => undefined, ask: () => Promise.resolve(true) };
  const during: typeof listener.during = (task, action) => listener.during(task, action);
  return new Workspace(
    { ...ports, cwd: folder, env: { ...env, ...sandboxEnv } },
    { ...quietListener, during },
    {},
    command,
  );
}

function differences(expected: FullBackup['agents']['nodes'], nodes: readonly NodeRow[]): string[] {
  return expected.flatMap(({ name, role, labels }) => {
    const node = nodes.find((one) => one.name === name);
    if (node === undefined) return [`${name} was not restored`];
    // The value of the proxy's label only shows whether the node has its routes yet.
    const same = Object.entries(labels).every(([key, value]) =>
      key === PROXY_LABEL ? key in node.labels : node.labels[key] === value,
    );
    return [
      ...(node.role === role ? [] : [`${name} is a ${node.role}, but was a ${role}`]),
      ...(same ? [] : [`${name} is missing labels`]),
      ...(isAgentReady(node) ? [] : [`${name} is ${node.status}`]),
    ];
  });
}
