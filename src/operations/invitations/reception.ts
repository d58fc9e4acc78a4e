/** Answers the calls of invited machines. A call without a valid token never reaches the managers. */
import { hash as computeHash } from 'node:crypto';

import {
  admit,
  type Applicant,
  applicantOf,
  type Caller,
  type Invitation,
  revoked,
} from '../../planning/invitations/invitation.ts';
import { clusterPublicKey } from '../../state/cluster.ts';
import { authorizedLine } from '../../swarm/adoption/inspect-host.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { type Invitations, updateInvitations } from '../../swarm/records/invitations.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { addressOwners, simulatedMachine } from './join-applicants.ts';
import type { Call } from './listener.ts';

interface QueuedCall {
  readonly call: Call;
  readonly resolve: (answer: string) => void;
}

const UNKNOWN = 'The cluster does not know this invitation.';
const QUEUE_MAX = 256;

function answerOf(verdict: Applicant | string): string {
  if (typeof verdict === 'string') return `refused ${verdict}`;
  const { status, name, error } = verdict;
  const texts = {
    pending: `This machine joins when an operator runs: belt swarm invite --approve ${name}`,
    joining: `Joining the swarm as ${name}`,
    joined: `Joined the swarm as worker ${name}`,
    failed: `Failed to join the swarm: ${error}`,
  };
  return `${status} ${texts[status]}`;
}

export class Reception {
  readonly #ws: WorkspaceView;
  readonly #queue: QueuedCall[] = [];
  #known: Invitations;
  #state: ReturnType<WorkspaceView['cluster']>['state'];

  constructor(ws: WorkspaceView, known: Invitations) {
    this.#ws = ws;
    this.#known = known;
    this.#state = ws.cluster().state;
  }

  get hasQueuedCalls(): boolean {
    return this.#queue.length > 0;
  }

  /** A call that requires a decision is answered by the next {@link synchronize}. */
  async answer(call: Call): Promise<string> {
    const hash = computeHash('sha256', call.token);
    const invitation = this.#known.invitations.find((one) => one.hash === hash);
    if (invitation === undefined) return answerOf(UNKNOWN);
    if (call.path === '/status')
      return answerOf(applicantOf(invitation, this.#caller(invitation, call)) ?? 'The invitation was revoked.');

    if (this.#queue.length >= QUEUE_MAX) throw new Error('Too many calls');
    return new Promise((resolve) => this.#queue.push({ call, resolve }));
  }

  /** Reads the record, and stores the queued calls in one write. Invitations of another CA than `pin`'s are revoked. */
  async synchronize(swarm: RecordClient, pin: string): Promise<Invitations> {
    this.#state = this.#ws.cluster().state;
    const queued = this.#queue.splice(0);
    const verdicts = new Map<Call, Applicant | string>();
    let { now } = this.#known;
    const withCall = (invitation: Invitation, { call }: QueuedCall): Invitation => {
      if (computeHash('sha256', call.token) !== invitation.hash) return invitation;
      const verdict = this.#admit(invitation, call, now);
      verdicts.set(call, verdict);
      if (call.path !== '/join' || typeof verdict === 'string' || invitation.machines.includes(verdict))
        return invitation;
      return { ...invitation, machines: [...invitation.machines.filter(({ name }) => name !== verdict.name), verdict] };
    };

    const invitations = await updateInvitations(swarm, this.#ws.signal, (all, time) => {
      now = time;
      // An invitation that was never served may be from a CA that this controller is about to get.
      const ofOtherCa = (one: Invitation): Invitation => (one.isServed ? revoked(one) : one);
      return all.map((one) => (one.pin === pin ? queued.reduce(withCall, { ...one, isServed: true }) : ofOtherCa(one)));
    });
    this.#known = { invitations, now };
    for (const { call, resolve } of queued) {
      const verdict = verdicts.get(call) ?? UNKNOWN;
      const getsKey = call.path === '/check' && typeof verdict !== 'string' && verdict.status !== 'joined';
      resolve(getsKey ? `key ${authorizedLine(clusterPublicKey(this.#ws.cluster().files))}` : answerOf(verdict));
    }
    return this.#known;
  }

  /** belt chooses the name, because data and groups belong to names. */
  #caller({ id, prefix }: Invitation, { address, port, user, hostKey }: Call): Caller {
    const name =
      simulatedMachine(this.#state, address)?.name ??
      `${prefix}-${computeHash('sha256', `${id} ${address} ${hostKey}`).slice(0, 8)}`;
    return { name, address, port, user, hostKey };
  }

  #admit(invitation: Invitation, call: Call, now: number): Applicant | string {
    return admit(invitation, this.#caller(invitation, call), addressOwners(this.#state), now);
  }
}
