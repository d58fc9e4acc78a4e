/** Takes a copy from its former machine, if that was declared lost and has returned. It is newer than any backup. */
import { isSameMachine } from '../../../../machines/identity.ts';
import { lostMachines } from '../../../../planning/machines/deferred.ts';
import { type CopyDecision, copyKey } from '../../../../planning/recovery/decide-data.ts';
import { overwriteVolume } from '../../../../planning/steps/grants.ts';
import { describeData } from '../../../../planning/volumes/copies.ts';
import type { LostMachine } from '../../../../state/deferred-entry.ts';
import { activateData, holdsData, nameForReplaced } from '../../../../swarm/backups/node-data.ts';
import type { NodeVolumes } from '../../../../swarm/volumes/node-volumes.ts';
import { readDeferred } from '../../../../workspace/deferred-work.ts';
import { lostSource } from '../../../backup/data/lost-source.ts';
import type { DataStage } from '../context.ts';

/** belt powers a machine off only after its data was replaced, so such a copy is no longer the current one. */
export function formerMachineOf({ ws, plan }: DataStage, { node }: CopyDecision): LostMachine | undefined {
  const saved = plan.backup.machines.find(({ name }) => name === node);
  return lostMachines(readDeferred(ws)).find(
    ({ machine, state }) => isSameMachine(machine, saved) && !['off', 'removing', 'removed'].includes(state),
  );
}

/** Returns whether the node has the former machine's data now. */
export async function copyFromReturned(stage: DataStage, node: NodeVolumes, decision: CopyDecision): Promise<boolean> {
  const { ws, data, transfers, report } = stage;
  const { volume, replaces } = decision;
  const entry = formerMachineOf(stage, decision);
  if (entry === undefined) return false;

  const source = await lostSource(ws, stage.lostMachines, { entry, volume, isCurrent: true });
  if (typeof source === 'string') return false;

  const hasFiles = await holdsData(node, source.source);
  if (hasFiles && !replaces) return true;

  await transfers.take(decision);
  await source.stage(node, report);
  const keepAs = hasFiles ? await nameForReplaced(node, source.source, ws.ports.now()) : '';
  if (hasFiles) node.grants.add([overwriteVolume(node.machine, source.source)], 'requested');
  await activateData(node, source, keepAs);
  data.filled.add(copyKey(decision));

  ws.tell('relocation', `Copied ${describeData(volume)} from ${source.machine}, which is newer than the backup`);
  return true;
}
