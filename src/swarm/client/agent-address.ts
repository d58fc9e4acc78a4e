import type { Machine } from '../../machines/machine.ts';
import { joinHostPort } from '../../net/addresses.ts';
import { agentPortOf } from '../../net/ports.ts';
import { operatorAddress } from '../../planning/network/reach.ts';

/** `host:port` of a machine's agent. */
export function agentAddress(machine: Machine): string {
  return joinHostPort(operatorAddress(machine) ?? machine.name, agentPortOf(machine));
}
