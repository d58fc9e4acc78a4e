/** What the rounds of `belt apply` and `belt keep` do for load balancers. */
import { failureIn, isBeltError } from '../../errors.ts';
import type { ObservedMember, ObservedState, Wait } from '../../planning/groups/observed-state.ts';
import { outdatedReason } from '../../planning/groups/regions.ts';
import type { Round } from '../../planning/groups/round-planner.ts';
import type { Step } from '../../planning/steps/step.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { MemberWaits } from '../load-balancers/balancer-set.ts';
import { awaitReplacements, maintainBalancers } from '../load-balancers/reconcile.ts';
import type { GroupContext } from './context.ts';
import { isTolerated } from '../../workspace/provider-outage.ts';
import { scopeOf } from '../../planning/groups/outages.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { failureText } from '../../machines/outcome-error.ts';
import { DEFECT_TEXTS, defectOf } from '../../planning/recovery/defects.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { retestOverlay } from '../network/confirm-overlay.ts';

interface BalancerOptions {
  readonly action: 'apply' | 'keep';
  /** The limit for each wait, ms. */
  readonly drainMs: number;
  readonly force: boolean;
}

/** Steps that bring new nodes. The balancers follow in a later round, once the nodes have their labels. */
const GROWING: readonly Step['do'][] = ['init', 'create', 'setup', 'join', 'label'];

function waitsOf({ ws }: GroupContext, { drainMs, force }: BalancerOptions): MemberWaits {
  const reported = new Set<string>();
  const progress = (note: string): void => {
    if (!reported.has(note)) ws.tell('group_step', note);
    reported.add(note);
  };
  return { timeoutMs: drainMs, force, progress };
}

/** Updates the balancers before a round. The controller returns a failure as a wait, so that healing continues. */
export async function followGroups(
  ctx: GroupContext,
  observed: ObservedState,
  { steps }: Round,
  options: BalancerOptions,
): Promise<Wait[]> {
  const { ws } = ctx;
  const isGrowing = steps.length > 0 && steps.every((step) => GROWING.includes(step.do));
  if (observed.voters.length === 0 || isGrowing) return [];
  try {
    await withSwarm(ws, ws.cluster(), (swarm) =>
      maintainBalancers(ws, swarm, waitsOf(ctx, options), observed.outages?.map(scopeOf)),
    );
    return [];
  } catch (error) {
    if (options.action === 'apply' && steps.length === 0 && !isTolerated(ws, error)) throw error;
    const why = `Failed to update the load balancers: ${failureIn(error).message}`;
    return [{ group: null, why, forMs: null, next: 'belt lb ls' }];
  }
}

/** Before an update drains old nodes, waits for the new ones in the balancers. Returns why a group has to pause. */
export async function replacementFailure(
  ctx: GroupContext,
  { members }: ObservedState,
  steps: readonly Step[],
  options: BalancerOptions,
): Promise<{ readonly group: string; readonly why: string } | null> {
  const { ws, desired } = ctx;
  const leaving = new Set(steps.flatMap((step) => (step.do === 'drain' ? step.on : [])));
  for (const group of options.force ? [] : desired.groups) {
    const nodes = group.names.flatMap((name) => members.get(name) ?? []).filter(({ node }) => isAgentReady(node));
    const fresh = nodes.filter((member) => outdatedReason(group, member) === null);
    if (fresh.length === 0 || !nodes.some((member) => leaving.has(member.name) && !fresh.includes(member))) continue;
    const defect = await defectAmong(ws, fresh);
    if (defect !== null) return { group: group.name, why: defect };

    const names = fresh.map(({ name }) => name);
    try {
      await withSwarm(ws, ws.cluster(), (swarm) => awaitReplacements(ws, swarm, names, waitsOf(ctx, options)));
    } catch (error) {
      if (!isBeltError(error, 'timeout')) throw error;
      return { group: group.name, why: error.message };
    }
  }
  return null;
}

/** Why a replacement takes no tasks, or null if all do. Removing the old nodes would stop the group's services. */
async function defectAmong(ws: Workspace, replacements: readonly ObservedMember[]): Promise<string | null> {
  const drained = replacements.flatMap(({ name, node }) => {
    const cause = node?.drained === true ? defectOf({ labels: node.labels, availability: 'drain' }) : null;
    return cause === null ? [] : { name, cause };
  });
  if (drained.length === 0) return null;

  const blocked = await retestOverlay(ws);
  const left = drained.find(({ name, cause }) => cause !== 'overlay' || blocked.has(name));
  if (left === undefined) return null;

  // The reason of a pause is too short for the command that opens the ports.
  const error = blocked.get(left.name);
  if (error !== undefined) ws.tell('join_problem', failureText(error));
  return `${left.name} stays drained, because ${DEFECT_TEXTS[left.cause]}`;
}
