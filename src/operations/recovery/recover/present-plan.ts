/** Adds to a plan of `belt recover` what it costs and loses. */
import { failureIn, isBeltError } from '../../../errors.ts';
import { erasedBy } from '../../../planning/recovery/recover/acts.ts';
import { describeFaults, rangeOf, stepsOfStage } from '../../../planning/recovery/recover/describe.ts';
import { nodesIn, type RecoveryFacts } from '../../../planning/recovery/recover/facts.ts';
import { placesIn, type Stage } from '../../../planning/recovery/recover/plan.ts';
import type { Step } from '../../../planning/steps/step.ts';
import { spanOf } from '../../../range/counted.ts';
import { completeListener, type WorkspaceEvent } from '../../../workspace/listener.ts';
import { DryRun } from '../../../workspace/propose.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { findBackup } from '../../backup-store/list-backups.ts';
import { describeBackupAge } from '../lost-data.ts';
import { describeRecreation } from '../recreate-machines.ts';
import { withFaults } from './failures.ts';
import { planLostNodes } from './lost-workers.ts';
import { runStage, type StageContext } from './run-stage.ts';

export interface PresentedPlan {
  /** What is wrong. */
  readonly summary: string;
  readonly steps: readonly Step[];
  /** What the steps cost and lose, as sentences. */
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
}

type Details = Omit<PresentedPlan, 'summary'>;

/** Throws if there is no backup, or its key or credentials are missing. */
async function describeRestore(ws: Workspace, { request }: StageContext): Promise<string> {
  const { takenAt } = await findBackup(ws, { ...request.backups, id: 'latest', purpose: 'open' });
  return `The latest backup is ${spanOf(Math.max(0, ws.ports.now() - takenAt))} old. All changes since then are lost, except on volumes that a node still has.`;
}

async function notesOf(ws: Workspace, stage: Stage, context: StageContext): Promise<string[]> {
  if (stage.kind === 'restore') return stage.resume === null ? [await describeRestore(ws, context)] : [];
  if ('copies' in stage) return stage.copies.map((copy) => describeBackupAge(copy, ws.ports.now()));
  if (stage.kind !== 'rebuild' && stage.kind !== 'workers') return [];

  const notes: string[] = [];
  if (stage.kind === 'rebuild' && stage.lacksQuorum)
    notes.push('The last changes to services and settings are lost if no surviving manager has received them.');
  if (nodesIn(stage, 'gone').length === 0) return notes;

  // The stage reports what keeps it from creating them.
  const recreation = await planLostNodes(ws, context.facts, stage.nodes).catch(failureIn);
  const order = isBeltError(recreation) ? recreation : await describeRecreation(ws, recreation).catch(failureIn);
  return isBeltError(order) ? notes : [...notes, `Machines will be ordered to ${order}.`];
}

/** The dry run of the stage's own operation, which also refuses as that would. Its events become the notes. */
async function previewStage(ws: Workspace, stage: Stage, context: StageContext): Promise<Details | null> {
  const events: WorkspaceEvent[] = [];
  const listener = { ...completeListener(ws.listener), tell: (event: WorkspaceEvent) => void events.push(event) };
  try {
    await runStage(ws.with({ dryRun: true }, { listener }), stage, context);
    return null;
  } catch (error) {
    if (!(error instanceof DryRun)) throw error;

    const { steps, warnings = [] } = error.preview;
    const messages = (level: WorkspaceEvent['level']): string[] =>
      events.flatMap((event) => (event.level === level && event.code !== 'survivor' ? event.message : []));
    return { steps, notes: messages('note'), warnings: [...messages('warning'), ...warnings] };
  }
}

function describeErasure(stages: readonly Stage[], facts: RecoveryFacts): string[] {
  const erased = new Set(stages.flatMap((stage) => erasedBy(stage, facts)));
  const existing = facts.nodes.filter(({ name, condition }) => erased.has(name) && condition !== 'gone');
  // A single surviving manager is the one that keeps its state.
  const isSurvivor =
    existing.length === 1 && existing[0]?.role === 'manager' && stages.some(({ kind }) => kind === 'rebuild');
  return existing.length === 0 || isSurvivor ? [] : [`The Swarm state on ${rangeOf(existing)} may be replaced.`];
}

const HAS_PREVIEW: readonly Stage['kind'][] = ['rebuild', 'relocate', 'restore'];

interface PlaceInPlan {
  readonly isFirst: boolean;
  readonly checksFirst: boolean;
}

async function detailsOf(ws: Workspace, stage: Stage, context: StageContext, place: PlaceInPlan): Promise<Details> {
  const isChecked = place.isFirst && place.checksFirst && HAS_PREVIEW.includes(stage.kind);
  const preview = isChecked ? await previewStage(ws, stage, context) : null;
  // A relocation reports its own notes, in its preview or before its first change.
  const own = place.isFirst && stage.kind === 'relocate' ? [] : await notesOf(ws, stage, context);

  return {
    steps: preview?.steps.length ? preview.steps : stepsOfStage(stage, ws.clusterName),
    notes: [...(preview?.notes ?? []), ...own],
    warnings: preview?.warnings ?? [],
  };
}

/**
 * Only the first stage has a preview, because the others depend on it. `checksFirst` is false if no prompt precedes that
 * stage, which then checks and reports the same itself.
 */
export async function presentPlan(
  ws: Workspace,
  stages: readonly Stage[],
  context: StageContext,
  { checksFirst }: { readonly checksFirst: boolean },
): Promise<PresentedPlan> {
  const summary = describeFaults(context.facts, placesIn(context.facts));
  const details: Details[] = [];
  for (const stage of stages) {
    const own = await detailsOf(ws, stage, context, { isFirst: stage === stages[0], checksFirst }).catch(failureIn);
    if (isBeltError(own)) throw withFaults(own, summary);
    details.push(own);
  }

  return {
    summary,
    steps: details.flatMap(({ steps }) => steps),
    notes: [...new Set(details.flatMap(({ notes }) => notes)), ...describeErasure(stages, context.facts)],
    warnings: [...new Set(details.flatMap(({ warnings }) => warnings))],
  };
}
