/** What lower layers require of a cluster's store. `operations/run/with-kinds.ts` supplies it. */
import type { ConfigFile } from '../config/config-file.ts';
import type { LeaseOptions } from '../swarm/records/lease.ts';

/** The new content of each key file, by its path. Null removes the file. */
export type KeyChanges = Readonly<Record<string, string | null>>;

/** A cluster file, and the directory that its paths are relative to. */
export interface FileInFolder {
  readonly file: ConfigFile;
  readonly folder: string;
}

export interface StoreLease {
  /** Aborts when the lease can no longer be renewed. */
  readonly lost: AbortSignal;
  /** The directory of the previous holder. Null if there was none. */
  readonly previousFolder: string | null;
  release(): Promise<void>;
}

/** The parameters are the two types of workspace.ts, which imports this file. */
export interface KeyStore<Workspace, WorkspaceView> {
  /** Fills or updates the cluster's folder from the store that the file names, or else from the folder's own. */
  open(ws: Workspace, declared: FileInFolder | null): Promise<void>;
  /** Throws unless the store has accepted the changes. */
  saveKeys(ws: WorkspaceView, changes: KeyChanges): Promise<void>;
  /** Uploads the managers, the generation and the revocations if they have changed. Returns why that failed. */
  uploadLocation(ws: WorkspaceView): Promise<unknown>;
  /** Null for a folder that cannot write a store. Throws `locked` if another member keeps the lease. */
  leaseFromStore(ws: WorkspaceView, options: Omit<LeaseOptions, 'reconnect'>): Promise<StoreLease | null>;
  /** Updates the folder with what the lease's last holder has stored. */
  catchUp(ws: Workspace): Promise<void>;
  /** Changes with the managers and the generation that the folder knows. */
  managersDigest(ws: WorkspaceView): string;
  /** Marks the cluster as removed. Throws `partly`. */
  closeStore(ws: WorkspaceView): Promise<void>;
}

/** A cheap test, so that a cluster without a store loads none of this. */
export const mayNameStore = ({ content }: ConfigFile): boolean => /\bstore['"]?\s*:/.test(content);
