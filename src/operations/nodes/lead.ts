/** Transfers leadership between managers. */
import { BeltError } from '../../errors.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { readFleet } from '../../swarm/nodes/read-fleet.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';

export interface LeadershipResult {
  readonly name: string;
  /** False if the manager was already the leader. */
  readonly changed: boolean;
  /** Docker's own Swarm leader, or null if there are no engines. */
  readonly dockerLeader: string | null;
}

/** Makes the manager the agents' leader. Rejects with `refused` if the node is not a manager. */
export function transferLeadership(ws: Workspace, name: string): Promise<LeadershipResult> {
  return withLeasedSwarm(ws, async (_leased, swarm) => {
    const { voters } = await swarm.survey();
    if (voters.length > 0 && !voters.some((one) => one.name === name))
      throw new BeltError('refused', `${name} is not a manager, so it cannot be the leader`, {
        hint: `Specify one of ${voters.map((one) => one.name).join(', ')}.`,
      });
    endDryRun(ws, stepOn('lead', [name], 'transfer the leadership'));
    const transfer = () => swarm.cluster('nodes.lead', { node: name });
    const { changed } = await withJournalEntry(swarm, { action: 'lead', subject: [name], keeps: {} }, transfer);
    swarm.forgetSurvey();
    const { rows, workload } = await readFleet(swarm);
    const leader = workload?.nodes.find((node) => node.leads)?.id;
    return {
      name,
      changed,
      dockerLeader: rows.find(({ dockerId }) => dockerId === leader && leader !== undefined)?.name ?? null,
    };
  });
}
