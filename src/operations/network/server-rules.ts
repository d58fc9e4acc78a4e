/** belt's rules on existing servers, as the plan, the controller and a detach see them. */
import { existsSync } from 'node:fs';

import { failureIn, isBeltError } from '../../errors.ts';
import type { Wait } from '../../planning/groups/observed-state.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { hostRulesRecord } from '../../swarm/records/host-rules.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { KindPlan, ResourceChange } from '../declaration/resource-kind.ts';
import { findAlteredRules, findOutdatedRules, syncHostRules } from '../hosts/host-rules.ts';

/** The kind of a plan's change that only follows from the nodes, and not from an edit of the cluster file. */
export const SERVER_FIREWALL = 'server firewall';

async function outdatedServers(ws: Workspace): Promise<string> {
  const { changed, behind } = await withSwarm(ws, ws.cluster(), (swarm) => findOutdatedRules(ws, swarm));
  return compressNames(changed.length > 0 ? changed : behind);
}

function updateOf(name: string): ResourceChange[] {
  const summary = `Firewall on ${name}: admit only the current nodes to Docker's swarm ports`;
  return name === '' ? [] : [{ kind: SERVER_FIREWALL, name, change: 'update', summary }];
}

/** It is only a notice, because a server that has just failed still counts as running. */
const unreadNotice = (names: readonly string[]): Wait => ({
  group: null,
  why: `The firewall on ${compressNames(names)} was not compared, because the SSH login failed`,
  forMs: null,
  next: 'belt doctor',
  isNotice: true,
});

/** Only a folder with the SSH key can read the servers, so the plan's digest covers only what the record shows. */
export async function planServerRules(ws: Workspace): Promise<KindPlan> {
  const recorded = updateOf(await outdatedServers(ws));
  const terms = recorded.map(({ summary }) => summary);
  if (recorded.length > 0 || !existsSync(ws.cluster().files.sshKey)) return { changes: recorded, terms };

  const { altered, unread } = await withSwarm(ws, ws.cluster(), (swarm) => findAlteredRules(ws, swarm));
  return { changes: updateOf(compressNames(altered)), terms, waits: unread.length > 0 ? [unreadNotice(unread)] : [] };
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
