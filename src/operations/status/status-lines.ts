/** Formats the swarm's status as text. Pure. */
import { counted, spanOf } from '../../range/counted.ts';
import type { BackupStatus } from '../../schemas/backup-status.ts';
import type { SwarmReport } from './swarm-report.ts';

/** Formats a size such as `9.5 MB`, `120 MB` or `12 GB`. Returns null if it is unknown. */
export function bytesText(bytes: number | null | undefined): string | null {
  if (bytes == null) return null;
  const mb = bytes / 1024 / 1024;
  if (mb < 0.1) return `${Math.ceil(bytes / 1024)} KB`;
  return mb >= 10_240 ? `${Math.round(mb / 1024)} GB` : `${mb < 10 ? mb.toFixed(1) : Math.round(mb)} MB`;
}

/** `1.2 ms`, `140 ms`. */
export const msText = (ms: number | null): string | null =>
  ms === null ? null : `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;

/** The leader, nodes, fault tolerance, backups and network, one line each. */
export function statusLines(status: SwarmReport['status'], now: number): string[] {
  const { leader, network, managers, workers, quorum, reachable, tolerates } = status;
  const voters = managers.filter(({ voter }) => voter).length;
  const running = managers.flatMap((one) => (one.status === 'unreachable' ? [] : one.datacenter));
  const spare = tolerates.datacenters.filter((datacenter) => running.includes(datacenter));
  const datacenters = spare.length === 0 ? '' : `, or one datacenter (${spare.join(', ')})`;
  return [
    `Leader: ${leader ?? 'none'}`,
    `Managers: ${reachable} of ${voters} reachable (quorum ${quorum})`,
    `Workers: ${workers.ready} of ${workers.total} ready`,
    `Fault tolerance: ${counted(tolerates.nodes, 'manager')}${datacenters}`,
    ...(status.backup == null ? [] : [backupLine(status.backup, now)]),
    ...(network.kind === 'mesh' ? [`Network: WireGuard mesh (${network.subnet})`] : []),
  ];
}

/** `Last backup: 3 h ago, 120 KB, by mg1; every 6 h to s3://..., keeping 10`. */
export function backupLine({ last, everyMs, keep, places, outdated }: BackupStatus, now: number): string {
  const lastBackupText =
    last === null
      ? 'Last backup: none yet'
      : `Last backup: ${spanOf(now - Date.parse(last.at))} ago, ${Math.ceil(last.bytes / 1024)} KB, by ${last.by}`;
  const old =
    outdated === 0 ? '' : `; ${counted(outdated, 'older backup')} from before a change of CA, tokens or managers`;
  return `${lastBackupText}; every ${spanOf(everyMs)} to ${places.join(' and ')}, keeping ${keep}${old}`;
}
