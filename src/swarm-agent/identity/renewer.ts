/** Renews the agent's certificate: at half of its life, when the CA or the node's role changed, or when told to. */
import { BACKDATE_MS } from '../../certs/profiles.ts';
import { renewAt, retryAfterMs, type Validity } from '../../certs/renewal.ts';
import { BeltError, asBeltError, cmd } from '../../errors.ts';
import type { CallResult } from '../protocol/calls.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import { type Clock, isoTime, type Random } from '../../concurrency/clock.ts';
import type { Log } from '../ports.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import { makeCsr } from './certificates.ts';
import type { AgentIdentity } from './identity.ts';

export interface RenewerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly identity: AgentIdentity;
  readonly peers: ManagerConnections;
  readonly managers: () => readonly ManagerAddress[];
  /** By this manager, or on a worker's session; null where another has to. */
  readonly sign: (csr: string) => Promise<CallResult<'member.renew'> | null>;
  /** The new certificate is of another role. */
  readonly onRole: () => void;
}

/** A plan is as good as new for so long, ms. Timers stand still while a machine is paused, so that it is made again. */
const PLAN_MS = 60_000;
/** The base of the backoff while a CA rotation or a role change waits for the renewal, ms. */
const OVERDUE_RETRY_MS = 500;

export class Renewer {
  readonly #options: RenewerOptions;
  #cancel = (): void => undefined;
  #chance: number;
  #serial = '';
  #plannedAt = 0;
  #underWay: Promise<void> | null = null;
  #stopped = false;
  #failures = 0;
  /** Why the last try failed; null when it did not. */
  problem: string | null = null;

  constructor(options: RenewerOptions) {
    this.#options = options;
    this.#chance = options.random();
  }

  start(): void {
    this.look();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  /** Something may be due earlier than planned. */
  look(): void {
    const { clock, identity, random } = this.#options;
    const { serial } = identity.certificate;
    if (this.#stopped) return;
    const isNew = serial !== this.#serial;
    if (isNew) {
      // What kept the one before from being renewed, and the next try, are over with it.
      this.#cancel();
      this.#serial = serial;
      this.#chance = random();
      this.#failures = 0;
      this.problem = null;
    }
    if (identity.role === 'machine') return;
    const overdue = isOverdue(identity);
    const now = clock.now();
    // Nodes hear of each other all the time.
    if (!isNew && !overdue && Math.abs(now - this.#plannedAt) < PLAN_MS) return;
    this.#plannedAt = now;
    this.#cancel();
    const wait = overdue ? 0 : renewAt(lifeOf(identity), this.#chance) - now;
    this.#cancel = clock.after(wait, () => void this.#try());
  }

  /**
   * Renews now. Rejects with the reason where no manager does it. A machine certificate is renewed by the operator
   * alone. `byOthers`: also where this manager could sign by what it knows.
   */
  renew({ byOthers = false }: { readonly byOthers?: boolean } = {}): Promise<void> {
    this.#underWay ??= this.#renew(byOthers).finally(() => (this.#underWay = null));
    return this.#underWay;
  }

  async #try(): Promise<void> {
    const { clock, identity, log, random } = this.#options;
    const { serial } = identity.certificate;
    try {
      await this.renew();
    } catch (error) {
      if (serial !== this.#serial) return;
      const why = asBeltError(error).message;
      if (this.problem !== why) log(`failed to renew the certificate: ${why}`);
      this.problem = why;
      this.#failures += 1;
      const usualMs = retryAfterMs(lifeOf(identity), this.#failures, clock.now(), random());
      const soonMs = isOverdue(identity) ? OVERDUE_RETRY_MS * 2 ** this.#failures : usualMs;
      if (!this.#stopped) this.#cancel = clock.after(Math.min(usualMs, soonMs), () => void this.#try());
    }
  }

  async #renew(byOthers: boolean): Promise<void> {
    const { clock, identity, log, managers, onRole, peers, random, sign } = this.#options;
    const { role } = identity;
    if (role === 'machine')
      throw new BeltError('refused', 'Only an operator can renew a machine certificate', {
        machine: identity.config.machine,
        hint: cmd`belt certs renew ${identity.config.machine}`,
      });
    const { name } = identity.certificate;
    const csr = makeCsr(identity.key, name);
    // Not always the same manager first: a thousand nodes made together come at about the same time.
    const others = managers().toSorted(() => random() - 0.5);
    // A manager that was off until its own ran out knows an old state alone: it may have been removed since.
    const isOver = identity.certificate.notAfter < clock.now();
    const { certificate, membership } =
      (byOthers || isOver ? null : await sign(csr)) ??
      (await peers.any(others, 'member.renew', { csr }, { timeoutMs: 5000 }));
    // The node has left the cluster meanwhile, and the certificate would make it a member again.
    if (identity.certificate.name !== name) return;
    identity.become(certificate, membership);
    this.problem = null;
    this.#failures = 0;
    log(`certificate renewed until ${isoTime(identity.certificate.notAfter)}`);
    if (identity.role !== role) onRole();
    this.look();
  }
}

/** Whether the cluster expects a certificate of a newer CA or of another role. */
function isOverdue({ node, role }: AgentIdentity): boolean {
  return node !== null && (node.membership.generation > node.generation || node.membership.role !== role);
}

/**
 * From when the certificate was signed: what `src/certs` dates it back is a fixed allowance, or half of the whole for
 * one that lives shorter.
 */
function lifeOf({ certificate: { notBefore, notAfter } }: AgentIdentity): Validity {
  return { notBefore: notBefore + Math.min(BACKDATE_MS, (notAfter - notBefore) / 2), notAfter };
}
