/** The text of a cluster file for existing hosts. Pure. */
import { HEADING } from '../../config/initial-cluster-file.ts';
import type { ImportedHosts } from '../../planning/ansible/import-hosts.ts';
import { compressNames } from '../../range/compress.ts';

/** Quotes a value unless YAML reads it as the same text. */
function scalar(value: string | number): string {
  const isPlain = /^(?!(true|false|null)$)([a-z][\w.-]*|(\d+\.){3}\d+)$/i.test(String(value));
  return isPlain ? String(value) : JSON.stringify(value);
}

/** The cluster file for the hosts of an inventory. */
export function renderHostsFile(cluster: string, imported: ImportedHosts): string {
  const { identityFile } = imported;
  const managers = imported.managers.hosts;
  const workers = imported.workers.hosts;
  const hostLine = (host: object): string =>
    `    - { ${Object.entries(host)
      .map(([key, value]) => `${key}: ${scalar(value)}`)
      .join(', ')} }`;
  const namesLine = (hosts: typeof workers): string => `    names: '${compressNames(hosts.map(({ name }) => name))}'`;

  const lines = [HEADING, `cluster: ${scalar(cluster)}`, '', 'driver: generic', 'generic:'];
  if (identityFile !== undefined) lines.push(`  identity_file: ${scalar(identityFile)}`);
  lines.push('  # Without a user, belt logs in as root.', '  hosts:', ...[...managers, ...workers].map(hostLine));
  lines.push(
    '',
    'groups:',
    '  managers:',
    '    role: manager',
    `    topology: ${managers.length}/1`,
    namesLine(managers),
  );
  if (workers.length > 0) lines.push('  workers:', `    count: ${workers.length}`, namesLine(workers));
  return `${lines.join('\n')}\n`;
}
