/** Describes what a host loses when belt erases its identity. Pure. */
import { counted } from '../../range/counted.ts';
import { listSome } from '../volumes/messages.ts';

/** What a host reports about its place in a swarm. */
export interface SwarmMembership {
  /** `unknown`: Docker does not answer, and may have a manager's state on disk. */
  readonly role: 'manager' | 'worker' | 'none' | 'unknown';
  /** Null unless the host is a manager with quorum. */
  readonly contents: { readonly nodes: number; readonly services: readonly string[] } | null;
}

export interface Loss {
  readonly message: string;
  /** Whether the loss may end a swarm, so that a flag alone is not enough. */
  readonly requiresConfirmation: boolean;
}

/**
 * The loss of `belt bootstrap --reset`. A manager without quorum cannot show that another one has its state, so it
 * counts as the last one.
 */
export function resetLoss(machine: string, owner: string, { role, contents }: SwarmMembership): Loss {
  const identity = `Resetting ${machine} erases the identity of ${owner}`;
  const kept = 'Its volumes and images stay.';
  if (role === 'none') return { message: `${identity}. ${kept}`, requiresConfirmation: false };
  if (role === 'worker')
    return {
      message: `${identity}, removes it from that swarm, and stops its tasks. ${kept}`,
      requiresConfirmation: false,
    };

  const state = "a manager's copy of the CA key and the Swarm state, with its services, secrets and configs";
  return { message: `${identity}, and ${state}. ${describeSwarm(role, contents)} ${kept}`, requiresConfirmation: true };
}

function describeSwarm(role: 'manager' | 'unknown', contents: SwarmMembership['contents']): string {
  if (role === 'unknown') return 'Docker does not respond there, so the host may be the last manager of a swarm.';
  if (contents === null) return 'This may be the last copy.';

  const { nodes, services } = contents;
  const running =
    services.length === 0 ? 'no services' : `${counted(services.length, 'service')} (${listSome(services)})`;
  return `That swarm is running with ${counted(nodes, 'node')} and ${running}, and may lose its quorum or its last manager.`;
}

/** What `belt swarm adopt --replace-agents` erases, as the object of a sentence. */
export const AGENT_STATE = "the agents' keys, CA, records, stored variables and controller";
