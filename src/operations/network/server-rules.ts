/** belt's rules on existing servers, as the plan, the controller and a detach see them. */
import { failureIn, isBeltError } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { hostRulesRecord } from '../../swarm/records/host-rules.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ResourceChange } from '../declaration/resource-kind.ts';
import { findOutdatedRules, syncHostRules } from '../hosts/host-rules.ts';

/** The kind of a plan's change that only follows from the nodes, and not from an edit of the cluster file. */
export const SERVER_FIREWALL = 'server firewall';

async function outdatedServers(ws: Workspace): Promise<string> {
  const { changed, behind } = await withSwarm(ws, ws.cluster(), (swarm) => findOutdatedRules(ws, swarm));
  return compressNames(changed.length > 0 ? changed : behind);
}

export async function planServerRules(ws: Workspace): Promise<ResourceChange[]> {
  const name = await outdatedServers(ws);
  const summary = `Firewall on ${name}: admit only the current nodes to Docker's swarm ports`;
  return name === '' ? [] : [{ kind: SERVER_FIREWALL, name, change: 'update', summary }];
}

/** Takes the lease only if a server's rules are outdated. A command that has the lease updates them itself. */
export async function catchUpServerRules(ws: Workspace): Promise<string | null> {
  if ((await outdatedServers(ws)) === '') return null;

  const result = await withLeasedSwarm(ws, syncHostRules).catch(failureIn);
  return isBeltError(result) && result.code !== 'locked' ? result.message : null;
}

export async function describeRemainingRules(swarm: Swarm): Promise<string[]> {
  if ((await hostRulesRecord.value(swarm)).digest === null) return [];
  return [
    "The servers keep admitting only the current nodes to Docker's swarm ports. Before another node joins, add its address to /etc/belt-firewall/members on each server, and run sh /etc/belt-firewall/apply.sh there. To remove the rules, run sh /etc/belt-firewall/apply.sh remove.",
  ];
}
