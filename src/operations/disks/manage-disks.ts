/** `belt disk rm`. */
import { BeltError, cmd } from '../../errors.ts';
import type { DiskEntry } from '../../planning/disks/record.ts';
import { copiesIn } from '../../planning/volumes/copies.ts';
import { editDataRecord } from '../../swarm/volumes/data-record.ts';
import { editDisks } from '../../swarm/volumes/disk-record.ts';
import { pinVolumes } from '../../swarm/volumes/volume-services.ts';
import { endDryRun, propose, stepOn } from '../../workspace/propose.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import { CloudDisks, disksOf } from '../volumes/cloud-disks.ts';
import { type VolumeAccess, withVolumeAccess } from '../volumes/volume-access.ts';
import { type DiskRow, type FoundDisk, findDisks } from './list-disks.ts';
import { destroyDisk } from '../../planning/steps/grants.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import type { Step } from '../../planning/steps/step.ts';

/** `wanted` is a disk's name, its cloud ID, or a volume that has only one disk. */
export async function selectDisk(ws: WorkspaceView, wanted: string): Promise<FoundDisk> {
  const matches = (await findDisks(ws)).filter(({ row }) => [row.name, row.id, row.volume].includes(wanted));
  const [found] = matches;
  const hint = cmd`belt disk ls`;
  if (found === undefined) throw new BeltError('failed', `Disk ${wanted.slice(0, 100)} not found`, { hint });
  if (matches.length === 1) return found;

  const choices = listSome(matches.map(({ row }) => `${row.name} (${row.id})`));
  throw new BeltError('usage', `Several disks match ${wanted}. Specify one by name or ID: ${choices}`, { hint });
}

const describeDisk = ({ name, volume }: DiskRow): string =>
  `disk ${name}${volume === null ? '' : ` of volume ${volume}`}`;

const refusal = (row: DiskRow, why: string): BeltError =>
  new BeltError('refused', `Cannot delete ${describeDisk(row)}. ${why}`, { hint: cmd`belt disk ls` });

const removalSteps = (row: DiskRow): Step[] => stepOn('prune', [row.name], `delete ${describeDisk(row)} and its data`);

async function planRemoval(ws: Workspace, wanted: string): Promise<FoundDisk & Confirmation> {
  const found = await selectDisk(ws, wanted);
  const { row, entry } = found;
  const what = describeDisk(row);

  if (row.status === 'in use') throw refusal(row, 'A service mounts it. Remove the service or its stack first.');
  if (entry === undefined && row.machine !== null)
    throw refusal(row, `It is attached to ${row.machine}, and the cluster has no record of it. Detach it first.`);
  if (!ws.choice.allowDataLoss) throw refusal(row, 'It may hold data. Pass --allow-data-loss to delete it.');
  await refuseProtected(ws, `${what} is`);

  endDryRun(ws, removalSteps(row));
  const question = { code: 'destroy', message: `Delete ${what} and its data?`, default: false } as const;
  return { ...found, question, acts: [destroyDisk(row)] };
}

/** Deletes a disk and its data. Throws `refused` without `--allow-data-loss`, and while a service mounts it. */
export function removeDisk(unleased: Workspace, wanted: string): Promise<DiskRow> {
  return withLease(unleased, async (ws) => {
    const { row, entry } = await confirmPlan(ws, () => planRemoval(ws, wanted));
    const what = describeDisk(row);
    await propose(ws, removalSteps(row));

    await ws.during('remove', `Deleting ${what}`, null, async (report) => {
      const remove = async (): Promise<void> =>
        (await disksOf(ws, row.driver)).remove(ws.cluster().tag, row, ws.signal);
      if (entry === undefined) return remove();

      await withVolumeAccess(ws, async (access) => {
        const disk = { ...entry, id: row.id };
        const cloud = new CloudDisks(ws, access, { timeoutMs: 30_000, report: (note) => report({ note }) });
        // A list can lag, so only the answer for the disk itself shows that it is gone.
        const exists = disk.id !== '' && (await cloud.read(disk)) !== null;
        if (exists && row.status === 'missing') throw refusal(row, 'The cloud does not list it yet. Try again later.');

        if (exists) await cloud.detach(disk).then(remove);
        await forgetDisk(access, disk);
      });
    });
    return row;
  });
}

/** The volume then counts as lost, so that no deployment starts it empty while it has a backup. */
async function forgetDisk({ swarm }: VolumeAccess, { key, volume, state }: DiskEntry): Promise<void> {
  if (state === 'current') {
    await pinVolumes(swarm, [volume], null);
    await editDataRecord(swarm, (record) => {
      for (const copy of copiesIn(record.get(volume), 'current')) Object.assign(copy, { state: 'lost', pinned: false });
    });
  }
  await editDisks(swarm, (disks) => disks.filter((one) => one.key !== key));
}
