/** Creates, lists, approves and revokes invitations. */
import { hash as computeHash, randomBytes } from 'node:crypto';

import { invitationKey } from '../../certs/invitation-key.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { canonicalCidr, parseCidr } from '../../net/cidr.ts';
import {
  type Applicant,
  type Invitation,
  revoked,
  SOURCES_FACT,
  statusOf,
} from '../../planning/invitations/invitation.ts';
import { parseHostKey } from '../../ssh/host-key.ts';
import { buildVersion } from '../../swarm-agent/bundle.ts';
import { readInstallation } from '../../swarm/controller/record.ts';
import { readInvitations, updateInvitations } from '../../swarm/records/invitations.ts';
import { readAuthority } from '../../workspace/cluster-credentials.ts';
import { publishFacts } from '../../workspace/facts/publish.ts';
import { planCluster, updateFirewalls } from '../../workspace/network/network-plan.ts';
import { CA_PASSPHRASE } from '../../workspace/new-cluster.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { ensureController, readControllerSetup } from '../controller/ensure-controller.ts';
import { updateController } from '../controller/install-controller.ts';
import { warnOfClosedInvitationPort } from '../hosts/exposed-ports.ts';
import { invitationCommand } from './script.ts';
import { finishInstallation } from '../controller/deploy-controller.ts';
import { rememberSecret } from '../keys/portable-secrets.ts';
import { migrateBeforeJoin } from '../upgrade/secure-network.ts';

export interface InviteRequest {
  readonly prefix: string;
  readonly from: readonly string[];
  readonly uses: number;
  readonly lifetimeMs: number;
  readonly autoApprove: boolean;
}

export interface IssuedInvitation {
  readonly id: string;
  readonly expires: string;
  readonly requiresApproval: boolean;
  /** Contains the token. */
  readonly command: string;
}

export const USES_MAX = 250;
const DAY_MS = 86_400_000;
const LIFETIME_MAX_DAYS = 30;
const LISTENING = { forMs: 120_000, everyMs: 500 } as const;

const read = (ws: Workspace) => withSwarm(ws, requireCluster(ws), readInvitations);
const update = (ws: Workspace, change: Parameters<typeof updateInvitations>[2]) =>
  withSwarm(ws, ws.cluster(), (swarm) => updateInvitations(swarm, ws.signal, change));

function validate({ prefix, from, lifetimeMs }: InviteRequest): void {
  if (!/^[a-z][a-z0-9-]{0,29}$/.test(prefix))
    throw new BeltError('usage', `Invalid --prefix '${prefix}': use up to 30 lowercase letters, digits and hyphens`);
  for (const block of from)
    if (parseCidr(block) === null || block.includes(':'))
      throw new BeltError('usage', `Invalid --from '${block}': expected an IPv4 range such as 203.0.113.0/24`);
  if (!(lifetimeMs >= 60_000 && lifetimeMs <= LIFETIME_MAX_DAYS * DAY_MS))
    throw new BeltError('usage', `Invalid --expires: expected a duration from 1m to ${LIFETIME_MAX_DAYS}d`);
}

/** The managers' addresses, the private ones first. Throws if a cloud's firewall would keep the machines out. */
async function managerAddresses(ws: Workspace, { from }: InviteRequest): Promise<string[]> {
  const { firewalls, places } = await planCluster(ws, ws.cluster().state);
  const managers = places.filter(({ role }) => role === 'manager');
  if (from.length === 0 && managers.some(({ driver }) => firewalls.has(driver)))
    throw new BeltError('usage', "belt manages the managers' firewall, so --from must name the machines' addresses");
  if (firewalls.size > 0 && (await readControllerSetup(ws))?.heals !== true)
    throw new BeltError(
      'refused',
      'Invitations require a controller with cloud credentials, which updates the firewall',
      {
        hint: cmd`belt controller install`,
      },
    );

  const { machines } = ws.cluster().state;
  await warnOfClosedInvitationPort(
    ws,
    managers.flatMap(({ name }) => machines[name] ?? []),
  );
  const addresses = [...managers.map((one) => one.privateIpv4), ...managers.map((one) => one.publicIpv4)];
  return [...new Set(addresses)].filter((address) => address !== null);
}

/** Updates the firewalls that belt manages to admit the sources of the invitations. */
async function shareSources(ws: Workspace): Promise<void> {
  if ((await planCluster(ws, ws.cluster().state)).firewalls.size === 0) return;
  await withLeasedSwarm(ws, async (leased, swarm) => {
    const { invitations } = await readInvitations(swarm);
    const sources = invitations.flatMap(({ isRevoked, from, expiresAt }) => (isRevoked ? [] : { from, expiresAt }));
    await publishFacts(leased, swarm, () => ({ [SOURCES_FACT]: sources }));
    await updateFirewalls(leased, {});
  });
}

async function awaitListener(ws: Workspace, id: string): Promise<void> {
  const look = async () => (await read(ws)).invitations.find((one) => one.id === id && one.isServed) ?? null;
  if (await ws.during('check', 'waiting for the controller', null, () => lookFor(look, LISTENING, ws.signal))) return;

  await revokeInvitation(ws, id);
  throw new BeltError('timeout', 'Timed out waiting for the controller to accept invitations', {
    hint: cmd`belt controller status`,
  });
}

/** Installs or updates the controller if necessary, and returns once that listens. */
export async function createInvitation(ws: Workspace, request: InviteRequest): Promise<IssuedInvitation> {
  validate(request);
  const cluster = requireCluster(ws);
  const installation = await withSwarm(ws, cluster, readInstallation);
  const { pin } = invitationKey(readAuthority(cluster.files, ws.ports.env[CA_PASSPHRASE] || undefined), ws.ports.now());
  const addresses = await managerAddresses(ws, request);
  // The controller asks nobody, so a migration for the invited machines must precede them.
  await migrateBeforeJoin(ws, [`${request.prefix}-*`]);
  const isCurrent = installation?.version === buildVersion();
  await propose(ws, [
    ...stepOn('update', isCurrent ? [] : [cluster.name], 'install this version of the controller'),
    ...stepOn('open', [cluster.name], 'create an invitation for workers'),
  ]);
  if (installation === null) await ensureController(ws, { purpose: 'join invited machines' });
  else if (isCurrent) await finishInstallation(ws, installation);
  else await updateController(ws);

  const { prefix, uses, from, lifetimeMs, autoApprove } = request;
  const token = randomBytes(24).toString('hex');
  const id = randomBytes(4).toString('hex');
  const expiresAt = (await read(ws)).now + lifetimeMs;
  const requiresApproval = uses > 1 && !autoApprove;
  const invitation: Invitation = {
    id,
    hash: computeHash('sha256', token),
    pin,
    prefix,
    from: from.map(canonicalCidr),
    uses,
    expiresAt,
    requiresApproval,
    isRevoked: false,
    isServed: false,
    machines: [],
  };
  await update(ws, (all, now) => [
    ...all
      .filter((one) => one.id !== id && now < one.expiresAt + DAY_MS)
      .map((one) => (one.isRevoked ? { ...one, machines: [] } : one)),
    invitation,
  ]);
  await shareSources(ws);
  await awaitListener(ws, id);

  const command = invitationCommand(invitation, token, addresses);
  rememberSecret(ws, 'invitation', command);
  return { id, expires: new Date(expiresAt).toISOString(), requiresApproval, command };
}

const ID_SHOWN_MAX = 12;

/** Revokes the invitation with this ID or token, and returns its ID. Its nodes stay. */
export async function revokeInvitation(ws: Workspace, idOrToken: string): Promise<string> {
  const hash = computeHash('sha256', /\b[0-9a-f]{48}\b/.exec(idOrToken)?.[0] ?? '');
  const id = (await read(ws)).invitations.find((one) => one.id === idOrToken || one.hash === hash)?.id;
  if (id === undefined) {
    // Anything longer than an ID may be a mistyped token.
    const shown = idOrToken.length <= ID_SHOWN_MAX ? ` ${idOrToken}` : '';
    throw new BeltError('failed', `Invitation${shown} not found`, { hint: cmd`belt swarm invitations` });
  }

  await propose(ws, stepOn('close', [ws.clusterName], `revoke invitation ${id}`));
  await revokeInvitations(ws, [id]);
  return id;
}

/** Warns of the open invitations, which pin the current CA, and returns their IDs. */
export async function warnOfEndingInvitations(ws: Workspace): Promise<string[]> {
  // The rotation itself reports managers that do not answer.
  const rows = await listInvitations(ws).catch(failureIn);
  if (isBeltError(rows)) return [];

  const ids = rows.filter(({ status }) => status === 'open').map(({ id }) => id);
  for (const id of ids)
    ws.tell('stack_warning', `The rotation ends invitation ${id}. Replace it afterwards: belt swarm invite`);
  return ids;
}

/** Also removes their firewall rules. */
export async function revokeInvitations(ws: Workspace, ids: readonly string[]): Promise<void> {
  if (ids.length === 0) return;
  await update(ws, (all) => all.map((one) => (ids.includes(one.id) ? revoked(one) : one)));
  await shareSources(ws);
}

/** Lets the controller join machines that are pending, or try failed ones again. Throws `unknown_machine`. */
export async function approveMachines(ws: Workspace, names: readonly string[]): Promise<void> {
  const known = (await read(ws)).invitations.flatMap(({ machines }) => machines.map(({ name }) => name));
  const unknown = names.filter((name) => !known.includes(name));
  if (unknown.length > 0)
    throw new BeltError('unknown_machine', `${unknown.join(', ')} has not asked to join`, {
      hint: cmd`belt swarm invitations`,
    });

  await propose(ws, stepOn('join', names, 'approve the invited machines'));
  const approve = (one: Applicant): Applicant =>
    names.includes(one.name) && one.status !== 'joined' ? { ...one, status: 'joining', error: null } : one;
  await update(ws, (all) => all.map((one) => ({ ...one, machines: one.machines.map(approve) })));
}

export interface InvitationRow extends Pick<Invitation, 'id' | 'uses' | 'from' | 'requiresApproval'> {
  readonly status: ReturnType<typeof statusOf>;
  readonly expires: string;
  readonly machines: readonly (Pick<Applicant, 'name' | 'address' | 'status' | 'error'> & {
    readonly fingerprint: string;
  })[];
}

export async function listInvitations(ws: Workspace): Promise<InvitationRow[]> {
  const { invitations, now } = await read(ws);
  return invitations.map((invitation) => {
    const { id, uses, from, requiresApproval, expiresAt } = invitation;
    const machines = invitation.machines.map(({ name, address, status, error, hostKey }) => ({
      name,
      address,
      status,
      error,
      fingerprint: parseHostKey(hostKey).fingerprint,
    }));
    return {
      id,
      status: statusOf(invitation, now),
      uses,
      from,
      requiresApproval,
      expires: new Date(expiresAt).toISOString(),
      machines,
    };
  });
}
