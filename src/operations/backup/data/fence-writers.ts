/** Keeps a volume's unreachable machine from running beside the restored copy. */
import { BeltError } from '../../../errors.ts';
import { type Command, formatCommand } from '../../../hint.ts';
import { describeFence, describeRestart, type FencePlan, mayBeRunning } from '../../../planning/lifecycle/fence.ts';
import { lostMachines } from '../../../planning/machines/deferred.ts';
import { describeData } from '../../../planning/volumes/copies.ts';
import { formerWriters } from '../../../planning/lifecycle/former-writers.ts';
import type { VolumeView } from '../../../planning/volumes/locate.ts';
import type { RestorePlan } from '../../../planning/volumes/restore.ts';
import { compressNames } from '../../../range/compress.ts';
import { readDeferred } from '../../../workspace/deferred-work.ts';
import type { Question } from '../../../workspace/listener.ts';
import { guardQuorum } from '../../../workspace/quorum-guard.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { decision, fenceMachines, isLossAccepted, planFence } from '../../lifecycle/fence.ts';

export interface Supersession {
  readonly volume: string;
  readonly plan: RestorePlan;
  readonly view: VolumeView;
}

export const runningNames = (fence: FencePlan): string => compressNames(mayBeRunning(fence).map(({ name }) => name));

/** Throws `refused` if the managers cannot spare a machine that would be powered off. */
export async function planWriterFence(ws: Workspace, { volume, plan, view }: Supersession): Promise<FencePlan> {
  const known = { recorded: ws.cluster().state.machines, lost: lostMachines(readDeferred(ws)) };
  const fence = await planFence(ws, formerWriters(volume, plan, view, known));

  const answering = view.hosts.filter(
    ({ name, isRunning }) => isRunning && fence.powerOff.some((one) => one.name === name),
  );
  if (answering.length > 0)
    await guardQuorum(
      ws,
      ws.cluster(),
      answering.map(({ name }) => name),
      'kill',
      false,
    );
  return fence;
}

export function writerWarnings(volume: string, fence: FencePlan): string[] {
  const running = runningNames(fence);
  const off = compressNames(fence.off.map(({ name }) => name));
  const stranded = 'What was written there since the backup stays on that disk, and is not restored.';

  const warnings: string[] = [];
  if (off !== '') warnings.push(`${off} is off, and stays off because it has ${describeData(volume)}. ${stranded}`);
  if (running !== '')
    warnings.push(`${running} is unreachable, but may still serve ${describeData(volume)}. ${stranded}`);
  warnings.push(...describeFence(fence));
  const stopped = compressNames([...fence.off, ...fence.powerOff].map(({ name }) => name));
  if (stopped !== '') warnings.push(describeRestart(stopped));
  if (fence.unfenced.length > 0) warnings.push(`Two copies of ${describeData(volume)} may accept writes until then.`);
  return warnings;
}

/** Null if no machine may be running, or the operator has accepted the loss. `--yes` does not answer it. */
export function lossQuestion(ws: Workspace, fence: FencePlan, message: string, accepting: Command): Question | null {
  if (runningNames(fence) === '' || isLossAccepted(ws)) return null;
  // A relocation's plan has named the machines that it powers off.
  if (fence.unfenced.length === 0 && ws.grants.covers('restore', [])) return null;
  return decision(ws, { code: 'data_loss', message, instead: formatCommand(accepting) });
}

/**
 * The transfer takes time, so the clouds are asked again. Throws `refused` if the operator has not accepted that a
 * machine runs, because it was started meanwhile, or the plan has promised its power-off.
 */
export async function fenceWriters(ws: Workspace, change: Supersession, confirmed: FencePlan): Promise<void> {
  const isPartOfPlan = ws.grants.covers('restore', []);
  const wasAsked = runningNames(confirmed) !== '' && (!isPartOfPlan || confirmed.unfenced.length > 0);
  const isAccepted = isLossAccepted(ws) || wasAsked;

  const fence = await planWriterFence(ws, change);
  if (fence.powerOff.length > 0 && !isAccepted && !isPartOfPlan)
    throw new BeltError('refused', `${runningNames(fence)} was started during the restore. The data is unchanged.`, {
      hint: { rerun: true },
    });

  const unfenced = await fenceMachines(ws, fence, { superseded: [change.volume] });
  const running = compressNames(unfenced.flatMap(({ machine, why }) => (why === 'failed' ? machine.name : [])));
  if (running !== '' && !isAccepted)
    throw new BeltError(
      'protected',
      `${running} may still be running, so restoring its data requires --allow-data-loss`,
      {
        hint: 'Rerun the command with --allow-data-loss.',
      },
    );
}
