/** Reads the warnings of agents that send only text. Their wording is released, so it cannot change. Pure. */
import { type AgentProblem, agentProblem } from '../../schemas/agent-problem.ts';
import { OTHER } from '../../planning/problems/former-ids.ts';

/** The first group of a pattern is the problem's name. */
const KINDS: Readonly<Record<string, RegExp>> = {
  unreachable: /^manager (\S+) is unreachable$/,
  'quorum-at-risk': /^losing one more manager/,
  'even-managers': /^\d+ managers tolerate/,
  datacenter: /^losing datacenter (\S+)/,
  'entering-mesh': /^migration to the mesh/,
  'leaving-mesh': /^migration off the mesh/,
  locked: /^Docker on (\S+) is locked/,
  autolock: /^Docker autolock is enabled/,
  promoted: /^(\S+) was promoted with docker/,
  demoted: /^(\S+) was demoted with docker/,
  'still-manager': /^(\S+) (?:was removed but )?remains a Swarm manager/,
  'former-manager': /^Docker still counts worker (\S+)/,
  rejoining: /^(\S+) was removed from the swarm/,
  unmanaged: /^\S* \((\S+)\) is in the swarm/,
  'low-disk-space': /^low disk space/,
  'swarm-size': /^Docker's Swarm directory uses/,
  'swarm-growth': /^Docker's Swarm directory grows/,
  snapshots: /^the Swarm managers wrote/,
  engine: /^engine: /,
  mesh: /^mesh: /,
  certificate: /^the certificate has expired/,
  'no-leader': /^the managers have no leader/,
};

export function fromOldAgent(message: string): AgentProblem {
  for (const [kind, pattern] of Object.entries(KINDS)) {
    const match = pattern.exec(message);
    if (match !== null) return agentProblem(kind, message, match[1]);
  }
  return agentProblem(OTHER, message);
}
