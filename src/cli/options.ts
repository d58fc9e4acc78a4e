/** Constructors for options, and the options that several commands share. */
import { parseDuration } from '../workspace/duration.ts';

/** A boolean flag that defaults to false. */
export const flag = (describe: string) => ({ type: 'boolean', default: false, describe }) as const;

/** An optional string. */
export const text = (describe: string) => ({ type: 'string', requiresArg: true, describe }) as const;

/** A stored setting, which an empty value resets. */
export const setting = (describe: string) => ({ ...text(describe), allowsEmpty: true }) as const;

/** A string with a default. */
export const textOr = (fallback: string, describe: string) =>
  ({ type: 'string', default: fallback, requiresArg: true, describe }) as const;

/** A number with a default. */
export const numberOr = (fallback: number, describe: string) =>
  ({ type: 'number', default: fallback, requiresArg: true, describe }) as const;

/** One of `choices`, with their literal types. */
export const oneOf = <const C extends string>(choices: readonly C[], describe: string) =>
  ({ type: 'string', choices, requiresArg: true, describe }) as const;

export const DRY_RUN = { 'dry-run': flag('Show the steps without changing anything') } as const;

/** For commands that create managers. By default, belt decides by the number of workers. */
export const DRAIN_MANAGERS = {
  drain: {
    type: 'boolean',
    describe: 'Keep tasks off the managers (default: on above 100 workers; disable with --no-drain)',
  },
} as const;

export const DRAIN_FIRST = { drain: flag('Move tasks to other nodes first') } as const;

export const KEEP_AGENT = { keep: flag('Leave the agent installed on hosts that belt did not create') } as const;

export const DISSOLVE = {
  dissolve: flag('Erase a swarm that belt did not create, with its services and secrets'),
} as const;

/** Consent to break the data rules. Operations read it from their workspace. */
export const DATA_LOSS = {
  'allow-data-loss': flag('Continue even if data is deleted, or a service starts without its data'),
} as const;

/** Unlike `--force`, this consents to nothing else. Operations read it from their workspace. */
export const LOCKOUT = { 'allow-lockout': flag('Continue even if belt then cannot reach the machines') } as const;
export const QUORUM_LOSS = { 'allow-quorum-loss': flag('Continue even if the swarm loses quorum') } as const;

/** Overrides the data guard. */
export const DATA_FORCE = {
  ...DATA_LOSS,
  force: flag('Continue even if data is lost, or a service is rescheduled away from its data'),
} as const;

/** For commands that drain nodes. */
export const DRAINING = {
  timeout: textOr('10m', 'Longest wait for each drain, restart or health check'),
  surge: flag('Start extra tasks first, so that services keep all their replicas'),
} as const;

/** For commands that take nodes out of service for good. */
export const MOVE_VOLUMES = { 'move-volumes': flag('Move volumes and their services to other nodes first') } as const;

/** For rolling changes. */
export const ROLLING = {
  ...DRY_RUN,
  ...DRAINING,
  parallel: textOr('10%', 'Number or percentage of workers to change at once, after the first'),
} as const;

/** Reads {@link DRAINING}. Throws `usage`. */
export const readChangeOptions = (args: {
  readonly timeout: string;
  readonly surge: boolean;
  readonly force?: boolean;
  readonly 'move-volumes'?: boolean;
}) => ({
  timeoutMs: parseDuration(args.timeout, 'timeout'),
  surge: args.surge,
  force: args.force === true,
  ...(args['move-volumes'] === true ? { moveVolumes: {} } : {}),
});

/** For restores and rebuilds. */
export const ACCEPT_UNPAUSED = {
  'accept-unpaused': flag('Use files that were saved without a pause, although they may be inconsistent'),
};

export const ALLOW_SPLIT_BRAIN = {
  'allow-split-brain': flag('Continue although the former managers may be running, and power off the unreachable ones'),
} as const;

/** For commands that decrypt a backup. */
export const IDENTITY = {
  identity: text("File with the age secret key that decrypts the backup (default: the cluster's key)"),
} as const;

/** For commands that encrypt a backup. */
export const RECIPIENT = {
  recipient: {
    type: 'string',
    array: true,
    requiresArg: true,
    describe: 'Additional age public key (age1…) that can decrypt the backup (repeatable)',
  },
} as const;

/** For commands that check a backup without restoring it. */
/** For commands that read a cluster file. */
export const CLUSTER_FILE_OPTIONS = {
  file: {
    alias: 'f',
    ...text('Cluster file, or - for stdin (default: belt.cluster.yml in this or a parent directory)'),
  },
  ...DATA_LOSS,
  force: flag("Continue even if the only copy of a service's data is destroyed"),
  revert: flag('Use the file even if it, or a setting in it, is an earlier version'),
} as const;

export const RELOCATE = {
  relocate: {
    ...text('Declare a region or cloud lost, and recreate its nodes elsewhere, as LOST[,LOST]=REGION[,REGION]'),
    array: true,
  },
} as const;

export const WITHOUT_BACKUPS = {
  'without-backups': flag('With --relocate: continue even if the backups cannot be opened'),
} as const;

export const ALLOW_FROM = {
  'allow-from': text('Add me, an address or a CIDR range to allow_from and the firewalls first'),
} as const;
