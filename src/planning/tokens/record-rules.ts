/** How agents answer a deploy token that reads a resource kind's record. Records without a rule are denied. */

/**
 * `empty`: a deployment reads the record but works without it. `own`: only if it names one of the token's stacks.
 * `collector`: only when the log collector last ran, and whether it failed. `disks`: only the token's own disks.
 */
type RecordRule = 'read' | 'empty' | 'own' | 'collector' | 'disks';

export const RECORD_RULES = {
  disks: 'disks',
  'token-disks': 'own',
  'load-balancers': 'read',
  'logs-state': 'collector',
  proxy: 'read',
  'proxy-state': 'read',
  'volume-backups': 'empty',
  'token-rollout': 'own',
} as const satisfies Record<string, RecordRule>;

export const recordRule = (name: string): RecordRule | undefined => new Map(Object.entries(RECORD_RULES)).get(name);
