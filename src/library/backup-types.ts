/** The requests and results of the `belt backup` functions. */
import type { BeltError } from '../errors.ts';
import type { ServiceHealth } from '../planning/tasks/service-health.ts';
import type { Names } from './workplace.ts';

export interface BackupStore {
  /** The file with the age secret key. Default: the cluster's own key. */
  readonly identity?: string;
  /** The URL, region and access key of an S3-compatible store. Default: from the environment. */
  readonly endpoint?: string;
  readonly region?: string;
  readonly key?: { readonly id: string; readonly secret: string };
}

export interface BackupLocation extends BackupStore {
  /** A directory, an `s3://` URL or a backup file. Default: that of the schedule, or else the last one used. */
  readonly from?: string;
}

export interface BackupSelector extends BackupLocation {
  /** Default: `latest`. */
  readonly id?: string;
  /** Accept a backup that is damaged, or whose signer is no longer trusted. */
  readonly force?: boolean;
}

export interface CreateBackupRequest extends BackupStore {
  readonly to?: string;
  /** Keeps the backup until it is removed. */
  readonly name?: string;
  /** Additional age public keys that can decrypt the destination's backups. */
  readonly recipients?: readonly string[];
  /** Upload everything again, instead of building on earlier backups. */
  readonly full?: boolean;
  /** Stop the source engine instead of freezing it. Requires confirmation. */
  readonly cold?: boolean;
  /** Replace the cluster's backup key with a new one, or with `identity`. */
  readonly newKey?: boolean;
}

/** The defaults are 6, 7, 4 and 0. */
export type Retention = Readonly<Partial<Record<'last' | 'daily' | 'weekly' | 'monthly', number>>>;

export interface ScheduleBackupsRequest extends Omit<CreateBackupRequest, 'full' | 'cold' | 'name'> {
  readonly to: string;
  /** An interval such as `1h`. */
  readonly every: string;
  readonly keep?: Retention;
  /** The managers use their EC2 instance role instead of the access key. */
  readonly instanceRole?: boolean;
  /** How long to wait for the first backup. Default: `10m`. */
  readonly timeout?: string;
  /** Replace the cluster's backup key with a new one, or with `identity`. */
  readonly newKey?: boolean;
}

export interface BackupDetails {
  readonly id: string;
  readonly name?: string | null;
  /** The command that wrote it. */
  readonly format?: 'backup' | 'swarm backup' | 'volume backup';
  readonly releases?: readonly { readonly stack: string; readonly release: number | null }[];
  readonly cluster: string;
  /** In ISO 8601 format. */
  readonly takenAt: string;
  readonly status: 'complete' | 'partial' | 'damaged';
  /** What is missing or damaged. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  readonly nodes: number;
  readonly services: number | null;
  readonly images: readonly string[];
  readonly data: readonly {
    readonly name: string;
    readonly node: string;
    readonly bytes: number;
    readonly savedAt?: string;
  }[];
  readonly addedBytes: number;
}

export interface PruneReport {
  readonly removed: readonly string[];
  readonly kept: readonly string[];
  /** Why some space was not freed. */
  readonly warnings: readonly string[];
}

export interface DrillReport {
  readonly backup: BackupDetails;
  /** The data that was restored and matched its checksums. */
  readonly data: readonly { readonly name: string; readonly node: string }[];
  /** The services that started. Null unless they were asked for. */
  readonly services: readonly string[] | null;
  readonly problems: readonly string[];
}

export interface RestoreBackupRequest extends BackupSelector {
  /** Recreate the lost machines. A size such as `4gb` applies to the managers. */
  readonly create?: boolean | string;
  /** The size of the lost workers, or `none` to skip them. */
  readonly workers?: string;
  /** Existing machines that become the managers. Default: the former ones. */
  readonly managers?: Names;
  /** With `create`: declares regions lost and replaces them, each as `LOST=REGION[,REGION...]`. */
  readonly relocate?: readonly string[];
  /** Adds `me`, an address or a CIDR range to `allow_from` before any machine is created. */
  readonly allowFrom?: string;
  /** Restore everything but Docker's Swarm state, on any machines. */
  readonly withoutServices?: boolean;
  /** Continue even if a node reports that the swarm is still running. */
  readonly allowSplitBrain?: boolean;
  /** How long the application may take to become healthy. Default: `10m`. */
  readonly timeout?: string;
}

export interface RestoreBackupResult {
  readonly backup: BackupDetails;
  readonly volumes: readonly {
    readonly volume: string;
    readonly node: string;
    readonly status: 'restored' | 'kept' | 'failed';
    /** The services that stay stopped without this data. */
    readonly stopped: readonly string[];
  }[];
  readonly services: ServiceHealth | null;
  readonly balancers: readonly { readonly name: string; readonly address: string | null }[];
  /** The managers that run the controller. */
  readonly controller: readonly string[];
  readonly warnings: readonly string[];
  readonly failure: BeltError | null;
}

export interface RestoreVolumeRequest extends BackupSelector {
  /** A volume's name, or the host path of a bind mount. */
  readonly volume: string;
  /** Restore under this name, and leave the original alone. */
  readonly as?: string;
  readonly node?: string;
  /** Replace existing data after confirmation, and keep it under another name. */
  readonly overwrite?: boolean;
  readonly timeout?: string;
}

export interface VolumeRestoreResult {
  readonly node: string;
  readonly takenAt: string;
  /** The volume or path that has the replaced data. */
  readonly replaced: string | null;
}
