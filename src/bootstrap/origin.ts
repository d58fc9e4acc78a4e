/** Determines whether a host has its own identity, that of a machine it was cloned from, or another cluster's. Pure. */
import { readPem } from '../certs/authority.ts';
import { type CertificateFacts, factsOf, keyDigest } from '../certs/identity.ts';
import { BeltError, cmd, FOREIGN_MANAGER } from '../errors.ts';
import { formatCommand } from '../hint.ts';
import { otherClusterHint, resetHint } from './foreign-hints.ts';
import type { Facts } from './facts.ts';
import type { HostFacts } from './host-facts.ts';
import type { DesiredState } from './desired-state.ts';
import { isCallersOwn } from '../certs/profiles.ts';

/** The owner of a foreign identity: another machine, another cluster, or an operator, whose key no agent may use. */
export type ForeignOwner =
  | { readonly machine: string }
  | { readonly cluster: string; readonly role: CertificateFacts['role'] }
  | { readonly operator: string };

/** Returns the owner of a foreign identity on the host. Returns null if the host has its own identity or none. */
export function foreignOwnerOf(facts: Facts, { machine, cluster, standing }: DesiredState): ForeignOwner | null {
  if (facts.certificate === null) return null;
  const x509 = readPem(facts.certificate);
  const certificate = factsOf(x509);
  if (certificate.cluster !== cluster.id) return { cluster: certificate.cluster, role: certificate.role };
  if (isCallersOwn(certificate.role)) return { operator: certificate.name };
  const key = keyDigest(x509);
  if (standing.pinnedKey === key) return null;
  // The name in the host's files is untrusted and only a fallback. A host that forges it just gets a new identity.
  const issuedTo = standing.ownerOf(key) ?? (certificate.role === 'machine' ? certificate.name : facts.agentOf);
  return issuedTo === null || issuedTo === machine ? null : { machine: issuedTo };
}

/** What the other machine reports about its host. Null if unreachable, `gone` if it is no longer in the cluster. */
export type OtherHost = Pick<HostFacts, 'instance' | 'machineId'> | null | 'gone';

/**
 * Describes the identity that the machine gives up. Throws `unfit_host` if both names are one host, and `refused` or
 * `certificate` if only the operator can decide. `isResetRequested`: the operator asked for a reset.
 */
export function checkForeignIdentity(
  facts: Facts,
  desired: DesiredState,
  foreign: ForeignOwner,
  host: OtherHost,
  isResetRequested: boolean,
): string {
  const { machine } = desired;
  const reset = resetHint(machine);
  if ('cluster' in foreign) {
    const owner = `another cluster (${foreign.cluster.slice(0, 8)}...)`;
    if (!isResetRequested) throw otherClusterError(desired, owner, foreign.role);
    return owner;
  }
  if (isNode(desired)) throw displacedNodeError(desired);
  if ('operator' in foreign) {
    const owner = `operator ${foreign.operator}`;
    if (!isResetRequested)
      throw new BeltError('certificate', `${machine} has the certificate of ${owner} instead of an agent certificate`, {
        machine,
        hint: reset,
      });
    return owner;
  }
  const other = foreign.machine;
  if (host !== 'gone' && host !== null && host.instance === facts.host?.instance) throw sameHostError(machine, other);
  if (host === null && !isResetRequested)
    throw new BeltError(
      'refused',
      `${machine} has the identity of ${other}, which is unreachable. It is either a clone of ${other} or the same host at another address. If it is a clone, pass --reset to erase its identity and Swarm state.`,
      { machine, hint: reset },
    );
  return other;
}

function otherClusterError({ machine, login }: DesiredState, owner: string, role: CertificateFacts['role']): BeltError {
  // A round of `belt apply` reports only the message, so the message has the advice too.
  const adopt = formatCommand(cmd`belt swarm adopt ${role === 'manager' ? login : 'USER@MANAGER'}`);
  const place =
    role === 'manager' || role === 'worker'
      ? `as a ${role}. To manage that cluster with its services and data, use ${adopt}.`
      : 'but is not one of its nodes';
  return new BeltError('refused', `${machine} belongs to ${owner}, ${place}`, {
    machine,
    reason: role === 'manager' ? FOREIGN_MANAGER : undefined,
    hint: otherClusterHint(machine, role, login),
  });
}

/** `belt swarm nodes` and `belt certs renew` would lead back to this error, so the hint is a way to rejoin. */
function displacedNodeError({ machine, standing }: DesiredState): BeltError {
  const hint =
    standing.node === 'unknown'
      ? { commands: [cmd`belt swarm rebuild --dry-run`, cmd`belt backup restore latest --dry-run`] }
      : cmd`belt swarm replace ${machine} ${machine} --dry-run`;
  return new BeltError('refused', `${machine} is a swarm node, but has another machine's identity`, { machine, hint });
}

/** Whether the machine is a swarm node. */
function isNode({ standing: { node, rememberedManager } }: DesiredState): boolean {
  return node === 'unknown' ? rememberedManager !== null : node !== null;
}

/** Builds the error for two machines on one host, where the second agent would replace the first. */
export function sameHostError(machine: string, other: string): BeltError {
  return new BeltError(
    'unfit_host',
    `${machine} and ${other} are the same host at two addresses. List the host only once, and remove ${machine}.`,
    { machine, hint: cmd`belt ls ${other} ${machine}` },
  );
}

/** Builds the warning for a duplicate machine ID. DHCP leases and logs use this ID to distinguish hosts. */
export function duplicateMachineIdWarning(
  { machine, asRoot }: Pick<DesiredState, 'machine' | 'asRoot'>,
  other: string,
): string {
  return (
    `it has the same /etc/machine-id as ${other}, and probably the same SSH host keys. To regenerate them, run ` +
    `${formatCommand(asRoot)} sh -c 'rm /etc/machine-id /etc/ssh/ssh_host_*; systemd-machine-id-setup; ssh-keygen -A; reboot', ` +
    `then belt bootstrap --accept-new-host-key ${machine}`
  );
}
