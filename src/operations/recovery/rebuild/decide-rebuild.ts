/** Turns one observation into the plan and the steps of a rebuild. Pure. */
import type { Machine } from '../../../machines/machine.ts';
import { planRebuild, type RebuildInput, type RebuildPlan } from '../../../planning/recovery/rebuild-plan.ts';
import { type MovingWorkers, rebuildSteps } from '../../../planning/recovery/steps.ts';
import type { Step } from '../../../planning/steps/step.ts';
import { type LostManager, type recordedManagers, selectSuccessors } from '../../../swarm/records/lost-managers.ts';
import type { FormerMachines } from '../../../planning/recovery/recreate-plan.ts';

export interface RebuildChoice {
  /** The manager to recover from. Default: the one with the newest state. */
  readonly from?: string | undefined;
  /** Machines that replace the lost managers. If there are more than needed, the best fitting ones are used. */
  readonly managers: readonly string[];
  /** Recreate the lost managers, as they were or with this size. */
  readonly create: boolean | string;
  /** Rebuild even if the managers have a quorum. */
  readonly force: boolean;
}

export interface SeenManagers extends Pick<RebuildInput, 'answers' | 'survey' | 'known' | 'epoch'> {
  /** The recorded machines. */
  readonly names: readonly string[];
  /** The manager with the newest copy of Docker's state, if only Docker has lost its quorum. */
  readonly dockerSource: string | null;
}

export interface ObservedRebuild extends SeenManagers {
  /** The machines of `managers`. */
  readonly spares: readonly Machine[];
  /** The managers in the survivor's state, and those that earlier rebuilds have removed from it. */
  readonly recorded: Awaited<ReturnType<typeof recordedManagers>>;
  readonly lost: readonly LostManager[];
  /** The shared records of the managers that this folder has no record of, which say how they were ordered. */
  readonly forgotten: readonly Machine[];
  readonly groups?: FormerMachines['groups'];
  /** The IDs of the recorded managers whose machines belt has destroyed. */
  readonly destroyed: ReadonlySet<string>;
  /** When the observation ended, in monotonic ms. */
  readonly at: number;
}

/** What `--create` adds. */
export interface NewManagers {
  /** The lost managers that join after the rebuild. */
  readonly names: readonly string[];
  /** The machines that the rebuild creates. */
  readonly recreated: readonly string[];
  /** The records of machines that the clouds no longer have. */
  readonly gone: readonly string[];
  readonly moving?: MovingWorkers | undefined;
}

export const NO_NEW_MANAGERS: NewManagers = { names: [], recreated: [], gone: [] };

export function rebuildInput(seen: SeenManagers, choice: RebuildChoice, gone: readonly string[] = []): RebuildInput {
  const { survey, known, epoch, dockerSource } = seen;
  const answers = seen.answers.filter(({ machine }) => !gone.includes(machine));
  // A machine that was recreated under the same name, or has left, is no longer that manager.
  const others = new Set([
    ...gone,
    ...answers.flatMap(({ machine, health }) => (health?.role === 'machine' ? machine : [])),
  ]);

  return {
    answers,
    survey,
    known,
    epoch,
    machines: new Set(seen.names.filter((name) => !others.has(name))),
    from: dockerSource ?? choice.from ?? null,
    force: choice.force || dockerSource !== null,
    replacements: choice.managers,
  };
}

const toPlacement = ({ name, datacenter }: LostManager) => ({ name, datacenter: datacenter ?? '' });

/** Chooses as many of the named machines as are needed. */
function chooseSuccessors({ spares, recorded, lost }: ObservedRebuild, { survivors }: RebuildPlan): readonly Machine[] {
  if (spares.length < 2) return spares;

  const isSurvivor = ({ name }: { readonly name: string }): boolean =>
    survivors.some(({ machine }) => machine === name);
  const managers = recorded.map(toPlacement);
  const missing = [...managers.filter((one) => !isSurvivor(one)), ...lost.map(toPlacement)];
  return selectSuccessors({ spares, survivors: managers.filter(isSurvivor), lost: missing });
}

export interface DecidedRebuild {
  readonly input: RebuildInput;
  readonly plan: RebuildPlan;
  readonly steps: readonly Step[];
}

/** Throws the refusals of `planRebuild()`. */
export function decideRebuild(observed: ObservedRebuild, choice: RebuildChoice, added: NewManagers): DecidedRebuild {
  const { recorded, destroyed, dockerSource, survey } = observed;
  const input = rebuildInput(observed, choice, added.gone);
  const first = planRebuild(input);

  // Managers whose machines were destroyed would count as pending forever. A recreated machine without an agent is as
  // unreachable as a stopped manager, so the node id tells them apart.
  const gone = recorded
    .filter(({ id, name }) => !input.machines.has(name) || destroyed.has(id))
    .map(({ name }) => name);
  // An earlier rebuild has removed its unreachable managers from Raft, so only the records name them.
  const unreachable = recorded.flatMap(({ name }) =>
    input.answers.some(({ machine, health }) => machine === name && health === null) ? name : [],
  );
  const absent = [...new Set([...first.absent, ...unreachable])].filter((name) => !gone.includes(name));
  const plan = { ...first, isDockerOnly: dockerSource !== null, absent, gone: [...new Set([...first.gone, ...gone])] };

  const { names, recreated, moving } = added;
  const chosen = chooseSuccessors(observed, plan).map(({ name }) => name);
  const successors = [...chosen, ...names.filter((name) => !recreated.includes(name))];
  return { input, plan, steps: rebuildSteps(plan, { successors, recreated, moving }, survey) };
}
