/** `belt volume rm`: removes one copy of a volume. */
import { BeltError, cmd } from '../../errors.ts';
import {
  hostsRunning,
  isPinned,
  movedName,
  requireVolumeName,
  servicesUsing,
  volumeNotFound,
} from '../../planning/volumes/locate.ts';
import { isDisposable } from '../../planning/volumes/model.ts';
import { pinLabel } from '../../planning/volumes/pin-label.ts';
import { requireAmong } from '../../swarm/client/nodes.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { followVolumes } from '../../swarm/volumes/backup-record.ts';
import { refuseProtected } from '../../workspace/protection.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type VolumeAccess, withVolumeAccess } from './volume-access.ts';
import { saveDataRecord, editDataRecord } from '../../swarm/volumes/data-record.ts';
import { type ObservedView, readVolumeView } from '../../swarm/volumes/read-view.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { type Confirmation, confirmPlan } from '../../workspace/confirm-plan.ts';
import { deleteVolume } from '../../planning/steps/grants.ts';

export interface RemoveRequest {
  readonly volume: string;
  readonly node: string;
  /** Also remove data that is not disposable. */
  readonly force: boolean;
}

/** Returns the name of the removed volume. If the volume was moved or superseded, that is the copy left behind. */
export function removeVolume(ws: Workspace, request: RemoveRequest): Promise<string> {
  requireVolumeName(request.volume);
  return withLease(ws, (leased) => withVolumeAccess(leased, (access) => remove(leased, access, request)));
}

interface PlannedRemoval extends Confirmation {
  readonly volume: string;
  readonly view: ObservedView;
}

const observeNode = (access: VolumeAccess, node: string): Promise<ObservedView> =>
  readVolumeView(access, { scan: ({ name }) => name === node });

async function planRemoval(ws: Workspace, access: VolumeAccess, request: RemoveRequest): Promise<PlannedRemoval> {
  const { volume: asked, node, force } = request;
  const { nodes } = await access.swarm.cluster('cluster.nodes', {});
  requireAmong([node], nodes);
  await using session = await access.open(node);
  const own = await session.describe(asked);
  if (own.disk !== undefined && own.externalPath !== undefined)
    throw new BeltError('refused', `Volume ${asked} is on a cloud disk, which only belt disk rm deletes`, {
      hint: cmd`belt disk ls`,
    });
  const leftover =
    own.exists || (await session.describe(movedName(asked))).exists ? movedName(asked) : `${asked}.superseded`;
  const volume = own.exists ? asked : leftover;
  const state = own.exists ? own : await session.describe(volume);
  if (!state.exists) throw volumeNotFound(asked, node);

  const view = await observeNode(access, node);
  const hosts = view.hosts.filter(({ name }) => name === node);
  const services = servicesUsing(volume, view.workload).filter(
    (one) => hostsRunning([one], { ...view, hosts }).length > 0,
  );
  const users = [
    ...services.map(({ name }) => `service ${name}`),
    ...state.containers.map((one) => `container ${one}`),
  ];
  const hint = cmd`belt volume ls --all ${node}`;
  if (users.length > 0)
    throw new BeltError('refused', `Volume ${volume} on ${node} is in use by ${users.join(', ')}`, { hint });
  if (state.hasData && !isDisposable(state.labels)) {
    if (!force && !ws.choice.allowDataLoss)
      throw new BeltError('refused', `Volume ${volume} on ${node} holds data. Pass --allow-data-loss to delete it.`, {
        hint,
      });
    await refuseProtected(ws, `volume ${volume} is`);
  }
  endDryRun(ws, stepOn('prune', [node], `remove volume ${volume}${state.hasData ? ' and its data' : ''}`));

  const message = `Remove volume ${volume} and its data from ${node}?`;
  const question = { code: 'destroy', message, default: false } as const;
  return { volume, view, question, acts: [deleteVolume(session.machine, volume)], terms: String(state.hasData) };
}

async function remove(ws: Workspace, access: VolumeAccess, request: RemoveRequest): Promise<string> {
  const { swarm } = access;
  const { node } = request;
  const { volume, view } = await confirmPlan(ws, () => planRemoval(ws, access, request));

  await using session = await access.open(node);
  await withJournalEntry(
    swarm,
    { action: 'volume rm', subject: [node], keeps: { volume }, why: `remove ${volume}` },
    async () => {
      await saveDataRecord(swarm, view);
      // Without the label, a pinned service waits instead of starting with an empty volume.
      if (view.hosts.some((host) => host.name === node && isPinned(host, volume)))
        await swarm.cluster('nodes.label', { node, set: {}, unset: [pinLabel(volume)] });
      await session.remove(volume);
      await saveDataRecord(swarm, await observeNode(access, node));
      // The operator has given up this data, so a later volume of that name replaces nothing.
      await editDataRecord(swarm, (record) => {
        for (const copy of record.get(volume)?.copies ?? []) if (copy.node === node) delete copy.bornAt;
      });
      await followVolumes(swarm, [volume], node, null);
    },
  );
  return volume;
}
