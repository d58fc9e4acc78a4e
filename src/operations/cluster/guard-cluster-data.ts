/** Protects the data on the machines of a cluster that is removed as a whole. */
import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { clusterDataAtRisk, type DataAtRisk } from '../../planning/volumes/cluster-data.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { nonDestroyingDrivers } from '../../workspace/machines.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { inspectMachines } from '../volumes/inspect.ts';

interface Choices {
  readonly force: boolean;
  readonly backups?: 'keep' | 'remove' | undefined;
}

async function readRisks(ws: WorkspaceView, machines: readonly Machine[], { backups }: Choices): Promise<DataAtRisk> {
  const hostDrivers = await nonDestroyingDrivers(ws, machines);
  const names = machines.filter(({ driver }) => !hostDrivers.has(driver)).map(({ name }) => name);

  const inspection = await inspectMachines(ws, names).catch(failureIn);
  if (inspection instanceof BeltError)
    return { unsaved: [`its machines could not be checked for data (${inspection.message})`], saved: [] };
  // The backups may be in the cluster's folder, and their key always is.
  return clusterDataAtRisk(inspection.hosts, inspection.workload, { keepsBackups: backups !== 'remove' });
}

/**
 * Returns what the removal destroys, as sentences to start the question with. Throws `refused` for data without a
 * backup if no question will be shown, unless the operator has accepted the loss.
 */
export async function guardClusterData(
  ws: WorkspaceView,
  machines: readonly Machine[],
  choices: Choices,
): Promise<string> {
  const { unsaved, saved } = await readRisks(ws, machines, choices);
  const loss = unsaved.length === 0 ? '' : `Data will be lost: ${listSome(unsaved, 0, '; ')}. `;

  const isAccepted = choices.force || ws.choice.allowDataLoss === true;
  if (loss !== '' && ws.listener.confirmsInAdvance === true && !isAccepted)
    throw new BeltError(
      'refused',
      `Cluster ${ws.clusterName} has data without a backup: ${listSome(unsaved, 0, '; ')}`,
      {
        hint: {
          commands: [cmd`belt backup create`],
          text: 'Nothing was removed. To delete the data, pass --allow-data-loss.',
        },
      },
    );

  return saved.length === 0 ? loss : `${loss}The writes since these backups will be lost: ${listSome(saved)}. `;
}
