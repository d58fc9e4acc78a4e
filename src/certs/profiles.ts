/**
 * Who may be what, and for how long. A certificate says one thing: this key is `name` in `role` of cluster `cluster`.
 * It is said once, in a URI of the subject alternative names, `belt://<cluster id>/<role>/<name>`; the subject repeats
 * it for people.
 */
import { BeltError } from '../errors.ts';

/**
 * `operator`: a person or script with the CLI. `reader`: one who may look and change nothing; agents of 0.2 do not know
 * the word, and turn its certificates away. `machine`: node plane only, before a role. `worker`, `manager`: nodes.
 * `deployer`: a deploy token, whose grant follows the name after a `?`.
 */
export type Role = 'operator' | 'reader' | 'deployer' | 'machine' | 'worker' | 'manager';
export const ROLES: readonly Role[] = ['operator', 'reader', 'deployer', 'machine', 'worker', 'manager'];

/** Whether a certificate is a person's or a script's: it calls, and no agent may show it. */
export const isCallersOwn = (role: Role): role is 'operator' | 'reader' | 'deployer' =>
  role === 'operator' || role === 'reader' || role === 'deployer';

/** What a certificate says. */
export interface Identity {
  /** The cluster's id: 32 lower-case hex digits. */
  readonly cluster: string;
  readonly role: Role;
  /** Node id, machine name or operator name. */
  readonly name: string;
  /** Only for a `deployer`: what it may do, as base64url. */
  readonly grant?: string;
}

const DAY_MS = 86_400_000;
/** Lifetimes, milliseconds (design, section 8). */
export const LIFETIME_MS: Readonly<Record<Role, number>> = {
  operator: 90 * DAY_MS,
  reader: 90 * DAY_MS,
  deployer: 365 * DAY_MS,
  machine: 30 * DAY_MS,
  worker: 30 * DAY_MS,
  manager: 30 * DAY_MS,
};
/** A CA outlives every certificate it signs by far; it is rotated, not waited for. */
export const AUTHORITY_LIFETIME_MS = 3650 * DAY_MS;
/** Certificates start this much in the past, so that a machine whose clock is behind accepts a fresh one. */
export const BACKDATE_MS = 300_000;
/** How far the signer's clock may differ from a machine's. One minute of the backdating is reserved for delivery. */
export const CLOCK_SKEW_MAX_MS = BACKDATE_MS - 60_000;

const CLUSTER = /^[0-9a-f]{32}$/;
/** What may stand as a name in a certificate. */
export const CERTIFIED_NAME = /^[A-Za-z0-9]([A-Za-z0-9._-]{0,62}[A-Za-z0-9])?$/;

/** The URI of an identity; throws a plain `Error` for one that could not be read back. */
export function identityUri({ cluster, role, name, grant }: Identity): string {
  if (!CLUSTER.test(cluster)) throw new Error(`"${cluster}" is not a cluster id`);
  if (!CERTIFIED_NAME.test(name)) throw new Error(`"${name}" is not a valid name for a certificate`);
  return `belt://${cluster}/${role}/${name}${grant === undefined ? '' : `?${grant}`}`;
}

/** The identity a URI says; throws `certificate` where it says none. */
export function parseIdentityUri(uri: string): Identity {
  const [, cluster = '', role = '', name = '', grant] =
    /^belt:\/\/([^/]*)\/([^/]*)\/([^/?]*)(?:\?([\w-]+))?$/.exec(uri) ?? [];
  if (
    !CLUSTER.test(cluster) ||
    !ROLES.includes(role as Role) ||
    !CERTIFIED_NAME.test(name) ||
    (grant !== undefined && role !== 'deployer')
  )
    throw new BeltError('certificate', 'The certificate does not name a cluster and a role');
  return { cluster, role: role as Role, name, ...(grant === undefined ? {} : { grant }) };
}
