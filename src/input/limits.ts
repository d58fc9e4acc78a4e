/** Upper bounds on what belt reads. docs/reference/limits.md lists them. */
export const LIMITS = {
  fileBytes: { max: 2 * 1024 * 1024, unit: 'bytes per file' },
  lines: { max: 100_000, unit: 'lines per file' },
  nesting: { max: 64, unit: 'levels of nesting' },
  aliases: { max: 10_000, unit: 'aliases per file' },
  values: { max: 200_000, unit: 'keys and values per file, with aliases expanded' },
  expandedText: { max: 8 * 1024 * 1024, unit: 'characters per file, with aliases expanded' },
  hosts: { max: 10_000, unit: 'hosts' },
  memberships: { max: 500_000, unit: 'memberships of hosts in groups' },
  groups: { max: 200, unit: 'groups' },
  machines: { max: 20_000, unit: 'machines in all groups' },
  names: { max: 250_000, unit: 'machine names in all groups' },
  labels: { max: 256, unit: 'labels per group' },
  backupBytes: { max: 2_000_000_000, unit: 'bytes per backup' },
  plainBackupBytes: { max: 100_000_000, unit: 'bytes per unencrypted backup file' },
} as const;
export type Limit = keyof typeof LIMITS;

/** The largest value of `--lines` in the commands that print logs. */
export const LOG_LINES_MAX = 100_000;

/** The phrase that names a limit in an error message. */
export function exceeds(limit: Limit): string {
  const { max, unit } = LIMITS[limit];
  return `exceeds the limit of ${max.toLocaleString('en')} ${unit}`;
}
