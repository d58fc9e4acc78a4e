/**
 * The plan of a relocation in a swarm that has a surviving manager. Pure.
 *
 * The stages run in order. `order` can be undone, so it overlaps with the plain rebuild that regains quorum. `declare`
 * can be refused. The rebuild's steps then replace the nodes. `settle` moves the settings and the data to them.
 */
import type { IrreversibleAct } from '../../../planning/steps/grants.ts';
import type { Step } from '../../../planning/steps/step.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { type Phase, stepsOf } from '../../../workspace/run-plan.ts';
import * as act from './actions.ts';
import type { Relocating } from './actions.ts';
import type { ObservedRelocation, SwarmMove } from './plan-move.ts';
import { declarationPhases, optional, orderedFirst, orderPhases, REGIONS_TITLE } from '../shared-phases.ts';
import { describeSuccession, FENCE_TITLE, type Succession } from '../../../planning/lifecycle/succession.ts';

export interface RelocationPlan extends Pick<ObservedRelocation, 'move'> {
  /** The manager to rebuild the swarm from first. Null if it has a quorum. */
  readonly survivor: string | null;
  /** Every step, as a dry run prints them. */
  readonly steps: readonly Step[];
  /** What the relocation costs and loses, as sentences. */
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
  /** The fence of the rebuild and of the lost machines. */
  readonly succession: Succession;
  /** The machines that are powered off when they are declared lost. One with data stays on until it is restored. */
  readonly toPowerOff: readonly string[];
  /** Null if there is nothing to confirm. */
  readonly question: string | null;
  /** What the answer must grant. */
  readonly acts: readonly IrreversibleAct[];
}

/** With `precedesRebuild`, the managers have no quorum yet. With `followsRebuild`, that has started the generation. */
export function orderStage(
  { relocation, requiresBackups }: SwarmMove,
  { precedesRebuild = false, followsRebuild = false } = {},
): Phase<Relocating>[] {
  const managers = relocation.moves.filter(({ role }) => role === 'manager');
  const ordered = orderedFirst(relocation);

  return [
    { id: 'backups', title: 'opening the backups', isNeeded: requiresBackups, run: act.openBackups },
    {
      id: 'generation',
      title: 'starting a generation',
      isNeeded: !followsRebuild && managers.some(({ name }) => ordered.includes(name)),
      run: precedesRebuild ? act.beginGeneration : act.beginGenerationIfRebuilt,
    },
    ...orderPhases<Relocating>(relocation),
  ];
}

export function declareStage({ relocation }: SwarmMove, toPowerOff: readonly string[]): Phase<Relocating>[] {
  const managers = relocation.moves.filter(({ role }) => role === 'manager');

  return [
    ...declarationPhases(relocation, { findRunning: act.findReturned, declare: act.declareNodesLost }),
    { id: 'share', title: 'recording the relocation', run: act.shareProgress },
    { id: 'lead', title: 'checking the leader', isNeeded: managers.length > 0, run: act.leadElsewhere },
    {
      id: 'fence',
      title: FENCE_TITLE,
      step: { do: 'stop', on: toPowerOff },
      run: (context) => act.fenceLost(context, toPowerOff),
    },
  ];
}

export function settleStage({ replacements }: SwarmMove, cluster: string): Phase<Relocating>[] {
  if (replacements.size === 0) return [];

  const update = { do: 'update', on: [cluster] } as const;
  // A bind mount comes after those that contain it.
  const copies = [...replacements].flatMap(([node, { volumes }]) =>
    volumes.toSorted().map((volume) => ({ volume, node })),
  );
  return [
    {
      id: 'label',
      title: "restore the nodes' labels and availability",
      step: { do: 'label', on: [...replacements.keys()] },
      run: act.finishNodes,
    },
    { id: 'regions', title: REGIONS_TITLE, step: update, run: act.replaceRegions },
    ...copies.map(
      (copy): Phase<Relocating> => ({
        id: `copy ${copy.volume} to ${copy.node}`,
        title: `restore ${describeData(copy.volume)} unless its old machine answers and has it, and start its services`,
        step: { do: 'copy', on: [copy.node], subject: copy.volume },
        run: (context) => act.bringBack(context, copy),
      }),
    ),
    optional({
      id: 'follow',
      title: 'update the service ports, load balancers and domains',
      step: update,
      run: act.followNodes,
    }),
    optional({ id: 'controller', title: 'update the controller', step: update, run: act.refreshController }),
    { id: 'end', title: 'recording the end of the relocation', run: act.endRelocation },
  ];
}

/** The rebuild's `create` only records the machines that the stage `order` has created. */
function withoutOrdered(steps: readonly Step[], ordered: readonly string[]): Step[] {
  return steps
    .map((step) => (step.do === 'create' ? { ...step, on: step.on.filter((name) => !ordered.includes(name)) } : step))
    .filter(({ on }) => on.length > 0);
}

export function planSwarmRelocation(observed: ObservedRelocation): RelocationPlan {
  const { move, rebuild, cluster } = observed;
  const { relocation } = move;
  const { order, acts } = rebuild;
  const quorum = rebuild.steps.filter((step) => step.do === 'stop' || step.do === 'rebuild');
  const survivor = quorum.at(-1)?.on[0] ?? null;

  const { succession } = observed;
  const warnings = [...rebuild.warnings, ...describeSuccession(succession)];
  const toPowerOff = succession.fence.powerOff
    .map(({ name }) => name)
    .filter((name) => !move.replacements.get(name)?.volumes.length && !quorum.some(({ on }) => on.includes(name)));

  const nodes = rebuild.steps.filter((step) => !quorum.includes(step));
  const isEmpty = rebuild.steps.length + move.replacements.size + relocation.lost.length === 0;
  const steps = [
    ...quorum,
    ...stepsOf(orderStage(move)),
    ...stepsOf(declareStage(move, toPowerOff)),
    ...withoutOrdered(nodes, orderedFirst(relocation)),
    ...stepsOf(settleStage(move, cluster)),
  ];

  const notes = [...move.notes];
  if (order !== null) notes.unshift(`Machines will be ordered to ${order}.`);
  if (survivor !== null) notes.unshift(`Rebuild the swarm from the state on ${survivor}.`);

  const lost = relocation.rules.map(({ from }) => from).join(', ');
  const question = [...warnings, `Declare ${lost} lost, and apply these changes to cluster ${cluster}?`].join(' ');
  return { move, survivor, steps, notes, warnings, succession, toPowerOff, question: isEmpty ? null : question, acts };
}
