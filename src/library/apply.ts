/** `belt plan` and `belt apply`. */
import * as v from 'valibot';

import { planGroups } from '../operations/apply/plan-groups.ts';
import { checkServices } from '../operations/tasks/check-services.ts';
import type { Step } from '../planning/steps/step.ts';
import type { ServiceHealth } from '../planning/tasks/service-health.ts';
import { parseDuration } from '../workspace/duration.ts';
import { libraryFunction } from './call.ts';
import { FLAG, optionalRequest, TEXT } from './request.ts';
import type { Workplace } from './workplace.ts';

export interface PlanRequest {
  /** The cluster file. Default: `belt.cluster.yml` in the folder or above it. */
  readonly file?: string;
  /** Override the data guard, even if the only copy of a volume is lost. */
  readonly force?: boolean;
  /** Use the file even if it, or a setting in it, is an earlier version. */
  readonly revert?: boolean;
}

export interface ApplyRequest extends PlanRequest {
  /** Continue even if the firewall then blocks this computer. */
  readonly allowLockout?: boolean;
  /** The `digest` of a reviewed plan. The call rejects with `refused` before any act that this plan did not have. */
  readonly expect?: string;
  /** The limit for the whole call. Default: `1h`. */
  readonly timeout?: string;
  /** The limit for each drain. Default: `10m`. */
  readonly drainTimeout?: string;
  /** Receives the plan before the listener is asked to confirm it. Throw to cancel the call. */
  readonly onPlan?: (plan: ClusterPlan) => void;
}

export interface ClusterPlan {
  readonly cluster: string;
  /** Identifies the file and its changes, for `expect`. A reader's plan has the same one as an operator's. */
  readonly digest: string;
  readonly steps: readonly Step[];
  /** Differences that no step resolves, such as a paused group. `forMs` is null if an operator has to act. */
  readonly waits: readonly {
    readonly group: string | null;
    readonly why: string;
    readonly forMs: number | null;
    readonly next: string | null;
  }[];
  /** Configuration keys that change. `next` is the command that updates existing machines. */
  readonly configuration: readonly {
    readonly key: string;
    readonly was: unknown;
    readonly becomes: unknown;
    readonly next: string | null;
  }[];
  /** Warnings about settings that no driver uses, or that leave existing machines as they are. */
  readonly notices?: readonly string[];
  /** Everything besides machines and settings that changes. `summary` is the line that `belt plan` prints. */
  readonly resources?: readonly {
    readonly kind: string;
    readonly name: string;
    readonly change: 'create' | 'update' | 'remove';
    readonly summary: string;
  }[];
  /** Load balancers that change. `opens` lists the ports that the members' firewall opens to the balancer. */
  readonly loadBalancers: readonly {
    readonly name: string;
    readonly region: string;
    readonly change: 'create' | 'update' | 'members' | 'remove';
    readonly why: string;
    readonly opens: readonly number[];
    readonly pricePerHour: number;
  }[];
  /** Machines that belong to no group and are left alone. */
  readonly others: readonly string[];
  readonly machines: { readonly before: number; readonly after: number };
  /** The hourly price of all groups and load balancers; null if it is unknown or in several currencies. */
  readonly price: { readonly before: number; readonly after: number } | null;
  /** The known hourly prices by currency. `highest` has every group at its maximum, within `limits`. */
  readonly prices?: readonly {
    readonly currency: string;
    readonly before: number;
    readonly after: number;
    readonly highest: number;
  }[];
  /** The groups that `prices` leaves out, because their cloud reports no price. */
  readonly unpriced?: readonly { readonly group: string; readonly driver: string }[];
  /** Whether the quorum survives the loss of each provider. Empty unless the groups use several. */
  readonly providers?: readonly { readonly driver: string; readonly managers: number; readonly keepsQuorum: boolean }[];
}

export interface ApplyResult extends ClusterPlan {
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
}

const PLAN = { file: v.optional(TEXT), force: FLAG, revert: FLAG };
const APPLY = {
  ...PLAN,
  allowLockout: FLAG,
  expect: v.optional(TEXT),
  timeout: v.optional(TEXT, '1h'),
  drainTimeout: v.optional(TEXT, '10m'),
  onPlan: v.optional(v.function()),
};

/** Compares the cluster with its file and changes nothing. Rejects with `config` if the file is invalid. */
export const planCluster: (place: Workplace, request?: PlanRequest) => Promise<ClusterPlan> = libraryFunction(
  'plan',
  [optionalRequest(PLAN)],
  (ws, request) => {
    const { file, force, revert } = request;
    return planGroups(ws.with({ revert }), file, force);
  },
);

/**
 * Changes the cluster until it matches its file. Rejects with `protected` unless the listener confirms the changes, and
 * with `timeout` or `refused` if a difference remains.
 */
export const applyCluster: (place: Workplace, request?: ApplyRequest) => Promise<ApplyResult> = libraryFunction(
  'apply',
  [optionalRequest(APPLY)],
  async (ws, request) => {
    const { file, force, revert, allowLockout, expect, timeout, drainTimeout, onPlan } = request;
    const timeoutMs = parseDuration(timeout, 'timeout');
    const drainMs = parseDuration(drainTimeout, 'drain-timeout');
    const { applyGroups } = await import('../operations/apply/apply-groups.ts');
    const plan = await applyGroups(
      ws.with({ revert, allowLockout }),
      { file, force, expect, timeoutMs, drainMs },
      (planned) => void onPlan?.(planned),
    );
    return { ...plan, services: await checkServices(ws) };
  },
);
