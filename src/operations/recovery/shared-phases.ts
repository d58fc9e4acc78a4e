/** The phases that a relocation has both in a running swarm and in a cluster restore. */
import { BeltError, cmd, failureIn, STILL_RUNNING } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import type { Phase } from '../../workspace/run-plan.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { cancelReplacements, cancelUnneeded, orderReplacements } from './order-replacements.ts';
import type { RegionMove } from './relocate-machines.ts';

export interface RecoveryContext {
  readonly ws: Workspace;
  readonly findings: { readonly failures: string[] };
}

/** Runs `action`, and keeps its failure for the end of the recovery. */
export async function attempt(
  { findings }: RecoveryContext,
  what: string,
  action: () => Promise<unknown>,
): Promise<void> {
  await action().catch((error: unknown) => findings.failures.push(`Failed to ${what}: ${failureIn(error).message}`));
}

/** A phase whose failure is reported at the end, and stops no other. */
export function optional<Context extends RecoveryContext>(phase: Phase<Context>): Phase<Context> {
  return { ...phase, run: (context, signal) => attempt(context, phase.title, () => phase.run(context, signal)) };
}

export const REGIONS_TITLE = 'replace the lost regions in the settings, the groups and the cluster file';

interface Declaration<Context> {
  /** Returns those of the machines that show life. */
  readonly findRunning: (context: Context, names: readonly string[]) => Promise<readonly string[]>;
  readonly declare: (context: Context) => Promise<unknown>;
}

/** The machines that are ordered before anything is declared lost. */
export const orderedFirst = ({ moves, lost }: RegionMove): string[] =>
  moves.flatMap(({ name }) => (lost.some((one) => one.name === name) ? name : []));

/** Whatever can fail for lack of quota precedes the declaration. These phases can be undone. */
export const orderPhases = <Context extends RecoveryContext>(relocation: RegionMove): Phase<Context>[] => [
  {
    id: 'cancel',
    title: 'machines that were ordered for an earlier target, and never used',
    step: { do: 'destroy', on: relocation.misplaced.map(({ name }) => name) },
    run: ({ ws }) => cancelReplacements(ws, relocation.misplaced),
  },
  {
    id: 'order',
    title: 'order the replacements in their new regions',
    step: { do: 'create', on: orderedFirst(relocation) },
    run: ({ ws }) => orderReplacements(ws, relocation),
  },
];

async function refuseRunning(ws: Workspace, running: readonly string[]): Promise<void> {
  if (running.length === 0) return;

  await cancelUnneeded(ws, running);
  const message = `Nothing was declared lost, because these machines are back: ${compressNames(running)}`;
  throw new BeltError('refused', message, {
    reason: STILL_RUNNING,
    hint: { commands: [cmd`belt swarm status`], text: 'If other machines stay unreachable, rerun the command.' },
  });
}

/** The plan is void if it has counted a machine as unreachable that was only slow. */
async function awaitSlowMachines({ ws }: RecoveryContext): Promise<void> {
  const { silence } = ws.choice;
  if (silence === undefined || silence.isSettled) return;

  await silence.settle();
  await refuseRunning(ws, silence.lateAnswers);
}

/** Whatever can find that the region is back precedes the declaration. The new machines boot meanwhile. */
export function declarationPhases<Context extends RecoveryContext>(
  relocation: RegionMove,
  { findRunning, declare }: Declaration<Context>,
): Phase<Context>[] {
  const { lost, superseded } = relocation;
  const suspects = lost.filter((one) => !superseded.includes(one)).map(({ name }) => name);

  return [
    { id: 'slow machines', title: 'waiting for slow machines', run: awaitSlowMachines },
    {
      id: 'still unreachable',
      title: 'check that the old machines are still unreachable',
      step: { do: 'verify', on: suspects },
      run: async (context) => refuseRunning(context.ws, await findRunning(context, suspects)),
    },
    {
      id: 'declare',
      title: 'declare the old machines lost',
      step: { do: 'update', on: lost.map(({ name }) => name) },
      run: declare,
    },
  ];
}
