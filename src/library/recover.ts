/** `belt recover`. */
import * as v from 'valibot';

import { previewRecovery, recoverCluster } from '../operations/recovery/recover/recover.ts';
import type { RecoverRequest as OwnRequest } from '../operations/recovery/recover/request.ts';
import type { Step } from '../planning/steps/step.ts';
import type { ServiceHealth } from '../planning/tasks/service-health.ts';
import { parseDuration } from '../workspace/duration.ts';
import type { BackupLocation } from './backup-types.ts';
import { libraryFunction } from './call.ts';
import { BACKUP_LOCATION, optionalRequest, TEXT } from './request.ts';
import type { Workplace } from './workplace.ts';

export interface RecoverRequest extends BackupLocation {
  /** Gives up regions and replaces them, each as `LOST=REGION[,REGION...]`. */
  readonly relocate?: readonly string[];
  /** Adds `me`, addresses or CIDR ranges, separated by commas, to `allow_from` if machines are unreachable. */
  readonly allowFrom?: string;
  /** New servers for a restore if no manager is left, each as `[USER@]HOST[:PORT]`. */
  readonly onto?: readonly string[];
  /** Lets a relocation continue if the backups cannot be opened. */
  readonly withoutBackups?: boolean;
  /** Continues although unreachable managers are running with a quorum, and powers them off. */
  readonly allowSplitBrain?: boolean;
  /** How long the services may take to become healthy. Default: `10m`. */
  readonly timeout?: string;
}

export interface RecoverResult {
  /** What was wrong. Empty if the cluster was healthy. */
  readonly summary: string;
  readonly steps: readonly Step[];
  readonly volumes: readonly {
    readonly volume: string;
    readonly node: string;
    readonly status: 'restored' | 'kept' | 'failed';
  }[];
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
  /** The writes that the live data lacks. `keptOn` is the machine or disk that may still have them. */
  readonly lostWrites: readonly {
    readonly volume: string;
    /** ISO 8601. */
    readonly from: string;
    readonly until: string;
    readonly keptOn: string | null;
    readonly message: string;
  }[];
  /** The machines that were replaced and still exist, such as `node1-lost`. */
  readonly givenUp: readonly { readonly name: string; readonly datacenter: string; readonly isStopped: boolean }[];
}

export interface RecoverPreview extends Pick<RecoverResult, 'summary' | 'steps'> {
  /** What the steps cost and lose, as sentences. */
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  /** The values of `relocate` that the steps require. belt proposes them if a region is unreachable. */
  readonly relocate: readonly string[];
  /** Whether the steps replace data with a backup, which requires `allowDataLoss`. */
  readonly losesData: boolean;
}

const REQUEST = optionalRequest({
  ...BACKUP_LOCATION,
  relocate: v.optional(v.array(TEXT)),
  allowFrom: v.optional(TEXT),
  onto: v.optional(v.array(TEXT)),
  withoutBackups: v.optional(v.boolean()),
  allowSplitBrain: v.optional(v.boolean()),
  timeout: v.optional(TEXT, '10m'),
});

function ownRequest(request: ReturnType<typeof REQUEST.read>): OwnRequest {
  const { relocate, allowFrom, onto, withoutBackups, allowSplitBrain, timeout, from: location, ...store } = request;
  const timeoutMs = parseDuration(timeout, 'timeout');
  return {
    relocate,
    allowFrom,
    onto,
    withoutBackups,
    allowSplitBrain,
    backups: { ...store, location },
    isInteractive: false,
    timeoutMs,
  };
}

/**
 * Recovers the cluster in the way that loses least. Rejects with `protected` unless the listener confirms, if a region
 * must be given up without `relocate`, or if data must be replaced with a backup without `allowDataLoss`. Rejects with
 * `refused` or `partly` if something remains that only an operator can repair, or if healing or backups do not work.
 */
export const recover: (place: Workplace, request?: RecoverRequest) => Promise<RecoverResult> = libraryFunction(
  'recover',
  [REQUEST],
  (ws, request) => recoverCluster(ws, ownRequest(request)),
);

/** The dry run of {@link recover}. */
export const previewRecover: (place: Workplace, request?: RecoverRequest) => Promise<RecoverPreview> = libraryFunction(
  'recover',
  [REQUEST],
  (ws, request) => previewRecovery(ws, ownRequest(request)),
  { dryRun: true },
);
