/** Which engine this machine has. */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { cp, mkdir, readFile, rename, rm } from 'node:fs/promises';
import path from 'node:path';

import type { Engine } from './engine.ts';
import { noEngine } from './none.ts';
import { BeltError } from '../../errors.ts';

/**
 * Where distributions and Docker's own packages put the daemon: an engine that is installed and only not up yet is an
 * engine.
 */
const DAEMONS = ['/usr/bin/dockerd', '/usr/sbin/dockerd', '/usr/local/bin/dockerd'];

/**
 * Docker Engine where it is installed. A machine that is a folder of another one (`root` not empty: `local`) has none,
 * and is spared its client.
 */
export async function localEngine(root: string, machine: string): Promise<Engine> {
  if (root !== '') return noEngine(machine);
  const { dockerEngine, DOCKER_SOCKET } = await import('./docker.ts');
  return [DOCKER_SOCKET, ...DAEMONS].some((file) => existsSync(file)) ? dockerEngine() : noEngine(machine);
}

/** Whether Docker's autolock keeps this manager's key and log shut to all who do not have the unlock key. */
export async function swarmSealed({ dataRoot }: Pick<Engine, 'dataRoot'>): Promise<boolean> {
  const key = await readFile(path.join(dataRoot, 'swarm', 'certificates', 'swarm-node.key'), 'latin1').catch(() => '');
  return key.includes('ENCRYPTED');
}

/**
 * Copies the engine's swarm directory (its Raft log, certificates and keys) below `folder`, before it is changed for
 * good.
 */
export async function saveSwarmFolder(
  { dataRoot }: Pick<Engine, 'dataRoot'>,
  folder: string,
  now: Date,
): Promise<void> {
  const from = path.join(dataRoot, 'swarm');
  if (!existsSync(from)) return;
  await copyWhole(from, path.join(folder, `docker-swarm-${now.toISOString().replace(/[:.]/g, '-')}`));
}

/**
 * Copies the swarm directory below `folder` if it has a Raft log, which may be the last one. Docker removes the log
 * after an orderly demotion. Each membership is copied once, however often the engine tries to leave.
 */
export async function keepManagerState({ dataRoot }: Pick<Engine, 'dataRoot'>, folder: string): Promise<void> {
  const from = path.join(dataRoot, 'swarm');
  const hasLog = (): boolean => existsSync(path.join(from, 'raft', 'wal-v3-encrypted'));
  if (!hasLog()) return;

  try {
    const certificate = await readFile(path.join(from, 'certificates', 'swarm-node.crt')).catch(() => '');
    const target = path.join(folder, `docker-swarm-left-${hash('sha256', certificate).slice(0, 12)}`);
    if (!existsSync(target)) await copyWhole(from, target);
  } catch (error) {
    // A demotion may have finished during the copy.
    if (hasLog())
      throw new BeltError(
        'engine',
        `Docker stays in its swarm, because saving its Swarm state failed: ${(error as Error).message}`,
      );
  }
}

/** Leaves no partial copy. Skips the empty files that Docker preallocates. */
async function copyWhole(from: string, target: string): Promise<void> {
  const partial = `${target}.partial`;
  try {
    await mkdir(partial, { recursive: true, mode: 0o700 });
    await cp(from, partial, { recursive: true, preserveTimestamps: true, filter: (file) => !file.endsWith('.tmp') });
    await rename(partial, target);
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}
