/** Protects the data on the machines of a cluster that is removed as a whole. */
import { BeltError, cmd, failureIn } from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import type { Presence } from '../../planning/volumes/backup-presence.ts';
import type { DataHost } from '../../planning/volumes/at-risk.ts';
import type { BackupRef } from '../../planning/volumes/copies.ts';
import { clusterDataAtRisk, type DataAtRisk } from '../../planning/volumes/cluster-data.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { nonDestroyingDrivers } from '../../workspace/machines.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { backupFinder, LOOK_MS } from '../backup-store/find-recorded.ts';
import { inspectMachines } from '../volumes/inspect.ts';

interface Choices {
  readonly force: boolean;
  readonly backups?: 'keep' | 'remove' | undefined;
}

async function findBackups(ws: WorkspaceView, hosts: readonly DataHost[]): Promise<Map<BackupRef, Presence>> {
  const find = backupFinder(ws, LOOK_MS.thorough);
  const presences = new Map<BackupRef, Presence>();
  for (const { backups = [] } of hosts)
    for (const [volume, backup] of backups) presences.set(backup, await find({ ...backup, volume }));
  return presences;
}

async function readRisks(ws: WorkspaceView, machines: readonly Machine[], { backups }: Choices): Promise<DataAtRisk> {
  const hostDrivers = await nonDestroyingDrivers(ws, machines);
  const names = machines.filter(({ driver }) => !hostDrivers.has(driver)).map(({ name }) => name);

  const inspection = await inspectMachines(ws, names).catch(failureIn);
  if (inspection instanceof BeltError)
    return { unsaved: [`its machines could not be checked for data (${inspection.message})`], saved: [] };
  // The backups may be in the cluster's folder, and their key always is.
  const presences = backups === 'remove' ? new Map() : await findBackups(ws, inspection.hosts);
  return clusterDataAtRisk(inspection.hosts, inspection.workload, presences);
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
