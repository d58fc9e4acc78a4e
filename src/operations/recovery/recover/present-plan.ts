/** Adds to a plan of `belt recover` what it costs and loses. */
import { failureIn, isBeltError } from '../../../errors.ts';
import { erasedBy } from '../../../planning/recovery/recover/acts.ts';
import {
  describeFaults,
  rangeOf,
  relocationAdvice,
  stepsOfStage,
} from '../../../planning/recovery/recover/describe.ts';
import { type AffectedCopy, nodesIn, type RecoveryFacts } from '../../../planning/recovery/recover/facts.ts';
import { placesIn, type Stage, type StageOf } from '../../../planning/recovery/recover/plan.ts';
import { parseRelocations, ruleFor } from '../../../planning/recovery/relocate-regions.ts';
import type { Step } from '../../../planning/steps/step.ts';
import { spanOf } from '../../../range/counted.ts';
import { completeListener, type WorkspaceEvent } from '../../../workspace/listener.ts';
import { DryRun } from '../../../workspace/propose.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { findBackup } from '../../backup-store/list-backups.ts';
import { planBackups } from '../planned-backups.ts';
import { describeRecreation } from '../recreate-machines.ts';
import { withFaults } from './failures.ts';
import { planLostNodes } from './lost-workers.ts';
import { runStage, type StageContext } from './run-stage.ts';
import { copyKey } from '../../../planning/recovery/decide-data.ts';
import {
  describePlannedBackup,
  type PlannedBackups,
  plannedIdOf,
  WHOLE_CLUSTER,
} from '../../../planning/recovery/planned-backup.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import { cmd, formatCommand } from '../../../hint.ts';

export interface PlanText {
  /** What is wrong. */
  readonly summary: string;
  readonly steps: readonly Step[];
  /** What the steps cost and lose, as sentences. */
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
}

export interface PresentedPlan extends PlanText {
  /** The steps of the first stage. */
  readonly firstSteps: readonly Step[];
  readonly backups: PlannedBackups;
  /** Whether the plan replaces managers that are running with a quorum. */
  readonly requiresSplitBrain: boolean;
}

type Details = Omit<PlanText, 'summary'> & { readonly requiresSplitBrain?: true | undefined };

/** Throws if there is no backup, or its key or credentials are missing. */
async function describeRestore(ws: Workspace, { request }: StageContext): Promise<string> {
  const { id, takenAt } = await findBackup(ws, { ...request.backups, id: 'latest', purpose: 'open' });
  ws.choice.plannedBackups?.set(WHOLE_CLUSTER, { id, savedAt: takenAt });
  return `The latest backup, ${id}, is ${spanOf(Math.max(0, ws.ports.now() - takenAt))} old. All changes since then are lost, except on volumes that a node still has.`;
}

async function describeBackups(ws: Workspace, copies: readonly AffectedCopy[]): Promise<string[]> {
  const planned = await planBackups(ws, copies);
  return copies.map((copy) => describePlannedBackup(copy, planned.get(copyKey(copy)), ws.ports.now()));
}

function describeRestart({ nodes, copies }: StageOf<'restart'>, facts: RecoveryFacts): string[] {
  const data = listSome(copies.map(({ volume }) => describeData(volume)));
  const consent =
    copies.length === 0 ? '' : ` That gives up the current copy of ${data}, and requires --allow-data-loss.`;
  return [
    `If the restart fails, belt powers off and replaces ${rangeOf(nodes)}, and keeps the disks.${consent}`,
    ...relocationAdvice(facts, nodes),
  ];
}

function describeFenced({ nodes }: StageOf<'abandon'>, { superseded }: RecoveryFacts): string[] {
  const range = rangeOf(nodes.filter(({ name }) => superseded.includes(name)));
  if (range === '') return [];
  return [
    `A restore has superseded data on ${range}. To take it back instead, run ${formatCommand(cmd`belt start ${range}`)}.`,
  ];
}

async function notesOf(ws: Workspace, stage: Stage, context: StageContext): Promise<string[]> {
  if (stage.kind === 'restore') return stage.resume === null ? [await describeRestore(ws, context)] : [];
  if (stage.kind === 'restart') return describeRestart(stage, context.facts);
  if (stage.kind === 'abandon')
    return [...describeFenced(stage, context.facts), ...(await describeBackups(ws, stage.copies))];
  if ('copies' in stage) return describeBackups(ws, stage.copies);
  if (stage.kind !== 'rebuild' && stage.kind !== 'workers') return [];

  const notes: string[] = [];
  if (stage.kind === 'rebuild' && stage.lacksQuorum)
    notes.push('The last changes to services and settings are lost if no surviving manager has received them.');
  if (stage.kind === 'rebuild') notes.push(...relocationAdvice(context.facts, nodesIn(context.facts, 'unreachable')));
  if (nodesIn(stage, 'gone').length === 0) return notes;

  // The stage reports what keeps it from creating them.
  const recreation = await planLostNodes(ws, context.facts, stage.nodes).catch(failureIn);
  // A machine that hangs still has the name.
  if (!isBeltError(recreation) && recreation.batches.length === 0)
    return [...notes, `Machines will be ordered to replace ${rangeOf(nodesIn(stage, 'gone'))}.`];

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

    const { steps, warnings = [], requiresSplitBrain } = error.preview;
    const messages = (level: WorkspaceEvent['level']): string[] =>
      events.flatMap((event) => (event.level === level && event.code !== 'survivor' ? event.message : []));
    return { steps, notes: messages('note'), warnings: [...messages('warning'), ...warnings], requiresSplitBrain };
  }
}

function describeErasure(stages: readonly Stage[], facts: RecoveryFacts): string[] {
  const erased = new Set(stages.flatMap((stage) => erasedBy(stage, facts)));
  for (const stage of stages) if (stage.kind === 'abandon') for (const { name } of stage.nodes) erased.delete(name);
  const existing = facts.nodes.filter(({ name, condition }) => erased.has(name) && condition !== 'gone');
  // A single surviving manager is the one that keeps its state.
  const isSurvivor =
    existing.length === 1 && existing[0]?.role === 'manager' && stages.some(({ kind }) => kind === 'rebuild');
  return existing.length === 0 || isSurvivor ? [] : [`The Swarm state on ${rangeOf(existing)} may be replaced.`];
}

/** `--relocate` does not give up a machine that its cloud can start. */
function describeUnmoved(stages: readonly Stage[], { request }: StageContext): string[] {
  const rules = parseRelocations(request.relocate ?? []);
  const started = stages.flatMap((stage) => (stage.kind === 'start' ? stage.nodes : []));
  const unmoved = started.filter(({ datacenter }) => ruleFor(rules, datacenter) !== undefined);
  if (unmoved.length === 0) return [];
  return [`belt starts ${rangeOf(unmoved)} instead of relocating, because the cloud answers and no data is lost then.`];
}

const HAS_PREVIEW: readonly Stage['kind'][] = ['rebuild', 'relocate', 'restore'];

/** Whether no earlier stage can change what `stage` does. Starting workers changes nothing about a rebuild. */
function isSettled(stage: Stage, [first, second]: readonly Stage[]): boolean {
  const startsWorkers = first?.kind === 'start' && first.nodes.every(({ role }) => role === 'worker');
  return stage === first || (startsWorkers && stage === second && stage.kind === 'rebuild' && stage.lacksQuorum);
}

async function detailsOf(ws: Workspace, stage: Stage, context: StageContext, isKnown: boolean): Promise<Details> {
  // A relocation's preview has its own notes.
  const own = isKnown && stage.kind === 'relocate' ? [] : await notesOf(ws, stage, context);
  const preview = isKnown && HAS_PREVIEW.includes(stage.kind) ? await previewStage(ws, stage, context) : null;

  return {
    steps: preview?.steps.length ? preview.steps : plannedSteps(ws, stage),
    notes: [...(preview?.notes ?? []), ...own],
    warnings: preview?.warnings ?? [],
    requiresSplitBrain: preview?.requiresSplitBrain,
  };
}

export const plannedSteps = (ws: Workspace, stage: Stage): Step[] =>
  stepsOfStage(stage, ws.clusterName, (copy) => plannedIdOf(ws.choice.plannedBackups, copy));

/** A prompt, `--yes` and `--dry-run` show this plan. A stage that depends on an earlier one has no preview. */
export async function presentPlan(
  origin: Workspace,
  stages: readonly Stage[],
  context: StageContext,
): Promise<PresentedPlan> {
  const backups: PlannedBackups = new Map();
  const ws = origin.with({ plannedBackups: backups });
  const summary = describeFaults(context.facts, placesIn(context.facts));
  const details: Details[] = [];
  for (const stage of stages) {
    const own = await detailsOf(ws, stage, context, isSettled(stage, stages)).catch(failureIn);
    if (isBeltError(own)) throw withFaults(own, summary);
    details.push(own);
  }

  return {
    summary,
    steps: details.flatMap(({ steps }) => steps),
    notes: [
      ...new Set(details.flatMap(({ notes }) => notes)),
      ...describeErasure(stages, context.facts),
      ...describeUnmoved(stages, context),
    ],
    warnings: [...new Set(details.flatMap(({ warnings }) => warnings))],
    firstSteps: details[0]?.steps ?? [],
    backups,
    requiresSplitBrain: details.some(({ requiresSplitBrain }) => requiresSplitBrain),
  };
}
