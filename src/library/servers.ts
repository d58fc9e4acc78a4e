/** `belt swarm add`, `belt swarm invite` and `belt swarm invitations`. */
import * as v from 'valibot';

import { durationMs } from '../input/duration.ts';
import { addHosts } from '../operations/adoption/add-hosts.ts';
import * as invitations from '../operations/invitations/manage-invitations.ts';
import { cloudInitOf } from '../operations/invitations/script.ts';
import type { Workspace } from '../workspace/workspace.ts';
import type { ClusterPlan } from './apply.ts';
import { libraryFunction, listOf } from './call.ts';
import { type Checked, FLAG, NAMES, optionalRequest, requiredRequest, TEXT } from './request.ts';
import type { Names, Workplace } from './workplace.ts';

export interface AddServersRequest {
  /** Each is `[USER@]HOST[:PORT]`, where HOST may be a range. */
  readonly hosts: Names;
  readonly manager?: boolean;
  /** The group in the cluster file, which is created if necessary. */
  readonly group?: string;
}

export interface AddServersResult extends ClusterPlan {
  readonly group: string;
  /** The servers' machine names. */
  readonly added: readonly string[];
}

export interface InvitationRequest {
  /** The number of machines that may join. Default: 1. */
  readonly uses?: number;
  /** The invitation's lifetime. Default: `24h`. */
  readonly expires?: string;
  /** The IPv4 ranges that may use it. Required if belt manages the firewall. */
  readonly from?: readonly string[];
  /** The start of the machines' names. Default: `invited`. */
  readonly prefix?: string;
  /** Join the machines of a reusable invitation without approval. */
  readonly autoApprove?: boolean;
}

export interface Invitation {
  readonly id: string;
  readonly status: 'open' | 'used' | 'expired' | 'revoked';
  readonly uses: number;
  readonly from: readonly string[];
  readonly requiresApproval: boolean;
  /** ISO 8601. */
  readonly expires: string;
  readonly machines: readonly {
    readonly name: string;
    readonly address: string;
    readonly status: 'pending' | 'joining' | 'joined' | 'failed';
    readonly error: string | null;
    /** The fingerprint of the SSH host key. */
    readonly fingerprint: string;
  }[];
}

/** The shell command and the cloud-init document both contain the secret, which is stored nowhere. */
export interface IssuedInvitation extends Pick<Invitation, 'id' | 'expires' | 'requiresApproval'> {
  readonly command: string;
  readonly cloudInit: string;
}

const ADD = { hosts: NAMES, manager: FLAG, group: v.optional(TEXT) };
const INVITE = {
  uses: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(invitations.USES_MAX)), 1),
  expires: v.optional(TEXT, '24h'),
  from: v.optional(v.array(TEXT), []),
  prefix: v.optional(TEXT, 'invited'),
  autoApprove: FLAG,
};

function add(ws: Workspace, { hosts, ...rest }: Checked<typeof ADD>): Promise<AddServersResult> {
  return addHosts(ws, { ...rest, hosts: listOf(hosts) }, () => undefined);
}

/** Joins existing servers, and updates the cluster file. Rejects with `protected` unless the listener confirms. */
export const addServers: (place: Workplace, request: AddServersRequest) => Promise<AddServersResult> = libraryFunction(
  'swarm add',
  [requiredRequest(ADD)],
  add,
);

/** The dry run of {@link addServers}. */
export const previewAddServers: (place: Workplace, request: AddServersRequest) => Promise<AddServersResult> =
  libraryFunction('swarm add', [requiredRequest(ADD)], add, { dryRun: true });

/** Creates an invitation for workers. If the cluster has no controller, the listener must confirm its installation. */
export const createInvitation: (place: Workplace, request?: InvitationRequest) => Promise<IssuedInvitation> =
  libraryFunction('swarm invite', [optionalRequest(INVITE)], async (ws, request) => {
    const { expires, ...rest } = request;
    const issued = await invitations.createInvitation(ws, { ...rest, lifetimeMs: durationMs(expires) });
    return { ...issued, cloudInit: cloudInitOf(issued.command) };
  });

/** Lists the invitations, each with the machines that have used it. */
export const listInvitations: (place: Workplace) => Promise<readonly Invitation[]> = libraryFunction(
  'swarm invitations',
  [],
  invitations.listInvitations,
);

/** Lets the controller join waiting machines, and does not wait for that. Rejects with `unknown_machine`. */
export const approveMachines: (
  place: Workplace,
  request: { readonly names: string | readonly string[] },
) => Promise<{ readonly approved: readonly string[] }> = libraryFunction(
  'swarm invite',
  [requiredRequest({ names: NAMES })],
  async (ws, request) => {
    const approved = listOf(request.names);
    await invitations.approveMachines(ws, approved);
    return { approved };
  },
);

/** Revokes an invitation. Its nodes stay. Rejects with `failed` for an unknown ID. */
export const revokeInvitation: (
  place: Workplace,
  request: { readonly id: string },
) => Promise<{ readonly revoked: string }> = libraryFunction(
  'swarm invite',
  [requiredRequest({ id: TEXT })],
  async (ws, { id }) => ({ revoked: await invitations.revokeInvitation(ws, id) }),
);
