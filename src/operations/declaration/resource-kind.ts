/** What a feature supplies to the table in `resources/kinds.ts`. Every entry is required: null states that it has none. */
import type { Conflict, Declared } from './declared.ts';
import type { Amounts } from '../../planning/groups/prices.ts';
import type { BalancerChange } from '../../planning/load-balancers/plan.ts';
import type { ClusterSetup } from '../backup-store/cluster-setup.ts';
import type { ClusterView, Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { ConfigChange } from '../../config/cluster-file.ts';
import type { Duty } from '../../workspace/duty.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import type { NamedRecord } from '../../swarm/records/cluster-record.ts';
import type { OpenDestination } from '../backup-store/destination.ts';
import type { ReleaseKind } from './release-kind.ts';
import type { SectionKey, Sections } from '../../config/sections.ts';
import type { Settings } from '../../config/settings.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import type { Command } from '../../hint.ts';
import type { CreateAsk } from '../../provision/create-plan.ts';
import type { IrreversibleAct } from '../../planning/steps/grants.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';

export interface ResourceKind {
  /** A plural noun for messages, such as `load balancers`. */
  readonly name: string;
  /** The key of its schema in `config/sections.ts`, and the conflicts of that section with the rest of the file. */
  readonly schema: {
    readonly section: SectionKey;
    readonly conflicts?: (file: Declared, settings: Settings) => Promise<Conflict[]>;
  } | null;
  readonly records: readonly NamedRecord[];
  readonly plan: ((input: KindInput) => Promise<KindPlan>) | null;
  readonly apply: KindApply | null;
  /** The section that changes nothing when it is applied. */
  readonly describe: ((swarm: Swarm) => Promise<Sections>) | null;
  readonly backup: KindBackup | null;
  /** What a restore does after it has written the copied records. */
  readonly restore: KindRestore | null;
  readonly removal: KindRemoval | null;
  /** What ends or stays behind when belt is removed from a running swarm, as sentences. */
  readonly detach: ((ws: Workspace, swarm: Swarm) => Promise<string[]>) | null;
  /** The keys of data that outlives the cluster. `cluster detach` and `cluster rm` save them beside the backups. */
  readonly lastingKeys: ((swarm: Swarm) => Promise<LastingKey[]>) | null;
  /** Loads its part in a deployment. */
  readonly release: (() => Promise<ReleaseKind>) | null;
  /** Runs before containers are removed, with their service or their node. It must not fail. */
  readonly beforeRemoval: ((ws: WorkspaceView, swarm: Swarm, limit: RemovalLimit) => Promise<void>) | null;
  readonly afterNodesChanged: NodesHook | null;
  readonly duties: readonly Duty[];
  /** Its checks, which everything that reports problems runs. */
  readonly problems: readonly ProblemCheck[];
}

/** Runs after a command has added, replaced or removed nodes. */
export interface NodesHook {
  /** Only reads the kind's record. */
  readonly isUsed: (swarm: Swarm) => Promise<boolean>;
  /** Observes the nodes, and repairs what differs. */
  readonly repair: (ws: Workspace, swarm: Swarm) => Promise<unknown>;
}

export interface RemovalLimit {
  /** How long the removal can wait, ms. */
  readonly limitMs?: number;
}

interface GroupOrder {
  readonly group: string;
  readonly ask: CreateAsk;
  readonly options: Readonly<Record<string, unknown>>;
  readonly isArm?: boolean | undefined;
  readonly rejectsSnapshots?: boolean | undefined;
}

export interface KindInput {
  readonly ws: Workspace;
  readonly sections: Sections;
  /** The directory of the cluster file, which its paths are relative to. */
  readonly folder: string;
  readonly groups: Readonly<Record<string, GroupEntry>>;
  /** The groups of the last `apply`. */
  readonly appliedGroups: Readonly<Record<string, GroupEntry>>;
  /** What each group can order now: one request for each driver and size, with one machine per region. */
  readonly orders: readonly GroupOrder[];
  /** The drivers whose cloud does not answer. */
  readonly unavailable: readonly string[];
}

export interface ResourceChange {
  /** A singular noun, such as `load balancer`. */
  readonly kind: string;
  readonly name: string;
  /** A protected cluster refuses `remove`. */
  readonly change: 'create' | 'update' | 'remove';
  /** The line in the printed plan. */
  readonly summary: string;
}

export interface KindPlan {
  readonly changes: readonly ResourceChange[];
  /** Changes that are shown as settings, with their old and new values. */
  readonly configuration?: readonly ConfigChange[];
  /** What the plan's digest covers instead of `changes`, if those depend on the keys or the folder of who plans. */
  readonly terms?: readonly string[];
  /** The changes only finish what an earlier `apply` has begun, so `--expect` accepts them. */
  readonly onlyResumes?: boolean;
  /** The differences that `belt apply` cannot remove. */
  readonly waits?: readonly Wait[];
  /** The hourly price of all resources of the kind. */
  readonly price?: { readonly before: Amounts; readonly after: Amounts };
  /** Additional keys of the plan's JSON. */
  readonly details?: { readonly loadBalancers: readonly (BalancerChange & { readonly pricePerHour: number })[] };
}

export interface ApplyInput extends KindInput {
  /** Whether the plan changes this kind, and whether it changes anything. */
  readonly changes: { readonly own: boolean; readonly any: boolean };
  /** Whether the kind's plan has differences that it could not compare or remove. */
  readonly hasWaits?: boolean;
}

/** The phases of `belt apply`, in order. Each must be idempotent. */
export interface KindApply {
  /** A change of this kind requires the CA key and the SSH key, as the controller's installation does. */
  readonly usesKeys?: true;
  /** Refuses before the confirmation. The cluster may not exist yet. */
  readonly check?: (input: ApplyInput) => Promise<void>;
  /** Runs when the cluster's folder exists, before any machine changes. */
  readonly beforeMachines?: (input: ApplyInput) => Promise<void>;
  /** Runs under the lease, when the swarm exists and before the groups change. */
  readonly beforeGroups?: (input: ApplyInput, swarm: Swarm) => Promise<void>;
  /** Runs under the lease, when the groups match the file. */
  readonly afterGroups?: (input: ApplyInput, swarm: Swarm) => Promise<void>;
  /** Runs without the lease, so it may wait for the controller. */
  readonly finish?: (input: ApplyInput) => Promise<void>;
  /** The differences that are left at the end. */
  readonly remaining?: (input: ApplyInput) => Promise<readonly Wait[]>;
}

/** A backup copies the kind's records, and the controller's secrets. */
export interface KindBackup {
  /** The records that are not copied, because they describe work that ends with the cluster. */
  readonly omits: readonly NamedRecord[];
  readonly capture?: (swarm: Swarm) => Promise<Partial<ClusterSetup>>;
}

export interface SavedCluster {
  readonly setup: ClusterSetup;
  readonly destination: OpenDestination;
  readonly takenAt: number;
  /** The former cluster is verified to be gone, or the operator has passed `--allow-split-brain`. */
  readonly mayTakeOver?: boolean;
}

export interface RestoredCredentials {
  /** Replacements for secrets of the saved controller. */
  readonly secrets: readonly { readonly name: string; readonly value: string | null; readonly label: string }[];
  /** Everything that the kind puts onto the managers, for the prompt. */
  readonly labels: readonly string[];
}

export interface KindRestore {
  /** Whether the backup has anything for `run`. */
  readonly isRequired: (setup: ClusterSetup) => boolean;
  readonly credentials?: (ws: Workspace, saved: SavedCluster) => Promise<RestoredCredentials>;
  /** Runs under the lease, before the controller starts. Returns warnings. */
  readonly run: (ws: Workspace, swarm: Swarm, saved: SavedCluster) => Promise<readonly string[]>;
  /** Why the resources do not serve the healthy services yet. A restore waits until the list is empty. */
  readonly pending?: (ws: Workspace, swarm: Swarm) => Promise<string[]>;
}

/** Something that outlives the machines unless belt removes it. */
export interface CloudResource {
  /** A singular noun, such as `load balancer`. */
  readonly kind: string;
  readonly name: string;
  readonly region: string;
  readonly id: string | null;
  /** Set if the cloud may refuse the removal while the cluster's machines exist. */
  readonly isUsedByMachines?: true;
  readonly remove: () => Promise<void>;
}

/** A resource with users' data. Only `--allow-data-loss` removes it. */
export interface DataResource extends CloudResource {
  /** Its content, size and price. */
  readonly details: string;
  readonly isInUse: boolean;
  readonly removeCommand: Command;
  /** The grant that `remove` requires. */
  readonly act: IrreversibleAct;
}

type FindResources = (ws: WorkspaceView, cluster: ClusterView, driver: string) => Promise<CloudResource[]>;

export interface KindRemoval {
  /** What `cluster rm` removes besides the machines. It must work without the managers. */
  readonly all: (ws: Workspace, cluster: ClusterView, driver: string) => Promise<CloudResource[]>;
  /** What `doctor` reports, because nothing declares it. */
  readonly orphans: FindResources;
  /** What `cluster rm` keeps and lists. `doctor` reports those that are not in use. */
  readonly withData?: (ws: WorkspaceView, cluster: ClusterView, driver: string) => Promise<DataResource[]>;
}

export interface LastingKey {
  readonly fileName: string;
  /** What the key decrypts, such as `the stored logs`. */
  readonly opens: string;
  readonly text: string;
}
