/** The library types that d74d8bfe added. Only compiled, never run. Results may gain fields and values. */
import type * as belt from '../../../src/library.ts';
import type { BeltError, Names, ServiceHealth, Step, Workplace } from '../../../src/library.ts';

interface BackupStore {
  readonly identity?: string;
  readonly endpoint?: string;
  readonly region?: string;
  readonly key?: { readonly id: string; readonly secret: string };
}

interface BackupLocation extends BackupStore {
  readonly from?: string;
}

interface BackupSelector extends BackupLocation {
  readonly id?: string;
  readonly force?: boolean;
}

interface CreateBackupRequest extends BackupStore {
  readonly to?: string;
  readonly recipients?: readonly string[];
  readonly full?: boolean;
  readonly cold?: boolean;
}

type Retention = Readonly<Partial<Record<'last' | 'daily' | 'weekly' | 'monthly', number>>>;

interface ScheduleBackupsRequest extends Omit<CreateBackupRequest, 'full' | 'cold'> {
  readonly to: string;
  readonly every: string;
  readonly keep?: Retention;
  readonly instanceRole?: boolean;
  readonly timeout?: string;
}

interface BackupDetails {
  readonly id: string;
  readonly cluster: string;
  readonly takenAt: string;
  readonly status: string;
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  readonly nodes: number;
  readonly services: number | null;
  readonly images: readonly string[];
  readonly data: readonly { readonly name: string; readonly node: string; readonly bytes: number }[];
  readonly addedBytes: number;
}

interface PruneReport {
  readonly removed: readonly string[];
  readonly kept: readonly string[];
  readonly warnings: readonly string[];
}

interface DrillReport {
  readonly backup: BackupDetails;
  readonly data: readonly { readonly name: string; readonly node: string }[];
  readonly services: readonly string[] | null;
  readonly problems: readonly string[];
}

interface RestoreBackupRequest extends BackupSelector {
  readonly create?: boolean | string;
  readonly workers?: string;
  readonly managers?: Names;
  readonly withoutServices?: boolean;
  readonly timeout?: string;
}

interface RestoreBackupResult {
  readonly backup: BackupDetails;
  readonly volumes: readonly {
    readonly volume: string;
    readonly node: string;
    readonly status: string;
    readonly stopped: readonly string[];
  }[];
  readonly services: ServiceHealth | null;
  readonly balancers: readonly { readonly name: string; readonly address: string | null }[];
  readonly controller: readonly string[];
  readonly warnings: readonly string[];
  readonly failure: BeltError | null;
}

interface RestoreVolumeRequest extends BackupSelector {
  readonly volume: string;
  readonly node?: string;
  readonly overwrite?: boolean;
  readonly timeout?: string;
}

interface VolumeRestoreResult {
  readonly node: string;
  readonly takenAt: string;
  readonly replaced: string | null;
}

interface ReleaseRequest {
  readonly timeout?: string;
  readonly healthyFor?: string;
  readonly rollback?: boolean;
}

interface DeployRequest extends ReleaseRequest {
  readonly stack?: string;
  readonly files?: readonly string[];
  readonly envFiles?: readonly string[];
  readonly profiles?: readonly string[];
  readonly build?: boolean;
  readonly pull?: boolean;
  readonly acceptChanges?: boolean;
}

interface RollbackRequest extends ReleaseRequest {
  readonly stack: string;
  readonly release?: number;
}

interface DeployResult {
  readonly stack: string;
  readonly release: number | null;
  readonly changes: readonly {
    readonly service: string;
    readonly change: string;
    readonly details: readonly string[];
  }[];
  readonly pins: readonly { readonly volume: string; readonly node: string }[];
  readonly steps: readonly Step[];
  readonly ports: readonly {
    readonly service: string;
    readonly port: number;
    readonly protocol: string;
    readonly mode: string;
  }[];
}

type Assignable<From extends To, To> = From;
export type Checks = [
  Assignable<Required<BackupLocation>, Pick<belt.BackupLocation, keyof BackupLocation>>,
  Assignable<Required<BackupSelector>, Pick<belt.BackupSelector, keyof BackupSelector>>,
  Assignable<Required<CreateBackupRequest>, Pick<belt.CreateBackupRequest, keyof CreateBackupRequest>>,
  Assignable<Required<ScheduleBackupsRequest>, Pick<belt.ScheduleBackupsRequest, keyof ScheduleBackupsRequest>>,
  Assignable<Required<RestoreBackupRequest>, Pick<belt.RestoreBackupRequest, keyof RestoreBackupRequest>>,
  Assignable<Required<RestoreVolumeRequest>, Pick<belt.RestoreVolumeRequest, keyof RestoreVolumeRequest>>,
  Assignable<Required<DeployRequest>, Pick<belt.DeployRequest, keyof DeployRequest>>,
  Assignable<Required<RollbackRequest>, Pick<belt.RollbackRequest, keyof RollbackRequest>>,
  Assignable<
    typeof belt.createBackup,
    (place: Workplace, request?: CreateBackupRequest) => Promise<BackupDetails & { readonly failure: BeltError | null }>
  >,
  Assignable<
    typeof belt.listBackups,
    (place: Workplace, request?: BackupLocation) => Promise<readonly BackupDetails[]>
  >,
  Assignable<typeof belt.showBackup, (place: Workplace, request?: BackupSelector) => Promise<BackupDetails>>,
  Assignable<
    typeof belt.checkBackup,
    (
      place: Workplace,
      request?: BackupSelector & { readData?: boolean },
    ) => Promise<BackupDetails & { readonly failure: BeltError | null }>
  >,
  Assignable<
    typeof belt.pruneBackups,
    (place: Workplace, request?: BackupLocation & { keep?: Retention }) => Promise<PruneReport>
  >,
  Assignable<
    typeof belt.removeBackups,
    (place: Workplace, request: BackupLocation & { ids: Names }) => Promise<PruneReport>
  >,
  Assignable<
    typeof belt.scheduleBackups,
    (place: Workplace, request: ScheduleBackupsRequest | null) => Promise<{ first: string | null }>
  >,
  Assignable<
    typeof belt.drillBackup,
    (place: Workplace, request?: BackupSelector & { services?: boolean; timeout?: string }) => Promise<DrillReport>
  >,
  Assignable<
    typeof belt.previewBackupRestore,
    (place: Workplace, request: RestoreBackupRequest) => Promise<belt.Preview>
  >,
  Assignable<
    typeof belt.restoreBackup,
    (place: Workplace, request: RestoreBackupRequest) => Promise<RestoreBackupResult>
  >,
  Assignable<
    typeof belt.restoreVolume,
    (place: Workplace, request: RestoreVolumeRequest) => Promise<VolumeRestoreResult>
  >,
  Assignable<typeof belt.deployStack, (place: Workplace, request?: DeployRequest) => Promise<DeployResult>>,
  Assignable<typeof belt.previewDeploy, (place: Workplace, request?: DeployRequest) => Promise<DeployResult>>,
  Assignable<typeof belt.rollbackStack, (place: Workplace, request: RollbackRequest) => Promise<DeployResult>>,
  Assignable<typeof belt.previewRollback, (place: Workplace, request: RollbackRequest) => Promise<DeployResult>>,
];
