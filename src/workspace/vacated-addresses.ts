/** Asks the clouds whether managers still have the addresses at which other machines answer. */
import { hostOf } from '../net/addresses.ts';
import { hasVacatedAddress } from '../planning/swarm/reused-address.ts';
import type { AgentEndpoint } from '../swarm/client/agent-client.ts';
import { fleetIfAvailable } from './record-others.ts';
import type { WorkspaceView } from './workspace.ts';

/** A rebuild or restore is refused without the lists, so a slow cloud gets more time than for a read-only command. */
const LIST_TIMEOUT_MS = 20_000;

/** Returns the names of the managers that have lost their addresses. Empty if the clouds cannot be asked. */
export async function findVacated(ws: WorkspaceView, managers: readonly AgentEndpoint[]): Promise<string[]> {
  const fleet = ws.choice.grant === undefined ? await fleetIfAvailable(ws, LIST_TIMEOUT_MS) : null;
  if (fleet === null) return [];
  return managers.flatMap(({ machine, address }) =>
    hasVacatedAddress(fleet, machine, hostOf(address)) ? machine : [],
  );
}
