import type { Machine } from '../machines/machine.ts';
import { operatorAddress } from '../planning/network/reach.ts';
import { forgetConnections } from '../ssh/dial.ts';

/** Call when machines restart or end. That resets an SSH rate limit, and the refusals during a boot would look like one. */
export function forgetConnectionsTo(machines: readonly Machine[]): void {
  for (const machine of machines) {
    const host = operatorAddress(machine);
    if (host !== null) forgetConnections(host, machine.sshPort, { until: Date.now() });
  }
}
