/** What to do about a host that has a foreign identity. Pure. */
import type { CertificateFacts } from '../certs/identity.ts';
import { cmd, type HintInput } from '../errors.ts';

/** Returns the hint for a machine that only a reset makes usable. */
export function resetHint(machine: string): HintInput {
  return {
    commands: [cmd`belt bootstrap --reset ${machine}`],
    text: "A reset erases the identity and the Swarm state that the host has now. It asks before it erases a manager's.",
  };
}

/**
 * Returns the hint for a host that has `role` in another cluster. A node leads to adoption, because its swarm may be in
 * use. `login` is the host's `USER@HOST[:PORT]`, if known.
 */
export function otherClusterHint(machine: string, role: CertificateFacts['role'], login?: string): HintInput {
  if (role !== 'manager' && role !== 'worker') return resetHint(machine);

  return {
    commands: [cmd`belt swarm adopt ${role === 'manager' && login !== undefined ? login : '--help'}`],
    text: `To take the host from that cluster instead, belt bootstrap --reset ${machine} erases its identity and Swarm state.`,
    verbatim: true,
  };
}
