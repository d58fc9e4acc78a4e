/** The temporary project in which a drill restores a backup. It holds the cluster's keys and restored data. */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { requireOwnFolder } from '../../../files/own-folder.ts';
import { listClusters } from '../../../state/home.ts';
import { type Lock, takeLock } from '../../../state/lock.ts';
import { Workspace } from '../../../workspace/workspace.ts';
import { removeUnpacked } from '../../backup/data/local-data.ts';
import { removeCluster } from '../../cluster/remove-cluster.ts';
import { CLEANUP_MS, destroyTemporaryMachines } from '../../cluster/remove-temporary.ts';

/** Short, because the path of a socket inside the folder has a length limit. */
const PREFIX = 'belt-drill-';

const lockIn = (folder: string): string => path.join(folder, 'lock');
const projectFileIn = (folder: string): string => path.join(folder, '.belt.yml');

/** Runs `action` in an isolated, temporary project, and then removes that with its machines. */
export async function withSandbox<T>(ws: Workspace, action: (sandbox: Workspace) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(path.join(tmpdir(), PREFIX));
  const lock = takeLock(lockIn(folder), ws.command, ws.ports.now());
  try {
    return await action(sandboxIn(ws, folder));
  } finally {
    await removeSandbox(ws, folder, lock);
  }
}

/** Cleans up after drills that were killed, or whose own cleanup failed. */
export async function removeStaleSandboxes(ws: Workspace): Promise<void> {
  for (const name of readdirSync(tmpdir()).filter((one) => one.startsWith(PREFIX))) {
    const folder = path.join(tmpdir(), name);
    const lock = lockStale(ws, folder);
    if (lock !== null) await removeSandbox(ws, folder, lock);
  }
}

/** Null if the folder is new, or belongs to another user or to a running drill. */
function lockStale(ws: Workspace, folder: string): Lock | null {
  // A drill writes the project file after it has taken the lock.
  if (!existsSync(projectFileIn(folder))) return null;
  try {
    requireOwnFolder(folder);
    return takeLock(lockIn(folder), ws.command, ws.ports.now());
  } catch {
    return null;
  }
}

/** Keeps the folder if anything may remain, because only its records identify the machines. */
async function removeSandbox(ws: Workspace, folder: string, lock: Lock): Promise<void> {
  const ports = { ...ws.ports, signal: AbortSignal.timeout(CLEANUP_MS) };
  try {
    await removeCopy(sandboxIn({ ports, listener: ws.listener, command: ws.command }, folder));
    // First, so that no other drill takes the folder for a stale one once its lock is gone.
    rmSync(projectFileIn(folder));
    removeUnpacked(folder);
  } catch (error) {
    lock.release();
    ws.tell(
      'left_behind',
      `Failed to remove a drill's machines, which may hold restored data and secrets: ${(error as Error).message}\nThe next drill retries. Their records and keys are stored in ${folder}`,
    );
  }
}

async function removeCopy(sandbox: Workspace): Promise<void> {
  for (const cluster of listClusters(sandbox.home)) {
    const copy = sandbox.with({ cluster });
    await destroyTemporaryMachines(copy, (await copy.settings()).driver, "removing the drill's machines");
    await removeCluster(copy, { force: false, snapshots: 'keep', backups: 'remove' });
  }
}

function sandboxIn(
  { ports, listener, command }: Pick<Workspace, 'ports' | 'listener' | 'command'>,
  folder: string,
): Workspace {
  // Otherwise a project in a parent directory would be mistaken for the copy, and removed.
  writeFileSync(projectFileIn(folder), '');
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
