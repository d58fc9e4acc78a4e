/** Decides which identity to sign for a machine's key. belt's record decides; the host's files must match it. Pure. */
import { cmd, type HintInput } from '../errors.ts';
import type { CertificateFacts } from '../certs/identity.ts';
import { isCallersOwn } from '../certs/profiles.ts';
import { resetHint } from './foreign-hints.ts';

/** What the local state and the cluster have recorded about a machine. */
export interface RecordedIdentity {
  /** The SHA-256 (hex) of the agent's public key, as pinned by bootstrap. Undefined if no key was pinned. */
  readonly pinnedKey: string | undefined;
  /** The current node with the machine's name, or null. `unknown` if no quorum of managers is available. */
  readonly node: { readonly id: string; readonly role: 'manager' | 'worker' } | null | 'unknown';
  /** The cached ID of the manager with the machine's name, or null. Used if `node` is unknown. */
  readonly rememberedManager: string | null;
  /** Returns the other machine for which bootstrap pinned this public key (SHA-256, hex), or null. */
  readonly ownerOf: (key: string) => string | null;
  /** Whether the certificate with this serial number (lower-case hex) is known to be revoked. */
  readonly isRevoked: (serial: string) => boolean;
  /** Whether the cluster lists the certificate as valid for this node. */
  readonly isListed: (serial: string, nodeId: string) => boolean;
}

/** The value for a machine with no records. */
export const NO_RECORDED_IDENTITY: RecordedIdentity = {
  pinnedKey: undefined,
  node: 'unknown',
  rememberedManager: null,
  ownerOf: () => null,
  isRevoked: () => false,
  isListed: () => false,
};

export type Entitlement =
  /** Sign this identity for the machine's existing key. */
  | { readonly sign: { readonly role: 'machine' | 'worker' | 'manager'; readonly name: string } }
  /** Sign the machine's own identity for a newly generated key. */
  | { readonly sign: 'new-key' }
  | { readonly refuse: string; readonly hint: HintInput };

/** Role, and machine name or node id. */
export type SignedIdentity = Exclude<Extract<Entitlement, { sign: unknown }>['sign'], string>;

/** Decides what to sign for a machine that presents `certificate`, a certificate for `key` from the cluster's CA. */
export function entitlementOf(
  machine: string,
  certificate: Pick<CertificateFacts, 'role' | 'name' | 'serial'>,
  key: string,
  recorded: RecordedIdentity,
): Entitlement {
  const { pinnedKey, isRevoked } = recorded;
  if (isCallersOwn(certificate.role))
    return {
      refuse: `has the certificate of ${certificate.role} ${certificate.name} instead of an agent certificate`,
      hint: resetHint(machine),
    };
  if (certificate.role === 'machine') {
    const isOwn =
      certificate.name === machine && !isRevoked(certificate.serial) && (pinnedKey === undefined || pinnedKey === key);
    return isOwn ? { sign: { role: 'machine', name: machine } } : { sign: 'new-key' };
  }
  const refuse: Refuse = (reason, hint = rejoin(machine)) => ({ refuse: reason, hint });
  if (isRevoked(certificate.serial))
    return refuse(`has a revoked ${certificate.role} certificate (serial ${certificate.serial})`);
  return recorded.node === 'unknown'
    ? entitlementWithoutQuorum(certificate.role, certificate.name, key, recorded, refuse)
    : entitlementWithQuorum(certificate.role, certificate.name, { key, serial: certificate.serial }, recorded, refuse);
}

type NodeRole = 'manager' | 'worker';
type Refuse = (reason: string, hint?: HintInput) => Entitlement;

/** Returns the hint for a node whose certificate cannot be renewed. */
export function rejoin(machine: string): HintInput {
  const commands = [cmd`belt swarm leave ${machine}`, cmd`belt swarm join <manager> ${machine}`];
  return { commands, text: 'Remove the node from the swarm, then join it again.' };
}

/** With quorum, signs for the listed node in the lower of its two roles. Only the managers grant a higher role. */
function entitlementWithQuorum(
  role: NodeRole,
  id: string,
  { key, serial }: { readonly key: string; readonly serial: string },
  { node, pinnedKey, isListed }: RecordedIdentity,
  refuse: Refuse,
): Entitlement {
  if (node === null || node === 'unknown') return refuse(`has a ${role} certificate but is not a swarm node`);
  if (node.id !== id) return refuse(`has a certificate for node ${id}, but its node ID in the swarm is ${node.id}`);
  if (pinnedKey !== key && !isListed(serial, id))
    return refuse('has a key that neither the swarm nor bootstrap recorded for it');
  return { sign: { role: role === 'manager' && node.role === 'manager' ? 'manager' : 'worker', name: id } };
}

/** Without quorum, signs only a key that bootstrap pinned. A manager must also match the cached manager ID. */
function entitlementWithoutQuorum(
  role: NodeRole,
  id: string,
  key: string,
  { pinnedKey, rememberedManager }: RecordedIdentity,
  refuse: Refuse,
): Entitlement {
  const hint = {
    commands: [cmd`belt swarm status`],
    text: 'Restore quorum, so that the swarm can confirm the identity.',
  };
  if (pinnedKey !== key) return refuse('has a different key from the one pinned at bootstrap', hint);
  if (role === 'manager' && rememberedManager !== id)
    return refuse('has a manager certificate but is not recorded as that manager', hint);
  return { sign: { role, name: id } };
}
