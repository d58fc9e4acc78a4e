/** The library types that 73b2d3bc added. Only compiled, never run. Results may gain fields and values. */
import type * as belt from '../../../src/library.ts';
import type { ClusterPlan, Names, Preview, Step, Workplace } from '../../../src/library.ts';

interface AdoptRequest {
  readonly manager: string;
  readonly logins?: Readonly<Record<string, string>>;
  readonly replaceAgents?: boolean;
}

interface AdoptionPreview {
  readonly nodes: readonly {
    readonly name: string;
    readonly address: string | null;
    readonly role: string;
    readonly availability: string;
    readonly engineVersion: string | null;
  }[];
  readonly skipped: readonly { readonly name: string; readonly reason: string }[];
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
}

interface AdoptResult extends AdoptionPreview {
  readonly cluster: string;
  readonly file: string | null;
}

interface DetachResult {
  readonly detached: readonly string[];
  readonly skipped: readonly string[];
}

interface AddServersRequest {
  readonly hosts: Names;
  readonly manager?: boolean;
  readonly group?: string;
}

interface AddServersResult extends ClusterPlan {
  readonly group: string;
  readonly added: readonly string[];
}

interface InvitationRequest {
  readonly uses?: number;
  readonly expires?: string;
  readonly from?: readonly string[];
  readonly prefix?: string;
  readonly autoApprove?: boolean;
}

interface Invitation {
  readonly id: string;
  readonly status: string;
  readonly uses: number;
  readonly from: readonly string[];
  readonly requiresApproval: boolean;
  readonly expires: string;
  readonly machines: readonly {
    readonly name: string;
    readonly address: string;
    readonly status: string;
    readonly error: string | null;
    readonly fingerprint: string;
  }[];
}

interface IssuedInvitation extends Pick<Invitation, 'id' | 'expires' | 'requiresApproval'> {
  readonly command: string;
  readonly cloudInit: string;
}

interface IssueTokenRequest {
  readonly name: string;
  readonly stacks: readonly string[];
  readonly allow?: readonly string[];
  readonly expires?: string;
}

interface DeployToken {
  readonly name: string;
  readonly serial: string;
  readonly expires: string;
  readonly stacks: readonly string[] | null;
  readonly allow: readonly string[] | null;
}

interface MoveVolumeRequest {
  readonly volume: string;
  readonly to: string;
  readonly from?: string;
  readonly timeout?: string;
}

interface MoveVolumeResult {
  readonly volumes: readonly string[];
  readonly from: string;
  readonly to: string;
  readonly services: readonly string[];
  readonly changed: boolean;
}

interface ExtractRequest {
  readonly volume: string;
  readonly to: string;
  readonly path?: string;
  readonly node?: string;
}

interface BackupDetails {
  readonly name?: string | null;
  readonly format?: string;
  readonly releases?: readonly { readonly stack: string; readonly release: number | null }[];
  readonly data: readonly { readonly savedAt?: string }[];
}

interface DeployResult {
  readonly domains?: readonly {
    readonly url: string;
    readonly service: string;
    readonly status: string;
    readonly problem: string | null;
  }[];
}

interface Resources {
  readonly resources?: readonly {
    readonly kind: string;
    readonly name: string;
    readonly change: string;
    readonly summary: string;
  }[];
}

interface Problems {
  readonly problems?: readonly {
    readonly id: string;
    readonly severity: string;
    readonly subject: { readonly kind: string; readonly name: string } | null;
    readonly message: string;
    readonly commands: readonly string[];
  }[];
}

type Assignable<From extends To, To> = From;
type Call<Request, Result> = (place: Workplace, request: Request) => Promise<Result>;

export type Checks = [
  Assignable<Required<AdoptRequest>, Pick<belt.AdoptRequest, keyof AdoptRequest>>,
  Assignable<Required<AddServersRequest>, Pick<belt.AddServersRequest, keyof AddServersRequest>>,
  Assignable<Required<InvitationRequest>, Pick<belt.InvitationRequest, keyof InvitationRequest>>,
  Assignable<Required<IssueTokenRequest>, Pick<belt.IssueTokenRequest, keyof IssueTokenRequest>>,
  Assignable<Required<MoveVolumeRequest>, Pick<belt.MoveVolumeRequest, keyof MoveVolumeRequest>>,
  Assignable<{ name: string; newKey: boolean }, Pick<belt.CreateBackupRequest, 'name' | 'newKey'>>,
  Assignable<{ newKey: boolean }, Pick<belt.ScheduleBackupsRequest, 'newKey'>>,
  Assignable<{ allowSplitBrain: boolean }, Pick<belt.RestoreBackupRequest, 'allowSplitBrain'>>,
  Assignable<{ as: string }, Pick<belt.RestoreVolumeRequest, 'as'>>,
  Assignable<
    { keepSecrets: boolean; backup: boolean; rerunMigrations: boolean },
    Pick<belt.DeployRequest, 'keepSecrets' | 'backup' | 'rerunMigrations'>
  >,
  Assignable<Pick<belt.BackupDetails, keyof BackupDetails>, BackupDetails>,
  Assignable<Pick<belt.DeployResult, keyof DeployResult>, DeployResult>,
  Assignable<Pick<ClusterPlan, keyof Resources>, Resources>,
  Assignable<Pick<Awaited<ReturnType<typeof belt.swarmStatus>>, keyof Problems>, Problems>,
  Assignable<typeof belt.adoptSwarm, Call<AdoptRequest, AdoptResult>>,
  Assignable<typeof belt.previewAdoption, Call<AdoptRequest, AdoptionPreview>>,
  Assignable<typeof belt.detachCluster, (place: Workplace, request?: { force?: boolean }) => Promise<DetachResult>>,
  Assignable<typeof belt.addServers, Call<AddServersRequest, AddServersResult>>,
  Assignable<typeof belt.previewAddServers, Call<AddServersRequest, AddServersResult>>,
  Assignable<
    typeof belt.createInvitation,
    (place: Workplace, request?: InvitationRequest) => Promise<IssuedInvitation>
  >,
  Assignable<typeof belt.listInvitations, (place: Workplace) => Promise<readonly Invitation[]>>,
  Assignable<typeof belt.approveMachines, Call<{ names: string | string[] }, { readonly approved: readonly string[] }>>,
  Assignable<typeof belt.revokeInvitation, Call<{ id: string }, { readonly revoked: string }>>,
  Assignable<typeof belt.issueToken, Call<IssueTokenRequest, DeployToken & { readonly token: string }>>,
  Assignable<typeof belt.listTokens, (place: Workplace) => Promise<readonly DeployToken[]>>,
  Assignable<typeof belt.revokeToken, Call<{ name: string }, { readonly revoked: readonly string[] }>>,
  Assignable<typeof belt.moveVolume, Call<MoveVolumeRequest, MoveVolumeResult>>,
  Assignable<typeof belt.previewVolumeMove, Call<MoveVolumeRequest, Preview>>,
  Assignable<
    typeof belt.abandonRestore,
    (place: Workplace, request?: { volume?: string }) => Promise<{ readonly abandoned: boolean }>
  >,
  Assignable<
    typeof belt.extractBackup,
    Call<ExtractRequest, { readonly savedAt: string; readonly skipped: readonly string[] }>
  >,
];
