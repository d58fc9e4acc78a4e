/** The cluster record `invitations`. Operators and the controller change it without the lease. */
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { Invitation } from '../../planning/invitations/invitation.ts';
import { ClusterRecord, type RecordClient } from './cluster-record.ts';

const Stored = v.object({ version: v.literal(1), invitations: v.array(Invitation) });

export const invitationsRecord = new ClusterRecord<v.InferOutput<typeof Stored>>('invitations', Stored, {
  empty: { version: 1, invitations: [] },
  tooLarge: () =>
    new BeltError('failed', 'The cluster has too many invitations. Revoke some.', {
      hint: cmd`belt swarm invitations`,
    }),
});

export interface Invitations {
  readonly invitations: readonly Invitation[];
  /** The leader's time, ms since 1970. */
  readonly now: number;
}

export async function readInvitations(swarm: RecordClient): Promise<Invitations> {
  const stored = await invitationsRecord.read(swarm);
  return { invitations: stored.value.invitations, now: stored.now ?? Date.now() };
}

/** `change` runs again after a concurrent write. */
export async function updateInvitations(
  swarm: RecordClient,
  signal: AbortSignal,
  change: (invitations: readonly Invitation[], now: number) => Invitation[],
): Promise<Invitation[]> {
  const { invitations } = await invitationsRecord.merge(
    swarm,
    (stored, now) => ({ ...stored, invitations: change(stored.invitations, now) }),
    signal,
  );
  return invitations;
}
