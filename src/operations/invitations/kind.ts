/** Invitations as a resource kind. A command issues them, because a cluster file cannot receive a secret. */
import { cmd } from '../../hint.ts';
import { type Applicant, expectsCalls, statusOf } from '../../planning/invitations/invitation.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { quoteText } from '../../swarm/client/agent-errors.ts';
import { invitationsRecord, readInvitations } from '../../swarm/records/invitations.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ResourceKind } from '../declaration/resource-kind.ts';

/** `belt keep` does not run on a manager, which is where the machines call. */
async function runDuty(ws: Workspace): Promise<null> {
  if (!ws.ports.env['BELT_CONTROLLER']) return null;
  await withSwarm(ws, ws.cluster(), async (swarm) => {
    const known = await readInvitations(swarm);
    if (known.invitations.some((one) => expectsCalls(one, known.now)))
      await (await import('./serve-invitations.ts')).serveInvitations(ws, swarm, known);
  });
  return null;
}

function problemsOf({ name, address, status, error }: Applicant): Problem[] {
  if (status !== 'pending' && status !== 'failed') return [];
  const what = status === 'pending' ? 'is waiting for approval' : `failed to join: ${quoteText(error ?? '')}`;
  const message = `Invited machine ${name} (${address}) ${what}`;
  return [{ ...warning(`invitation/${name}`, message, cmd`belt swarm invitations`), severity: 'notice' }];
}

export const workerInvitations: ResourceKind = {
  name: 'invitations',
  schema: null,
  records: [invitationsRecord],
  plan: null,
  apply: null,
  describe: null,
  // A restore would reopen an invitation that was used or revoked after the backup.
  backup: { omits: [invitationsRecord] },
  restore: null,
  removal: null,
  async detach(_ws, swarm) {
    const { invitations, now } = await readInvitations(swarm);
    return invitations.some((one) => statusOf(one, now) === 'open') ? ['Open invitations stop working.'] : [];
  },
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [{ name: 'invitations', run: runDuty }],
  problems: [
    {
      scopes: ['invitation'],
      async run({ swarm }) {
        const { invitations, now } = await readInvitations(swarm);
        const current = invitations.filter(({ expiresAt }) => expiresAt > now);
        return { problems: current.flatMap(({ machines }) => machines.flatMap(problemsOf)) };
      },
    },
  ],
};
