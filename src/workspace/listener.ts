/** Receives an operation's events and answers its prompts: the terminal, JSON output, a test or a library user. */

import type { Report } from '../machines/progress.ts';
import type { Step } from '../planning/steps/step.ts';

/** The stable event codes and their severity. */
export const EVENTS = {
  unknown_variable: 'warning',
  foreign_cluster: 'warning',
  cluster_from_backup: 'note',
  file_effect: 'note',
  first_host_key: 'note',
  host_keys_not_pinned: 'note',
  host_moved: 'note',
  machine_booting: 'note',
  machines_billed: 'warning',
  price: 'note',
  driver_chosen: 'note',
  key_overruled: 'warning',
  setting_without_effect: 'warning',
  login_unverified: 'warning',
  setting_outdated: 'warning',
  setting_replaced: 'warning',
  settings_unconfirmed: 'warning',
  driver_silent: 'warning',
  /** Work waits for a region that is unavailable. */
  deferred: 'warning',
  deferred_done: 'note',
  relocation: 'note',
  driver_test: 'note',
  machines_unfound: 'warning',
  likely_range: 'warning',
  no_spot: 'warning',
  sold_out: 'warning',
  snapshots_unknown: 'warning',
  prepared_image: 'note',
  prepared_image_problem: 'warning',
  agent_problem: 'warning',
  swarm_unknown: 'warning',
  other_backup_key: 'warning',
  old_backup: 'warning',
  recovery_plan: 'note',
  recovery_unverified: 'warning',
  swarm_unverified: 'warning',
  cluster_unreadable: 'warning',
  context_stale: 'warning',
  journal_incomplete: 'warning',
  context_taken: 'warning',
  one_host_key: 'warning',
  nodes_left: 'warning',
  range_is_file: 'warning',
  account_limit: 'warning',
  network_refusal: 'warning',
  no_public_address: 'warning',
  ports_exposed: 'warning',
  rate_limited: 'note',
  shares_computer: 'note',
  there_already: 'note',
  goes_on: 'note',
  node_silent: 'note',
  docker_election: 'note',
  work_moves: 'warning',
  data_omitted: 'warning',
  work_ends: 'warning',
  not_needed: 'note',
  placement: 'note',
  network_kind: 'note',
  weak_placement: 'warning',
  host_recreated: 'warning',
  inventory_import: 'warning',
  other_cluster: 'warning',
  managers_drained: 'note',
  stays_drained: 'note',
  manager_small: 'warning',
  large_swarm: 'note',
  survivor: 'note',
  own_address: 'note',
  engine_missing: 'note',
  engine_version: 'warning',
  bootstrap_note: 'warning',
  engine_config_skipped: 'warning',
  line_completed: 'note',
  another_swarm: 'warning',
  certificate_unlisted: 'warning',
  revocation_unheard: 'warning',
  left_behind: 'warning',
  no_cluster: 'note',
  other_project: 'note',
  snapshots_stay: 'warning',
  backups_kept: 'note',
  backup_note: 'note',
  manager_chosen: 'note',
  remote_environment: 'warning',
  group_step: 'note',
  plan_changed: 'note',
  containers_end: 'warning',
  group_setup: 'warning',
  join_problem: 'warning',
  group_wait: 'warning',
  group_withdrawn: 'warning',
  data_kept: 'note',
  disk_attached: 'note',
  disk_kept: 'warning',
  new_volume: 'note',
  load_balancer: 'note',
  load_balancer_problem: 'warning',
  another_operator: 'note',
  shell_opens: 'note',
  hook_says: 'note',
  no_cloud_init: 'warning',
  preparation_skipped: 'note',
  preparation_failed: 'warning',
  file_ignored: 'warning',
  value_doubtful: 'warning',
  backup_damaged: 'warning',
  hook_unknown: 'warning',
  hook_failed: 'warning',
  sizes_differ: 'warning',
  group_full: 'warning',
  domain_note: 'note',
  domain_problem: 'warning',
  stack_note: 'note',
  stack_warning: 'warning',
  ignore_file_edited: 'note',
  keys_at_risk: 'warning',
  volume_relayed: 'note',
  volume_backup: 'warning',
  machine_replaced: 'note',
  host_key_conflict: 'warning',
  controller: 'note',
  controller_problem: 'warning',
  wrong_clock: 'warning',
  problem_remains: 'warning',
  store_note: 'note',
  store_problem: 'warning',
  member_left: 'warning',
  keys_not_revoked: 'warning',
  logs_note: 'note',
  logs_omitted: 'warning',
  logs_shortened: 'note',
} as const;
export type EventCode = keyof typeof EVENTS;

export interface WorkspaceEvent {
  readonly code: EventCode;
  readonly level: (typeof EVENTS)[EventCode];
  /** A human-readable message, which may change in any release. */
  readonly message: string;
}

/** The stable codes of an operation's long-running tasks. */
export type TaskCode =
  | 'look'
  | 'create'
  | 'wait_active'
  | 'wait_status'
  | 'roll_back'
  | 'remove'
  | 'mend'
  | 'check'
  | 'renew'
  | 'start'
  | 'stop'
  | 'reboot'
  | 'kill'
  | 'pause'
  | 'unpause'
  | 'resize'
  | 'snapshot'
  | 'form'
  | 'join'
  | 'leave'
  | 'promote'
  | 'demote'
  | 'rebuild'
  | 'backup'
  | 'restore'
  | 'bootstrap'
  | 'copy'
  | 'tell'
  | 'drain'
  | 'change';

/** A long-running task. `total` is the number of machines, or null if unknown. */
export interface LongTask {
  readonly code: TaskCode;
  /** A short human-readable title, which may change in any release. */
  readonly title: string;
  readonly total: number | null;
}

export interface Question {
  readonly code:
    | 'apply'
    | 'backup'
    | 'controller'
    | 'create'
    | 'data_loss'
    | 'file_effects'
    | 'destroy'
    | 'leave'
    | 'lockout'
    | 'new_managers'
    | 'revoke_own'
    | 'rebuild'
    | 'recover'
    | 'repair'
    | 'restore'
    | 'split_brain'
    | 'takeover';
  readonly message: string;
  /** The answer if there is no terminal. */
  readonly default: boolean;
  /** The command that approves this prompt in advance. If set, `--yes` does not approve the prompt. */
  readonly instead?: string;
}

/** A question that `--yes` does not answer. belt stores an answer that applies to later operations. */
export interface Preference {
  readonly code:
    | 'override_file'
    | 'data_directory'
    | 'server_variables'
    | 'current_variables'
    | 'stored_variables'
    | 'large_order';
  readonly message: string;
  /** The recommended answer. */
  readonly default: boolean;
}

export interface Listener {
  tell(event: WorkspaceEvent): void;
  /** Returns whether to continue. May throw `protected` with its own reason. */
  ask(question: Question): Promise<boolean>;
  /** True if every confirmation is given in advance, as with `--yes`. No time then passes at a prompt. */
  readonly confirmsInAdvance?: boolean | undefined;
  /** Returns null if nobody can answer. belt then continues where that is safe, and otherwise fails. */
  choose?(preference: Preference): Promise<boolean | null>;
  /** Runs `action`, which reports its progress. Resolves and rejects as `action` does. */
  during<T>(task: LongTask, action: (report: Report) => Promise<T>): Promise<T>;
  /** Called when each step of a plan starts. The steps are the same as in a dry run. */
  step?(step: Step): void;
  /** Called when a step of a plan with several steps has finished. */
  stepDone?(step: Step): void;
}

/** Ignores all events, and answers every prompt with its default. */
export const SILENT: Listener = {
  tell: () => undefined,
  ask: ({ default: answer }) => Promise.resolve(answer),
  during: (_task, action) => action(() => undefined),
};

/** Fills in the missing methods. The given ones stay bound to their object, which may be a class instance. */
export function completeListener(given: Partial<Listener> = {}): Listener {
  return {
    tell: given.tell?.bind(given) ?? SILENT.tell,
    ask: given.ask?.bind(given) ?? SILENT.ask,
    during: given.during?.bind(given) ?? SILENT.during,
    choose: async (preference) => (await given.choose?.(preference)) ?? null,
    step: (step) => given.step?.(step),
    stepDone: (step) => given.stepDone?.(step),
  };
}
