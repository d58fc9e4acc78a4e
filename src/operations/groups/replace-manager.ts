/** `belt swarm replace` of a dead manager in a declared cluster: the manager is recreated as declared. */
import { forecast } from '../../planning/groups/forecast.ts';
import { namesOf } from '../../planning/groups/specification.ts';
import { journalOf, RESUME_MS, withJournalEntry } from '../../swarm/records/journal.ts';
import { readFleet } from '../../swarm/nodes/read-fleet.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { DRAIN_MS } from '../../swarm/tasks/drain.ts';
import type { ChangeResult, ChangeOptions } from '../nodes/change-nodes.ts';
import { converge } from './converge.ts';
import { formatWait, pendingError } from './pending.ts';
import { GroupState } from '../declaration/group-state.ts';
import { noteReplacement } from './note-replacement.ts';
import { observe } from './observe.ts';
import { openAppliedContext, type GroupContext } from './context.ts';
import { withDataProtection } from './protect-data.ts';
import { type NodeReplacementRequest, replaceNode } from '../nodes/remove-nodes.ts';
import { endWithPreview } from '../preview.ts';
import { endDryRun } from '../../workspace/propose.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import type { Step } from '../../planning/steps/step.ts';
import { termsOfSteps } from '../../planning/steps/irreversible.ts';
import { actsOfRounds } from './round-consent.ts';

const ACTION = 'swarm replace';
/** Marks the journal entries of this operation among those of other replacements. */
const RECREATED = { recreated: true } as const;
/** How long creating and joining the new manager may take, ms. */
const TIMEOUT_MS = 3_600_000;

/** Recreates the manager `name`. Resolves with null if it is not a dead manager of a declared group. */
async function replaceDeclaredManager(
  ws: Workspace,
  name: string,
  options: ChangeOptions,
): Promise<ChangeResult | null> {
  const state = await withSwarm(ws, ws.cluster(), (swarm) => stateOf(swarm, name, ws.ports.now()));
  if (state === 'other') return null;
  if (state !== 'done') return withLease(ws, (leased) => recreate(leased, name, options));
  endDryRun(ws, []);
  return { steps: [], warnings: [], done: true };
}

async function stateOf(swarm: Swarm, name: string, now: number): Promise<'due' | 'done' | 'other'> {
  const page = (await GroupState.read(swarm)).current;
  const isDeclared = Object.entries(page.groups).some(
    ([group, entry]) =>
      entry.role === 'manager' && page.history.paused[group] === undefined && namesOf(group, entry).includes(name),
  );
  if (!isDeclared) return 'other';
  const { fleet } = await readFleet(swarm);
  if (fleet.managers.some((manager) => manager.name === name && !manager.alive)) return 'due';
  const last = (await journalOf(swarm)).find(({ action, subject }) => action === ACTION && subject === name);
  if (last?.keeps !== JSON.stringify(RECREATED) || now - Date.parse(last.intendedAt) > RESUME_MS) return 'other';
  return last.state === 'done' ? 'done' : 'due';
}

interface Recreation extends Confirmation {
  readonly ctx: GroupContext;
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
}

async function planRecreation(ws: Workspace, name: string, force: boolean): Promise<Recreation> {
  const ctx = { ...(await openAppliedContext(ws)), lost: name };
  const { desired, groupState } = ctx;
  const observation = await observe(ctx);
  const rules = {
    now: groupState.now(ws.ports),
    attended: true,
    force,
    allowDataLoss: ws.choice.allowDataLoss,
    replaces: name,
  };
  const { history } = groupState.current;
  const { steps, waits } = await withDataProtection(ws, observation.observed, { ...desired, history }, (seen) =>
    forecast(desired, seen, history, rules),
  );

  const warnings = waits.map(formatWait);
  const isBlocked = steps.length === 0 && waits.some(({ forMs, isNotice }) => forMs === null && isNotice !== true);
  if (isBlocked) throw pendingError(waits, false);
  if (ws.choice.dryRun) endWithPreview(ws, { steps, warnings });
  for (const warning of warnings) ws.tell('group_wait', warning);

  const message = `Replace manager ${name} with a new machine from its group?`;
  const question = { code: 'destroy', message, default: false } as const;
  return { ctx, steps, warnings, question, acts: actsOfRounds(steps, observation), terms: termsOfSteps(steps) };
}

async function recreate(ws: Workspace, name: string, options: ChangeOptions): Promise<ChangeResult> {
  const { force = false, timeoutMs = DRAIN_MS } = options;
  const { ctx, steps, warnings } = await confirmPlan(ws, () => planRecreation(ws, name, force));

  const roundOptions = { action: 'apply', drainMs: timeoutMs, force, replaces: name } as const;
  await withSwarm(ws, ws.cluster(), (swarm) =>
    withJournalEntry(swarm, { action: ACTION, subject: [name], keeps: RECREATED }, () =>
      converge(ctx, roundOptions, performance.now() + TIMEOUT_MS),
    ),
  );
  return { steps, warnings, done: true };
}

/** `belt swarm replace`. Without a named replacement, the group of a declared manager creates one. */
export async function replaceOrRecreate(
  ws: Workspace,
  request: NodeReplacementRequest,
  options: ChangeOptions,
): Promise<ChangeResult> {
  const recreated = request.next === null ? await replaceDeclaredManager(ws, request.old, options) : null;
  if (recreated !== null) return recreated;

  const result = await replaceNode(ws, request, options);
  if (request.next !== null) await noteReplacement(ws, request.old, request.next);
  return result;
}
