/**
 * A recovery drill: restores a backup on local machines that are isolated from the real cluster, compares the result
 * with the backup, and deletes the copy.
 */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { requireOwnFolder } from '../../../files/own-folder.ts';
import { takeLock } from '../../../state/lock.ts';
import { outcomeError } from '../../../machines/outcome-error.ts';
import type { FullBackup, ClusterFolder } from '../../../swarm/recovery/backup-archive.ts';
import type { NodeRow } from '../../../swarm/client/nodes.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { Workspace } from '../../../workspace/workspace.ts';
import { backUpSwarm } from '../../backup-schedules/superseded/back-up-swarm.ts';
import { folderOf } from '../../backup-schedules/capture-swarm.ts';
import { excludedLines } from '../backup-contents.ts';
import { verifyBackup, type OpenBackup } from '../../backup-store/backup-files.ts';
import { clusterFromBackup } from '../restore/cluster-from-backup.ts';
import { rebuildFailure, rebuildSwarm } from '../rebuild/rebuild-swarm.ts';
import { removeCluster } from '../../cluster/remove-cluster.ts';
import { restoreCluster } from '../restore/restore.ts';
import { PROXY_LABEL } from '../../../planning/domains/proxy-nodes.ts';
import { isAgentReady } from '../../../planning/nodes/liveness.ts';

/** What the copy loses: all managers, the datacenter with the most managers, or all machines. */
export const LOSSES = ['managers', 'datacenter', 'all'] as const;
export type DrillLoss = (typeof LOSSES)[number];

export interface DrillOptions {
  /** The backup, as `belt swarm restore` takes it. */
  readonly backup: string;
  /** The key file that decrypts the backup. Default: the cluster's own. */
  readonly identity: string | undefined;
  readonly lose: DrillLoss;
  /** Accept a backup that is unsigned or was signed under a previous CA. */
  readonly force?: boolean;
}

export interface DrillResult {
  /** The backup's display name. `takenAt` is in ISO 8601 format. */
  readonly backup: string;
  readonly takenAt: string;
  readonly lost: DrillLoss;
  /** The changes that such a loss would cost, as the backup's age in seconds. Zero if managers survive. */
  readonly rpoSeconds: number;
  /** How long the simulation took, s. A real recovery also creates machines and installs engines. */
  readonly rtoSeconds: number;
  /** The nodes that were restored, out of `nodes` in the backup. */
  readonly restored: number;
  readonly nodes: number;
  /** The object counts of Docker's Swarm state, which is verified but not started. Null if the backup has none. */
  readonly holds: Readonly<Record<string, number>> | null;
  /** The differences from the backup. Empty if the drill passed. */
  readonly differs: readonly string[];
  /** Always true: the drill runs on this computer, so its time is not the real recovery time. */
  readonly simulated: true;
  /** The volumes and images that the backup does not contain; null if it names none. */
  readonly excluded: NonNullable<FullBackup['excluded']> | null;
  /** The same as a sentence; none for a cluster without engines. */
  readonly warnings: readonly string[];
}

/** The most workers that are restored. All managers are. */
const WORKERS_MAX = 3;
/** Short, because the path of a socket inside the folder has a length limit. */
const PREFIX = 'belt-drill-';
/** How long the copy's machines may take to stop, ms, also after Ctrl-C. */
const CLEANUP_TIMEOUT_MS = 30_000;

/** Throws as a restore or rebuild does. The real cluster is not changed. */
export async function drillSwarm(
  ws: Workspace,
  { backup: named, identity, lose, force = false }: DrillOptions,
): Promise<DrillResult> {
  return drillState(ws, await verifyBackup(ws, named, { identity, force }), lose, folderOf(ws, ws.cluster()));
}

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

/** The drill of a backup that is already open. `folder` has the CA. */
export function drillState(
  ws: Workspace,
  { file, backup }: OpenBackup,
  lose: DrillLoss,
  folder: ClusterFolder,
): Promise<DrillResult> {
  const { agents, docker } = backup;
  const sandboxFolder = { ...folder, config: 'driver: local\n', hostKeys: {}, facts: {} };
  const copy = { ...localCopy(backup), folder: sandboxFolder };
  return withSandbox(ws, async (sandbox) => {
    let startedAt = performance.now();
    await clusterFromBackup(sandbox, { file, backup: copy }, undefined);
    await restoreCopy(sandbox, copy);
    const gone = nodesLostIn(lose, copy);
    if (lose !== 'all') startedAt = await loseAndRecover(sandbox, lose, gone);
    const rtoSeconds = Math.round((performance.now() - startedAt) / 1000);
    const { nodes } = await withSwarm(sandbox, sandbox.cluster(), (swarm) => swarm.cluster('cluster.nodes', {}));
    const age = Math.round((ws.ports.now() - Date.parse(agents.takenAt)) / 1000);
    // The workers of a lost datacenter are not recreated, because their tasks have moved by then.
    const expected = copy.agents.nodes.filter(({ name, role }) => role === 'manager' || !gone.includes(name));
    return {
      backup: file,
      takenAt: agents.takenAt,
      lost: lose,
      rpoSeconds: lose === 'datacenter' ? 0 : Math.max(0, age),
      rtoSeconds,
      restored: nodes.filter(isAgentReady).length,
      nodes: agents.nodes.length,
      holds: docker?.facts.holds ?? null,
      differs: differences(expected, nodes),
      simulated: true,
      excluded: backup.excluded ?? null,
      warnings: excludedLines(backup),
    };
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

/** The nodes whose machines are destroyed once the copy is running. */
function nodesLostIn(lose: DrillLoss, { agents: { nodes } }: FullBackup): string[] {
  const managers = nodes.filter(({ role }) => role === 'manager');
  if (lose !== 'datacenter') return lose === 'all' ? [] : managers.map(({ name }) => name);
  const [[worst] = []] = [...Map.groupBy(managers, ({ datacenter }) => datacenter)].toSorted(
    ([, a], [, b]) => b.length - a.length,
  );
  return nodes.flatMap(({ name, datacenter }) => (datacenter === worst ? [name] : []));
}

/**
 * Destroys machines of the copy through the driver, and recovers as `docs/guides/backup-and-recovery.md` describes.
 * Returns the `performance.now()` of the loss.
 */
async function loseAndRecover(sandbox: Workspace, lose: DrillLoss, gone: readonly string[]): Promise<number> {
  const { backup } = await backUpSwarm(sandbox, { recipients: [], cold: false });
  const { machines } = sandbox.cluster().state;
  const ids = gone.flatMap((name) => machines[name]?.id ?? []);
  const failure = outcomeError(await (await sandbox.driver('local')).destroy(ids, sandbox.signal), 'destroyed');
  if (failure !== null) throw failure;
  const lostAt = performance.now();
  if (lose === 'managers') await restoreCopy(sandbox, backup);
  else {
    const rebuildError = rebuildFailure(await rebuildSwarm(sandbox, { ...ORIGINAL_LAYOUT, force: false }));
    if (rebuildError !== null) throw rebuildError;
  }
  return lostAt;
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
