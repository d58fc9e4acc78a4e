/**
 * The one place where machine verbs ask whether a quorum would be broken. A cluster without managers has none to break.
 */
import { BeltError, cmd, failureIn, isBeltError } from '../errors.ts';
import {
  judgeLoss,
  judgeUnseenLoss,
  type LossAct,
  type LossQuestion,
  type LossVerdict,
} from '../planning/topology/quorum.ts';
import type { ClusterView, WorkspaceView } from './workspace.ts';
import { agentCache, withSwarm } from './swarm-session.ts';
import { leftoverMembers, judgeDockerLoss } from '../planning/engines/guard.ts';
import { readDockerMembers } from '../swarm/nodes/docker-managers.ts';
import type { SwarmAccess } from '../swarm/client/access.ts';
import type { Step } from '../planning/steps/step.ts';
import { checkWithLeftovers, type ManagersBefore } from '../planning/steps/check.ts';
import { goneOrOff } from '../planning/recovery/witnesses.ts';
import { currentFleet } from './inventory/clouds.ts';
import { ruleOutSwarm } from './inventory/rule-out-swarm.ts';

/** What is about to happen to machines. */
export type GuardedAction = 'start' | 'stop' | 'kill' | 'reboot' | 'pause' | 'resize' | 'rm';

/** What a verb does to managers; null where it takes nothing away. */
const ACTS: Readonly<Record<GuardedAction, LossAct | null>> = {
  start: null,
  stop: 'stop',
  kill: 'kill',
  reboot: 'stop',
  pause: 'stop',
  resize: 'stop',
  rm: 'destroy',
};

/** Asks the clouds only if the managers that do not answer could matter. */
async function judgeUnreachable(ws: WorkspaceView, cluster: ClusterView, question: LossQuestion): Promise<LossVerdict> {
  const { voters, reachable } = question;
  const silent = voters.filter((name) => !reachable.includes(name) && name in cluster.state.machines);
  const verdict = judgeUnseenLoss(question, silent);
  if (verdict.allowed) return verdict;

  const fleet = await currentFleet(ws, cluster, silent).catch(failureIn);
  ws.signal.throwIfAborted();
  const stopped = goneOrOff(isBeltError(fleet) ? null : fleet, []);
  return judgeUnseenLoss(
    question,
    silent.filter((name) => !stopped.includes(name)),
  );
}

/**
 * Throws `refused` with the arithmetic when `action` on `names` would lose a quorum that is there now, unless `force`.
 */
export async function guardQuorum(
  ctx: WorkspaceView,
  cluster: ClusterView,
  names: readonly string[],
  action: GuardedAction,
  force: boolean,
): Promise<void> {
  const act = ACTS[action];
  if (act === null || force || ctx.choice.allowQuorumLoss === true || !cluster.exists) return;
  // Under the lease, this is the second check of a command.
  if (ctx.choice.leased !== true) await ruleOutSwarm(ctx, 'disrupt');
  const known = agentCache(cluster.files).managers;
  // Workers come and go without a question; who manages is remembered since it was formed here or first looked
  // at.
  if (known.length > 0 && !known.some(({ name }) => names.includes(name))) return;
  // If no machine was ever bootstrapped there are no managers. Otherwise they are looked for, as what is
  // remembered may be lost.
  if (
    known.length === 0 &&
    agentCache(cluster.files).bootstrapped.length === 0 &&
    Object.keys(cluster.state.hostKeys).length === 0
  )
    return;
  const verdict = await withSwarm(ctx, cluster, async (swarm) => {
    const { voters, reachable, leader } = await swarm.census();
    const question = { act, voters: voters.map(({ name }) => name), reachable, losing: names };
    const own = judgeLoss(question);
    // A reboot is how a hung manager returns, so only what leaves the machine down requires consent.
    const unseen = own.allowed && action !== 'reboot' ? await judgeUnreachable(ctx, cluster, question) : own;
    if (!unseen.allowed) return unseen;

    // A manager that is already down cannot cost Docker its quorum.
    if (leader === null || !reachable.some((name) => names.includes(name))) return own;

    const members = await readDockerMembers(swarm, ctx.signal);
    if (members !== null) return judgeDockerLoss(question, members);
    if (act === 'destroy')
      throw new BeltError(
        'refused',
        'Docker does not list its managers, so this could destroy the only complete copy of its Swarm state',
        {
          hint: {
            commands: [cmd`belt swarm rebuild --dry-run`],
            text: "Repair Docker's quorum first, or pass --allow-quorum-loss.",
          },
        },
      );
    ctx.tell('agent_problem', "Docker did not list its managers, so only belt's quorum was checked");
    return own;
  });
  if (verdict.allowed) return;

  const named = new Set(names);
  const isEverything = act === 'destroy' && Object.keys(cluster.state.machines).every((name) => named.has(name));
  const alternative = isEverything ? ' To remove the whole cluster, use belt destroy.' : '';
  throw new BeltError('refused', verdict.reason, {
    hint: {
      commands: [isEverything ? cmd`belt destroy --dry-run` : cmd`belt swarm status`],
      text: `Use --allow-quorum-loss to continue anyway.${alternative}`,
    },
  });
}

/** Throws `refused` if a rolling plan keeps belt's quorum but loses Docker's, which has leftover members. */
export async function guardDockerQuorum(
  { swarm, signal }: Pick<SwarmAccess, 'swarm' | 'signal'>,
  { steps, managers }: { readonly steps: readonly Step[]; readonly managers: ManagersBefore },
): Promise<void> {
  if (!steps.some(({ on }) => on.some((name) => managers.reachable.includes(name)))) return;
  const members = await readDockerMembers(swarm, signal);
  const leftovers = members === null ? [] : leftoverMembers(members, managers.managers);
  if (leftovers.length === 0) return;

  const [problem] = checkWithLeftovers(managers, steps, leftovers);
  if (problem === undefined) return;
  throw new BeltError('refused', `Docker Swarm still counts ${leftovers.join(', ')} as a manager, so ${problem}`, {
    hint: { commands: [cmd`belt swarm status`], text: 'Remove that member first.' },
  });
}
