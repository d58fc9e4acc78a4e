/** Formats the swarm's status as text. Pure. */
import { counted } from '../../range/counted.ts';
import type { SwarmReport } from './swarm-report.ts';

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
