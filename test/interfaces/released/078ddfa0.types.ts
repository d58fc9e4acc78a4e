/** The library types that 078ddfa0 added. Only compiled, never run. Results may gain fields and values. */
import type * as belt from '../../../src/library.ts';
import type { BeltError, Names, Outcome, ServiceHealth, Step, Workplace } from '../../../src/library.ts';

interface ManagerStatus {
  readonly name: string;
  readonly datacenter: string;
  readonly status: string;
  readonly voter: boolean;
  readonly lag: number | null;
}
interface SwarmStatus {
  readonly leader: string | null;
  readonly term: number;
  readonly managers: readonly ManagerStatus[];
  readonly workers: { readonly ready: number; readonly total: number };
  readonly quorum: number;
  readonly reachable: number;
  readonly tolerates: { readonly nodes: number; readonly datacenters: readonly string[] };
  readonly backup: {
    readonly everyMs: number;
    readonly last: { readonly at: string } | null;
    readonly problem: string | null;
  } | null;
  readonly services: ServiceHealth | null;
  readonly warnings: readonly string[];
}
interface SwarmNode {
  readonly name: string;
  readonly id: string;
  readonly dockerId: string | null;
  readonly role: string;
  readonly status: string;
  readonly availability: string;
  readonly managerStatus: ManagerStatus['status'] | null;
  readonly datacenter: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly engine: string;
  readonly engineVersion: string | null;
  readonly agentVersion: string;
  readonly agentCommit: string | null;
  readonly agentStatus: string;
}
interface NodeList {
  readonly nodes: readonly SwarmNode[];
  readonly stale: { readonly error: BeltError; readonly asOf: string | null } | null;
}
interface PlanRequest {
  readonly file?: string;
  readonly force?: boolean;
}
interface ApplyRequest extends PlanRequest {
  readonly timeout?: string;
  readonly drainTimeout?: string;
  readonly onPlan?: (plan: ClusterPlan) => void;
}
interface ClusterPlan {
  readonly cluster: string;
  readonly steps: readonly Step[];
  readonly waits: readonly {
    readonly group: string | null;
    readonly why: string;
    readonly forMs: number | null;
    readonly next: string | null;
  }[];
  readonly configuration: readonly {
    readonly key: string;
    readonly was: unknown;
    readonly becomes: unknown;
    readonly next: string | null;
  }[];
  readonly loadBalancers: readonly {
    readonly name: string;
    readonly region: string;
    readonly change: string;
    readonly why: string;
    readonly opens: readonly number[];
    readonly pricePerHour: number;
  }[];
  readonly others: readonly string[];
  readonly machines: { readonly before: number; readonly after: number };
  readonly price: { readonly before: number; readonly after: number } | null;
}
interface ApplyResult extends ClusterPlan {
  readonly services: ServiceHealth | null;
}
interface DrainRequest {
  readonly names: Names;
  readonly timeout?: string;
  readonly surge?: boolean;
}
interface NodeChange {
  readonly name: string;
  readonly changed: boolean;
}
interface UpgradeRequest extends DrainRequest {
  readonly agent?: boolean;
  readonly engine?: string;
  readonly os?: boolean;
  readonly reboot?: boolean;
  readonly size?: string;
  readonly image?: string;
  readonly parallel?: number | string;
  readonly healthyFor?: string;
  readonly force?: boolean;
}
interface UpgradeResult {
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
  readonly services: ServiceHealth | null;
}
interface BackupRequest {
  readonly file?: string;
  readonly recipients?: readonly string[];
  readonly cold?: boolean;
}
interface BackupSource {
  readonly file: string;
  readonly identity?: string;
  readonly force?: boolean;
}
interface BackupInfo {
  readonly file: string;
  readonly cluster: string;
  readonly takenAt: string;
  readonly nodes: number;
  readonly docker: {
    readonly machine: string;
    readonly locked: boolean;
    readonly holds: Readonly<Record<'services' | 'networks' | 'configs' | 'secrets', number>> | null;
  } | null;
  readonly warnings: readonly string[];
}
interface BackupResult extends BackupInfo {
  readonly quorum: boolean;
  readonly failure: BeltError | null;
}
interface RestoreRequest extends BackupSource {
  readonly managers?: Names;
  readonly create?: boolean | string;
  readonly workers?: string;
  readonly withoutServices?: boolean;
}
interface RestoreResult {
  readonly file: string;
  readonly manager: string;
  readonly already: boolean;
  readonly dockerRestored: boolean;
  readonly rejoined: readonly Outcome<string>[];
  readonly joined: readonly Outcome<string>[];
  readonly volumes: readonly {
    readonly volume: string;
    readonly node: string;
    readonly status: string;
  }[];
  readonly unreachable: readonly string[];
  readonly warnings: readonly string[];
  readonly services: ServiceHealth | null;
  readonly failure: BeltError | null;
}
interface RebuildRequest {
  readonly from?: string;
  readonly managers?: Names;
  readonly create?: boolean | string;
  readonly force?: boolean;
}
interface RebuildResult {
  readonly survivor: string;
  readonly reformed: boolean;
  readonly rejoined: readonly Outcome<string>[];
  readonly replaced: readonly Outcome<string>[];
  readonly removed: readonly string[];
  readonly missing: readonly string[];
  readonly unreachable: readonly string[];
  readonly warnings: readonly string[];
  readonly services: ServiceHealth | null;
  readonly failure: BeltError | null;
}
interface Preview {
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
  readonly refused: boolean;
}

type Assignable<From extends To, To> = From;
export type Checks = [
  Assignable<Required<PlanRequest>, Pick<belt.PlanRequest, keyof PlanRequest>>,
  Assignable<Required<ApplyRequest>, Pick<belt.ApplyRequest, keyof ApplyRequest>>,
  Assignable<Required<DrainRequest>, Pick<belt.DrainRequest, keyof DrainRequest>>,
  Assignable<Required<UpgradeRequest>, Pick<belt.UpgradeRequest, keyof UpgradeRequest>>,
  Assignable<Required<BackupRequest>, Pick<belt.BackupRequest, keyof BackupRequest>>,
  Assignable<Required<BackupSource>, Pick<belt.BackupSource, keyof BackupSource>>,
  Assignable<Required<RestoreRequest>, Pick<belt.RestoreRequest, keyof RestoreRequest>>,
  Assignable<Required<RebuildRequest>, Pick<belt.RebuildRequest, keyof RebuildRequest>>,
  Assignable<typeof belt.swarmStatus, (place: Workplace) => Promise<SwarmStatus>>,
  Assignable<typeof belt.listNodes, (place: Workplace) => Promise<NodeList>>,
  Assignable<typeof belt.planCluster, (place: Workplace, request?: PlanRequest) => Promise<ClusterPlan>>,
  Assignable<typeof belt.applyCluster, (place: Workplace, request?: ApplyRequest) => Promise<ApplyResult>>,
  Assignable<typeof belt.drainNodes, (place: Workplace, request: DrainRequest) => Promise<NodeChange[]>>,
  Assignable<typeof belt.previewDrain, (place: Workplace, request: DrainRequest) => Promise<Preview>>,
  Assignable<
    typeof belt.activateNodes,
    (place: Workplace, request: { readonly names: Names }) => Promise<NodeChange[]>
  >,
  Assignable<typeof belt.upgradeNodes, (place: Workplace, request: UpgradeRequest) => Promise<UpgradeResult>>,
  Assignable<typeof belt.previewUpgrade, (place: Workplace, request: UpgradeRequest) => Promise<Preview>>,
  Assignable<typeof belt.backupSwarm, (place: Workplace, request?: BackupRequest) => Promise<BackupResult>>,
  Assignable<typeof belt.verifyBackup, (place: Workplace, request: BackupSource) => Promise<BackupInfo>>,
  Assignable<typeof belt.restoreSwarm, (place: Workplace, request: RestoreRequest) => Promise<RestoreResult>>,
  Assignable<typeof belt.previewRestore, (place: Workplace, request: RestoreRequest) => Promise<Preview>>,
  Assignable<typeof belt.rebuildSwarm, (place: Workplace, request?: RebuildRequest) => Promise<RebuildResult>>,
  Assignable<typeof belt.previewRebuild, (place: Workplace, request?: RebuildRequest) => Promise<Preview>>,
];
