/** Generates a commented script that recovers a cluster after any loss. Pure. */
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import type { BackupNode } from '../../schemas/backup-state.ts';
import { compressNames } from '../../range/compress.ts';
import { formatTopology } from '../../planning/topology/parse.ts';
import { fittingTopology } from '../../planning/topology/placement.ts';
import { quoted } from '../../hint.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';

export interface RecoveryScriptInput {
  readonly backup: FullBackup;
  /** The directory or `s3://` prefix that will hold the newest backup. */
  readonly place: string;
  /** The path of a copy of the backup key. Null if the members of a store use their own keys. */
  readonly key: string | null;
  /** Set for a destination of `belt backup`. */
  readonly storeFlags?: readonly string[];
}

/** Keeps text from the backup, which the managers write, on one comment line. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: matches control characters on purpose
const commentText = (text: string): string => text.replaceAll(/[\u0000-\u001f\u007f]+/g, ' ');

const MEMBER_KEY = `key=\${2:-\${XDG_CONFIG_HOME:-$HOME/.config}/belt/identity}
if [ -z "\${2-}" ] && [ -n "\${BELT_IDENTITY-}" ]; then
  key=$(mktemp)
  trap 'rm -f "$key"' EXIT
  printf '%s\\n' "$BELT_IDENTITY" >"$key"
fi`;

/** An `sh` script around `belt recover`, which works in an empty directory. It contains no secrets. */
export function recoveryScript({ backup, place, key, storeFlags }: RecoveryScriptInput): string {
  const { clusterName, takenAt } = backup.agents;
  const { compare } = new Intl.Collator('en', { numeric: true });
  const nodes = backup.agents.nodes.toSorted((a, b) => compare(a.role + a.name, b.role + b.name));
  const cluster = commentText(clusterName);
  const drivers = [...new Set(nodes.flatMap(({ driver }) => driver ?? []))];
  const store = place.startsWith('s3://') ? ' (set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)' : '';
  const from = ['--from "$backup" --identity "$key"', ...(storeFlags ?? []).map((word) => quoted(word))].join(' ');

  return `#!/bin/sh
# Recovers cluster ${cluster} after any loss, and leaves a healthy one alone. Usage: sh recover.sh [BACKUP] [KEY]
# Based on the backup of ${takenAt}. Regenerate this file when the nodes or the backup location change.
#
# Keep these outside the cluster:
# - the backups: a directory or an s3:// URL${store};
# - ${key === null ? "an operator's own key: KEY, or else BELT_IDENTITY or your identity file" : `the backup key, a copy of .belt/${cluster}/backup.key`};
# - the credentials for ${commentText(drivers.join(', '))}, set in the environment.
# If a region is lost, set RELOCATE=LOST=REGION. If your own address has changed, set ALLOW_FROM=me.
# If your own servers are lost, set ONTO to the new ones, as in ONTO='root@a root@b'.
# Run the script in an empty directory or in the cluster's project. It is safe to rerun.
set -eu
backup=\${1:-${quoted(place)}}
${key === null ? MEMBER_KEY : `key=\${2:-${quoted(key)}}`}

# These machines are recreated if they no longer exist, with their names and private addresses:
${batches(nodes)
  .map(({ names, role, size, region }) => `#   ${commentText(`${compressNames(names)}: ${role}s, ${size}, ${region}`)}`)
  .join('\n')}
# belt rebuilds from a surviving manager. It only restores the state or the data that no machine has any more.
set --
for server in \${ONTO-}; do set -- "$@" --onto "$server"; done
belt recover ${from} --allow-data-loss --yes "$@" \\
  \${RELOCATE:+--relocate "$RELOCATE"} \${ALLOW_FROM:+--allow-from "$ALLOW_FROM"}

belt swarm status
belt swarm nodes

# If no backup is usable, these commands create the same nodes without their services:
${createCommands(clusterName, nodes)
  .map((command) => `#   ${commentText(command)}`)
  .join('\n')}
`;
}

interface Batch extends Pick<BackupNode, 'role' | 'driver' | 'size' | 'region'> {
  readonly names: string[];
}

/** Groups the nodes that one command can create. */
function batches(nodes: readonly BackupNode[]): Batch[] {
  const byKey = new Map<string, Batch>();
  for (const { name, role, driver, size, region } of nodes) {
    const key = JSON.stringify([role, driver, size, region]);
    const batch = byKey.get(key) ?? { role, driver, size, region, names: [] };
    byKey.set(key, batch);
    batch.names.push(name);
  }
  return [...byKey.values()];
}

function createCommands(cluster: string, nodes: readonly BackupNode[]): string[] {
  const managers = nodes.filter(({ role }) => role === 'manager');
  const workers = nodes.filter(({ role }) => role === 'worker').map(({ name }) => name);
  const places = managers.map(({ name, datacenter }) => ({ name, datacenter: datacenter ?? '' }));
  const topology = formatTopology(fittingTopology(managers.length, places));
  const range = (all: readonly Pick<BackupNode, 'name'>[]): string => compressNames(all.map(({ name }) => name));
  return [
    ['cluster', 'new', cluster],
    ...batches(nodes).map(({ driver, size, region, names }) => [
      ...['create', '--driver', driver ?? 'local', size ?? '1gb', compressNames(names)],
      ...(region === null ? [] : ['--region', region]),
    ]),
    ['swarm', 'form', topology, range(managers)],
    ...(workers.length === 0 ? [] : [['swarm', 'join', managers[0]?.name ?? '', compressNames(workers)]]),
    ...nodes.flatMap(({ name, labels }) => {
      const pairs = Object.entries(labels).map(([label, value]) => `${label}=${value}`);
      return pairs.length === 0 ? [] : [['swarm', 'label', name, ...pairs]];
    }),
  ].map(beltCommand);
}
