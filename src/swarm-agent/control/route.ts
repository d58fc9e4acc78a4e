/**
 * Where a call of the cluster plane is answered: here when this manager leads, else at the leader, one hop. Without a
 * quorum the caller is told within 3 s how many managers there are and how many it takes; managers that have one are
 * given the time of an election.
 */
import { RECOVER } from '../../hint.ts';
import { randomUUID } from 'node:crypto';

import { BeltError, isBeltError, cmd } from '../../errors.ts';
import { pause, type Clock } from '../../concurrency/clock.ts';
import type { ManagerConnections } from '../rpc/manager-connections.ts';
import { notKnown, type CallerIdentity } from '../rpc/authorize.ts';
import { CALLS } from '../protocol/calls.ts';
import type { RaftGroup } from '../member/group.ts';
import type { CallContext } from '../rpc/dispatch.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';
import { managerAddresses, majorityOf } from './view.ts';

/**
 * Milliseconds: how long a leader is waited for, how often it is looked for, how long the others have to show that they
 * live (together under 3 s), and how long a leader is waited for where enough of them do.
 */
const ROUTE = { leaderMs: 1500, lookMs: 50, probeMs: 1000, electMs: 3000 } as const;

export interface RouteOptions {
  readonly clock: Clock;
  readonly group: RaftGroup;
  readonly peers: ManagerConnections;
  readonly signal: AbortSignal;
}

/** `request` is always there, so that a second try is the same write. */
export type LeaderContext = CallContext & { readonly request: string };

/** What answers a call of the cluster plane at any manager, made of what the leader does for it. */
export type OnLeader = <P, R>(
  handler: (params: P, context: LeaderContext) => Promise<R>,
) => (params: P, context: CallContext) => Promise<R>;

/** Has each call answered here or at the leader. */
export function onLeader(options: RouteOptions): OnLeader {
  return (handler) => (params, context) => {
    const lead = (there: LeaderContext): ReturnType<typeof handler> => handler(params, there);
    return context.passedOnBy === undefined
      ? route(options, lead, params, context)
      : answerForwarded(options, lead, context, context.passedOnBy);
  };
}

/** Answers the call here or at the leader. Rejects with what the leader says, `no_quorum`, or `outcome_unknown`. */
export async function route<R>(
  options: RouteOptions,
  lead: (context: LeaderContext) => Promise<R>,
  params: unknown,
  context: CallContext,
): Promise<R> {
  const { clock, group } = options;
  const request = context.request ?? newRequest();
  let giveUp = Math.min(clock.monotonic() + ROUTE.leaderMs, context.deadline);
  const began = clock.now();
  let { first } = context;
  let unknown: BeltError | null = null;
  let electing = false;
  for (;;) {
    try {
      const leader = leaderOf(group);
      if (leader === 'self') return await lead({ ...context, request, first });
      if (leader !== null) return (await forward(options, leader, params, { ...context, request, first })) as R;
    } catch (error) {
      if (!isBeltError(error) || !['no_quorum', 'outcome_unknown', 'unreachable', 'timeout'].includes(error.code))
        throw error;
      // A repeat so old that no manager can tell: asking again would tell no more.
      if (error.code === 'outcome_unknown' && !error.retryable) throw error;
      if (error.code === 'outcome_unknown') {
        unknown = error;
        first ??= began;
      }
    }
    if (clock.monotonic() >= giveUp || options.signal.aborted) {
      const counted = await countManagers(options);
      if (
        electing ||
        counted.reachable < counted.needed ||
        clock.monotonic() >= context.deadline ||
        options.signal.aborted
      )
        throw withoutLeader(counted, unknown);
      electing = true;
      giveUp = Math.min(clock.monotonic() + ROUTE.electMs, context.deadline);
    }
    await pause(clock, ROUTE.lookMs, options.signal);
  }
}

/**
 * A call that manager `by` passed on: answered here or not at all, so that no call goes in circles. Rejects with
 * `no_quorum`, `forbidden`, or what the call does.
 */
async function answerForwarded<R>(
  { group }: RouteOptions,
  lead: (context: LeaderContext) => Promise<R>,
  context: CallContext,
  by: string,
): Promise<R> {
  if (leaderOf(group) !== 'self') throw new BeltError('no_quorum', 'This manager is no longer the leader');
  // Who passes calls on speaks for operators: a certificate that outlived its node does not make a manager.
  const manages = (): boolean => group.state.tables.nodes.get(by)?.role === 'manager';
  if (!manages()) await group.read();
  if (!manages()) throw notKnown(by);
  return lead({ ...context, request: context.request ?? newRequest() });
}

/** Node.js draws the chance for many of these at once: a call's own took a twentieth of a busy leader's time. */
const newRequest = (): string => randomUUID().replaceAll('-', '');

function leaderOf(group: RaftGroup): ManagerAddress | 'self' | null {
  const status = group.status();
  if (status.role === 'leader') return 'self';
  if (status.leader === null || status.leader === group.id) return null;
  return managerAddresses(group.state, status).find(({ id }) => id === status.leader) ?? null;
}

async function forward(
  { clock, peers }: RouteOptions,
  leader: ManagerAddress,
  params: unknown,
  context: LeaderContext,
): Promise<unknown> {
  const timeoutMs = Math.max(1, Math.floor(context.deadline - clock.monotonic()));
  const { call, request, first } = context;
  const ageMs = first === null ? undefined : Math.max(0, Math.round(clock.now() - first));
  try {
    return await peers.call(
      leader,
      'forward',
      { call, params, request, caller: wireCaller(context.caller), from: context.from },
      { timeoutMs, request, ageMs },
    );
  } catch (error) {
    // `forward` counts as a write whatever it carries; a read that was lost can simply be asked again.
    if (isBeltError(error, 'outcome_unknown') && !CALLS[call].write)
      throw new BeltError('unreachable', error.message, { cause: error });
    throw error;
  }
}

function wireCaller({ role, name }: CallerIdentity): {
  role: Exclude<CallerIdentity['role'], 'machine'>;
  name: string;
} {
  if (role === 'machine')
    throw new BeltError('forbidden', 'A machine that has not joined the swarm cannot send requests to the leader');
  return { role, name };
}

interface Counted {
  readonly managers: number;
  readonly reachable: number;
  readonly needed: number;
  /** The names of the managers that did not respond. */
  readonly unreachable: readonly string[];
}

/** How many managers give a sign of life; each is asked. */
async function countManagers({ clock, group, peers, signal }: RouteOptions): Promise<Counted> {
  const managers = managerAddresses(group.state, group.status());
  const probes = managers.map(async (manager) => {
    if (manager.id === group.id) return true;
    const late = pause(clock, ROUTE.probeMs, signal).then(() => false);
    return Promise.race([
      late,
      peers.call(manager, 'node.health', {}, { timeoutMs: ROUTE.probeMs }).then(
        ({ raft }) => raft !== null && raft.state !== 'stopped',
        () => false,
      ),
    ]);
  });
  // At most the nine managers a swarm can sensibly have.
  const answers = await Promise.all(probes);
  return {
    managers: managers.length,
    reachable: answers.filter(Boolean).length,
    unreachable: managers.filter((_, at) => !answers[at]).map(({ name }) => name),
    needed: majorityOf(managers.length),
  };
}

/** The refusal for want of a leader; `unknown` where the call had been sent to one. */
function withoutLeader({ managers, reachable, needed, unreachable }: Counted, unknown: BeltError | null): BeltError {
  const isElecting = reachable >= needed;
  const why = isElecting
    ? `The managers have not elected a leader yet (${reachable} of ${managers} reachable)`
    : `No quorum: ${reachable} of ${managers} managers reachable, ${needed} required`;
  if (unknown !== null)
    return new BeltError('outcome_unknown', `${why}. The change may or may not have been applied.`, {
      hint: { rerun: true, text: 'It is safe to rerun the command.' },
      cause: unknown,
    });
  return new BeltError('no_quorum', why, {
    // This tells the caller that waiting can help.
    retryAfterMs: isElecting ? 1_000 : undefined,
    hint: isElecting
      ? { rerun: true }
      : {
          commands: [RECOVER, cmd`belt start ${unreachable}`],
        },
  });
}
