/** The invitations that let a machine join as a worker. */
import { cmd } from '../../../hint.ts';
import { type Invitation, statusOf } from '../../../planning/invitations/invitation.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { readInvitations } from '../../../swarm/records/invitations.ts';
import { hasSwarm, withSwarm } from '../../../workspace/swarm-session.ts';
import { retiredIds, unfinishedWork } from '../../../workspace/withdrawals.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import type { Holder, Listing, Look, WayIn } from '../../declaration/way-in.ts';
import { revokeInvitations } from '../../invitations/manage-invitations.ts';

const INVITATIONS = 'invitations';

async function readOpen(swarm: Swarm): Promise<Invitation[]> {
  if (!(await swarm.formed())) return [];
  const { invitations: all, now } = await readInvitations(swarm);
  return all.filter((one) => statusOf(one, now) === 'open');
}

async function list({ ws, swarm }: Look): Promise<Listing> {
  const holders = (await readOpen(swarm)).map(
    ({ id, from, requiresApproval, expiresAt }): Holder => ({
      who: from.length === 0 ? 'anyone who has it' : from.join(', '),
      by: `invitation ${id}`,
      rights: requiresApproval ? 'ask to join as a worker' : 'join as a worker',
      since: null,
      until: expiresAt,
      status: retiredIds(ws, INVITATIONS).includes(id) ? 'withdrawn' : 'active',
      end: cmd`belt swarm invite --revoke ${id}`,
    }),
  );
  return { holders };
}

async function openIds(ws: Workspace): Promise<string[]> {
  return (await hasSwarm(ws)) ? (await withSwarm(ws, ws.cluster(), readOpen)).map(({ id }) => id) : [];
}

/** Revoking them again also removes the firewall rules that an interrupted run has left. */
async function finish(ws: Workspace): Promise<void> {
  if (INVITATIONS in unfinishedWork(ws)) await revokeInvitations(ws, retiredIds(ws, INVITATIONS));
}

export const invitations: WayIn = {
  id: 'invitation',
  list,
  withdraw: { id: INVITATIONS, summary: 'revoke the open invitations', sharedKeys: openIds, finish },
  restore: 'omitted',
};
