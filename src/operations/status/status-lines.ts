/** Formats the swarm's status as text. Pure. */
import { counted } from '../../range/counted.ts';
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

/** The leader, nodes, fault tolerance and network, one line each. */
export function statusLines(status: SwarmReport['status']): string[] {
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
    ...(network.kind === 'mesh' ? [`Network: WireGuard mesh (${network.subnet})`] : []),
  ];
}
