import { BeltError, cmd } from '../../errors.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';

/** Nodes get the revocations from their leader, and other machines from belt. Throws `partly` if one lacks them. */
export async function spreadRevocations(swarm: Swarm): Promise<void> {
  const outside = await swarm.tellRevoked();
  if (outside === null)
    throw new BeltError('partly', 'Failed to confirm that every machine has the revocation: no manager answers', {
      hint: cmd`belt access finish`,
    });

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const unreached = [...outside, ...nodes.filter(isAgentDown).map(({ name }) => name)];
  if (unreached.length > 0)
    throw new BeltError('partly', `${compressNames(unreached)} is unreachable, and has not received the revocation`, {
      hint: { commands: [cmd`belt access finish`], text: 'Start or remove it first.' },
    });
}
