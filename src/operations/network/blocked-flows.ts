/** Groups blocked network flows by their cause. Pure. */
import { openPortsCommand } from '../../net/host-firewall.ts';
import type { Verdict } from '../../planning/network/probes.ts';
import type { CheckReport, ProbeResult } from '../../swarm/network/network-check.ts';
import { AGENT_PORT, MESH_PORT } from '../../net/ports.ts';

/** How to unblock a flow, for each cause. */
const UNBLOCK_ADVICE: Readonly<Record<NonNullable<Verdict['closedBy']>, string>> = {
  'no listener': 'the agent or Docker Engine is not running there; check belt swarm status',
  'host firewall': 'open the port on that machine',
  'cloud rule': 'run belt network apply to restore the planned rules, and check your own network ACLs',
  'no route': 'the machine is down, or the networks are not connected; see peered_networks',
  'packet size': 'packets exceed the path MTU; lower the MTU of the machines or of the overlay network',
  mesh: 'the mesh port is open but WireGuard passes no traffic; run belt ssh NAME -- wg show belt0 on both machines',
  'not known': 'the machine cannot count incoming packets; check the cloud rules and the host firewall',
};

/** One sentence of advice for each cause that blocks some of these flows. */
export function blockedFlowAdvice(blocked: readonly ProbeResult[]): string[] {
  return [...Map.groupBy(blocked, ({ verdict }) => verdict.closedBy)].flatMap(([closedBy, group]) => {
    if (closedBy === null) return [];
    if (closedBy !== 'host firewall') return [`${closedBy}: ${UNBLOCK_ADVICE[closedBy]}`];
    const ports = [...new Set(group.map(({ probe }) => `${probe.port}/${probe.kind === 'udp' ? 'udp' : 'tcp'}`))];
    const commands = ([null, 'ufw', 'firewalld'] as const).map((firewall) => openPortsCommand(firewall, ports));
    const opening = `${UNBLOCK_ADVICE[closedBy]} with one of: ${commands.join('; or: ')}`;
    // Docker's ports must not be open to every address.
    const isDockers = group.some(({ probe }) => ![AGENT_PORT, MESH_PORT].includes(probe.port) && !probe.isInner);
    const first =
      'run belt network secure, which admits the current nodes and no other host. If the port stays closed, ';
    return [`${closedBy}: ${isDockers ? first : ''}${opening}`];
  });
}

export const blockedFlows = ({ results }: CheckReport): ProbeResult[] =>
  results.filter(({ verdict }) => verdict.closedBy !== null);

/** Groups the flows that have the same destination port and the same cause. */
export function groupBlockedFlows(blocked: readonly ProbeResult[]): ProbeResult[][] {
  const keyOf = ({ probe: { to, port, kind }, verdict: { closedBy, largest } }: ProbeResult): string =>
    JSON.stringify([to, port, kind === 'udp', closedBy, largest]);
  return [...Map.groupBy(blocked, keyOf).values()];
}
