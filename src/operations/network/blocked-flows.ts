/** Groups blocked network flows by their cause. Pure. */
import { type Command, formatCommand } from '../../hint.ts';
import { portOf } from '../../planning/network/overlay-probes.ts';
import type { Verdict } from '../../planning/network/probes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { CheckReport, ProbeResult } from '../../swarm/network/network-check.ts';
import type { ClosedPorts } from '../hosts/open-firewalls.ts';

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

/** The cause as it is printed. JSON has the verdict's own value. */
export const causeText = (closedBy: Verdict['closedBy']): string =>
  closedBy === 'not known' ? 'unknown' : `${closedBy}`;

/** The ports that each machine's own firewall blocks. */
export function closedPortsIn(swarm: Pick<Swarm, 'machine'>, blocked: readonly ProbeResult[]): ClosedPorts[] {
  const probes = blocked.flatMap(({ probe, verdict }) => (verdict.closedBy === 'host firewall' ? probe : []));
  return [...Map.groupBy(probes, ({ to }) => to)].flatMap(([name, own]) => {
    const machine = swarm.machine(name);
    const ports = [...new Set(own.filter(({ isInner }) => isInner !== true).map(portOf))];
    return machine === undefined ? [] : { machine, ports, blocksMesh: own.some(({ isInner }) => isInner === true) };
  });
}

/** One sentence of advice for each cause that blocks some of these flows. `opening` opens the machines' firewalls. */
export function blockedFlowAdvice(blocked: readonly ProbeResult[], opening: readonly Command[]): string[] {
  const causes = new Set(blocked.flatMap(({ verdict }) => verdict.closedBy ?? []));
  return [...causes].map((closedBy) => {
    const commands = closedBy === 'host firewall' ? opening.map(formatCommand) : [];
    return `${causeText(closedBy)}: ${[UNBLOCK_ADVICE[closedBy], ...commands].join(': ')}`;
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
