/** Exit statuses and error codes. docs/reference/errors.md lists them. */

/** The exit statuses of belt. */
export const EXIT = {
  done: 0,
  failed: 1,
  usage: 2,
  partly: 3,
  unknown: 4,
  refused: 5,
  drift: 6,
  interrupted: 130,
} as const;
export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

const define = (retryable: boolean) => (exit: ExitCode, meaning: string, next: string) =>
  ({ exit, retryable, meaning, next }) as const;
const [temporary, permanent] = [define(true), define(false)];

/**
 * Each code's exit status, whether an unchanged retry may succeed, and the read-only command that is suggested when the
 * error has no hint of its own.
 */
export const ERROR_CODES = {
  usage: permanent(EXIT.usage, 'invalid command or flag', 'belt --help'),
  range: permanent(
    EXIT.usage,
    'invalid range: malformed, empty, reversed or larger than 10,000 names',
    'belt help create',
  ),
  config: permanent(EXIT.usage, 'invalid configuration', 'belt cluster config'),
  topology: permanent(EXIT.usage, 'invalid topology', 'belt topology 3/3'),
  unknown_machine: permanent(EXIT.failed, 'machine not found', 'belt ls'),
  unknown_cluster: permanent(EXIT.failed, 'cluster not found', 'belt cluster ls'),
  state_damaged: permanent(EXIT.failed, 'a state file is corrupt or incomplete', 'belt doctor'),
  state_newer: permanent(EXIT.failed, 'a file was written by a newer version of belt', 'belt version'),
  locked: temporary(EXIT.refused, 'another command is changing the cluster', 'belt status'),
  refused: permanent(EXIT.refused, 'refused as unsafe', 'belt swarm status'),
  protected: permanent(EXIT.refused, 'confirmation required (--yes), or the cluster is protected', 'belt ls'),
  does_not_fit: permanent(EXIT.refused, 'the machines do not fit the topology', 'belt ls'),
  no_quorum: temporary(EXIT.refused, 'no quorum of managers; nothing was changed', 'belt swarm status'),
  outcome_unknown: temporary(EXIT.unknown, 'no response; the change may or may not have been applied', 'belt status'),
  timeout: temporary(EXIT.unknown, 'timed out', 'belt status'),
  unplaced: temporary(EXIT.unknown, "no node can run a service's tasks", 'belt swarm nodes'),
  unreachable: temporary(EXIT.failed, 'the machine is unreachable', 'belt ls'),
  host_key_changed: permanent(EXIT.failed, 'the SSH host key differs from the pinned key', 'belt ls'),
  ssh_auth: permanent(EXIT.failed, 'SSH authentication failed', 'belt ls'),
  ssh_protocol: permanent(EXIT.failed, 'the SSH handshake failed', 'belt ls'),
  no_shell: permanent(EXIT.failed, 'the SSH user cannot run commands', 'belt ls'),
  no_root: permanent(EXIT.failed, 'the SSH user cannot become root', 'belt ls'),
  unfit_host: permanent(EXIT.failed, 'the host does not meet the requirements; nothing was changed', 'belt ls'),
  remote_command: permanent(EXIT.failed, 'a command on the machine failed', 'belt ls'),
  certificate: permanent(EXIT.failed, 'a certificate is invalid or expired', 'belt certs ls'),
  forbidden: permanent(EXIT.failed, 'permission denied for this certificate', 'belt certs ls'),
  bad_token: permanent(
    EXIT.failed,
    'the join token is invalid, rotated or from another cluster',
    'belt swarm token worker',
  ),
  bad_request: permanent(EXIT.failed, 'the agent does not support the request', 'belt version'),
  no_agent: permanent(EXIT.failed, 'the machine has not been bootstrapped', 'belt swarm nodes'),
  no_engine: permanent(EXIT.failed, 'Docker Engine is not installed on the machine', 'belt ls'),
  engine: permanent(EXIT.failed, 'Docker Engine returned an error', 'belt swarm status'),
  driver: permanent(EXIT.failed, 'the cloud rejected the request', 'belt doctor'),
  driver_auth: permanent(EXIT.failed, 'the cloud rejected the credentials', 'belt cluster config'),
  driver_quota: permanent(EXIT.failed, 'an account quota or limit was reached', 'belt ls'),
  driver_capacity: permanent(EXIT.failed, 'the cloud has no capacity for that size in that region', 'belt sizes'),
  driver_throttled: temporary(EXIT.failed, 'the cloud is rate limiting the account', 'belt status'),
  driver_unavailable: temporary(EXIT.failed, 'the cloud API is unavailable', 'belt status'),
  log_corrupt: permanent(EXIT.failed, 'the Raft log or a snapshot is corrupt', 'belt swarm status'),
  disk: temporary(EXIT.failed, 'the disk is full or failing', 'df -h .'),
  failed: permanent(EXIT.failed, 'any other failure', 'belt doctor'),
  partly: temporary(EXIT.partly, 'the operation failed on some machines', 'belt status'),
  interrupted: temporary(EXIT.interrupted, 'interrupted', 'belt status'),
} as const;
export type ErrorCode = keyof typeof ERROR_CODES;
