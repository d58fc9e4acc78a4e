/** Remembers that a command's SSH tunnel failed, because the managers behind it then only seem to be down. */
import { BeltError, SILENT_BASTION } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { agentCacheIn } from '../../swarm/client/agent-cache.ts';
import type { RouteContext } from './route-context.ts';

/** By the project's folder, which all workspaces of one command share. */
const failures = new Map<string, BeltError>();

/**
 * A failed tunnel proves nothing about the managers, unless its far end is the only manager and does not answer at all.
 * `farEnd` is null for a bastion outside the cluster.
 */
export function noteTunnelFailure(ws: RouteContext, error: BeltError, farEnd: Machine | null): void {
  const { managers } = agentCacheIn(ws.cluster().files.folder);
  const isOnlyManager = managers.length === 1 && managers[0]?.name === farEnd?.name;
  if (isOnlyManager && error.reason === SILENT_BASTION) {
    forgetTunnelFailure(ws);
    return;
  }

  const message = `Failed to open the SSH tunnel (ssh_proxy). ${error.message}`;
  failures.set(ws.home.folder, new BeltError(error.code, message, { hint: error.hint, cause: error }));
}

export function forgetTunnelFailure({ home }: Pick<RouteContext, 'home'>): void {
  failures.delete(home.folder);
}

/** The error to report in place of a lost quorum, if there is one. */
export const tunnelFailure = ({ home }: Pick<RouteContext, 'home'>): BeltError | undefined => failures.get(home.folder);
