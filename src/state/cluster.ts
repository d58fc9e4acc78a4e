/** A cluster on the operator's side: its folder, its state, and the lock that is held while it is changed. */
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';

import { asBeltError, BeltError, cmd } from '../errors.ts';
import { clearTemporaries, replaceFileSync } from '../files/atomic-file.ts';
import { requireOwnFolder } from '../files/own-folder.ts';
import { RESERVED } from '../range/names.ts';
import { closest } from '../input/closest.ts';
import { clusterFolder, ensureHome, type Home, listClusters } from './home.ts';
import { type Lock, takeLock } from './lock.ts';
import { encodeState } from './state-file.ts';
import { type ClusterState, emptyState } from './state.ts';
import { readState, StateStore } from './store.ts';
import { quoteWord } from '../quote.ts';
import { writerNotingRemovals } from './inventory-file.ts';
import { forgetRemoval, wasRemoved } from './removals.ts';

/** The files of a cluster (docs/reference/files.md). */
export interface ClusterFiles {
  readonly folder: string;
  readonly state: string;
  readonly config: string;
  readonly lock: string;
  readonly caCertificate: string;
  readonly caKey: string;
  readonly operatorCertificate: string;
  readonly operatorKey: string;
  readonly sshKey: string;
  readonly sshPublicKey: string;
  /** What opens the cluster's backups: an identity of age. */
  readonly backupKey: string;
  /** Exists while a cluster restore that this folder has begun is unfinished. */
  readonly restore: string;
  /** Exists if the folder is the cache of a store. */
  readonly storeCache: string;
  /** The certificates that the managers have not recorded yet. */
  readonly unrecorded: string;
}

export function clusterFiles(home: Home, name: string): ClusterFiles {
  const folder = clusterFolder(home, name);
  const at = (file: string): string => folder + path.sep + file;
  return {
    folder,
    state: at('state.json'),
    config: at('config.yml'),
    lock: at('lock'),
    caCertificate: at('ca.crt'),
    caKey: at('ca.key'),
    operatorCertificate: at('operator.crt'),
    operatorKey: at('operator.key'),
    sshKey: at('ssh_key'),
    sshPublicKey: at('ssh_key.pub'),
    backupKey: at('backup.key'),
    restore: at('restore.json'),
    storeCache: at('store.json'),
    unrecorded: at('unrecorded.crt'),
  };
}

/** The advice in every error about a missing folder or key. */
export const LOST_FOLDER =
  'To recreate a lost folder, use belt swarm adopt USER@MANAGER or belt backup restore --folder-only. If the machines are lost too, use belt backup restore --create.';

export function clusterExists(home: Home, name: string): boolean {
  return existsSync(clusterFiles(home, name).state);
}

/** The state that was viewed last, and which file it was: an operation looks at each of its steps. */
let viewed: { readonly file: string; readonly state: ClusterState } | undefined;

/**
 * The state as it is on disk now, without a lock: for commands that only look. Others are given the same object while
 * the file is the same. Throws `unknown_cluster`, `state_damaged`, `state_newer`.
 */
export function viewCluster(home: Home, name: string): Readonly<ClusterState> {
  const { state } = clusterFiles(home, name);
  const facts = statSync(state, { bigint: true, throwIfNoEntry: false });
  const file = [state, facts?.ino, facts?.ctimeNs, facts?.size].join(' ');
  if (viewed?.file !== file) viewed = { file, state: readCluster(home, name) };
  return viewed.state;
}

function readCluster(home: Home, name: string): ClusterState {
  const { state } = clusterFiles(home, name);
  if (!existsSync(state) && wasRemoved(home, `cluster/${name}`))
    throw new BeltError('unknown_cluster', `Cluster '${name}' was removed from ${home.folder}`, {
      hint: {
        commands: [cmd`belt cluster ls`, cmd`belt cluster new ${name}`],
        verbatim: true,
      },
    });
  if (!existsSync(state)) {
    const near = closest(name, listClusters(home));
    throw new BeltError('unknown_cluster', `Cluster '${name}' not found in ${home.folder}`, {
      hint: { commands: [cmd`belt cluster ls`, cmd`belt cluster new ${name}`], text: LOST_FOLDER },
      slip: near === null ? undefined : { typed: name, meant: near },
    });
  }
  const content = readState(state);
  if (content.cluster.name !== name) {
    throw new BeltError('state_damaged', `${state} belongs to cluster '${content.cluster.name}'`, {
      hint: `Move the directory back to ${quoteWord(path.join(home.folder, content.cluster.name))}.`,
    });
  }
  return content;
}

export interface OpenCluster {
  readonly files: ClusterFiles;
  readonly store: StateStore;
  /** Gives the lock back. What was changed is on disk already where `change` was awaited. */
  close(): void;
}

/**
 * Opens a cluster for changes: takes its lock, then reads. Throws `locked`, `unknown_cluster`, `state_damaged`,
 * `state_newer`.
 */
export function openCluster(home: Home, name: string, command: string, nowMs: number): OpenCluster {
  const files = clusterFiles(home, name);
  viewCluster(home, name);
  requireOwnFolder(files.folder);
  const lock = takeLock(files.lock, command, nowMs);
  try {
    // Beside the folder too: a `cluster import` that was killed leaves keys there.
    for (const folder of [home.folder, files.folder]) clearTemporaries(folder, nowMs);
    // Views stay as they were.
    const state = structuredClone(viewCluster(home, name));
    const store = new StateStore(files.state, state, writerNotingRemovals(files.folder, state));
    return { files, store, close: () => lock.release() };
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** What a new cluster is born with. */
export interface ClusterBirth {
  /** 32 hex digits. Of an old cluster where its state was lost and its CA was not: the machines carry it as a tag. */
  readonly id: string;
  readonly sshKey: { readonly privateKey: string; readonly publicKey: string };
  /** Machines that are there already; none where left out. */
  readonly known?: Pick<ClusterState, 'machines' | 'hostKeys'> | undefined;
  /** Makes what else there is once, such as the CA. Safe to repeat. */
  readonly prepare: (files: ClusterFiles) => void;
}

/**
 * Makes a cluster: folder and SSH key (one that is there is kept), state last, so that a folder without state is an
 * attempt that died and is simply finished. Throws `usage` for a name that is none or taken.
 */
export function createCluster(home: Home, name: string, birth: ClusterBirth, command: string, nowMs: number): void {
  const files = clusterFiles(home, name);
  if (RESERVED.has(name))
    throw new BeltError('usage', `'${name}' is a reserved name`, {
      hint: cmd`belt cluster new ${name}1`,
    });
  ensureHome(home);
  mkdirSync(files.folder, { recursive: true, mode: 0o700 });
  const lock: Lock = takeLock(files.lock, command, nowMs);
  try {
    if (existsSync(files.state))
      throw new BeltError('usage', `Cluster '${name}' already exists`, { hint: cmd`belt use ${name}` });
    if (!existsSync(files.sshKey) || !existsSync(files.sshPublicKey)) {
      replaceFileSync(files.sshKey, birth.sshKey.privateKey);
      replaceFileSync(files.sshPublicKey, `${birth.sshKey.publicKey}\n`);
    }
    birth.prepare(files);
    forgetRemoval(home, `cluster/${name}`);
    const state = { ...emptyState(name, birth.id, new Date(nowMs).toISOString()), ...birth.known };
    replaceFileSync(files.state, encodeState(state));
  } catch (error) {
    throw asBeltError(error, 'disk', { hint: `Check that ${home.folder} is writable.` });
  } finally {
    lock.release();
  }
}

/** The public key line that machines of the cluster let in. Throws `state_damaged` where it is missing. */
export function clusterPublicKey({ sshPublicKey }: ClusterFiles): string {
  if (!existsSync(sshPublicKey)) throw noSshKey(sshPublicKey);
  return readFileSync(sshPublicKey, 'utf8').trim();
}

/** A folder that was exported without keys never had it. */
export function noSshKey(file: string): BeltError {
  return new BeltError('state_damaged', `The SSH key ${file} is missing, and the machines accept no other key`, {
    hint: {
      commands: [cmd`belt cluster export --help`],
      text: `Restore it from a copy, or ask for an export with --with-keys. Commands that only use the agents still work. ${LOST_FOLDER}`,
    },
  });
}
