/** Restores the groups' declaration. */
import { setupOf } from '../../planning/groups/setup-specification.ts';
import type { ClusterSetup } from '../backup-store/cluster-setup.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { type StoredGroups, GroupState } from '../declaration/group-state.ts';
import { NO_HISTORY } from '../../planning/groups/observed-state.ts';
import { RESTORED_PAUSE } from '../../planning/backups/specification.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { savedRecords } from '../resources/copied-records.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import type { NodeIntent } from '../lifecycle/admit.ts';

/** The groups in a backup. */
export async function savedGroups({ records }: ClusterSetup): Promise<StoredGroups> {
  return (await GroupState.read(savedRecords(records))).current;
}

/** The groups are paused, because their sizes may be outdated. */
export async function restoreGroups(ws: Workspace, swarm: Swarm, setup: ClusterSetup): Promise<void> {
  const saved = await savedGroups(setup);
  const state = await GroupState.read(swarm);
  if (Object.keys(saved.groups).length === 0 || Object.keys(state.current.groups).length > 0) return;
  const pause = { why: RESTORED_PAUSE, at: state.now(ws.ports) };
  const paused = {
    ...Object.fromEntries(Object.keys(saved.groups).map((name) => [name, pause])),
    ...saved.history.paused,
  };
  state.update({ ...saved, former: {}, surplus: {}, history: { ...NO_HISTORY, paused, setups: saved.history.setups } });
  await state.write(swarm);
}

/** False once `belt apply` has run, which a rerun of the restore does not undo. */
export async function hasPausedGroups(swarm: Swarm): Promise<boolean> {
  const { paused } = (await GroupState.read(swarm)).current.history;
  return Object.values(paused).some(({ why }) => why === RESTORED_PAUSE);
}

export const hasSetup = (group: GroupEntry | undefined): boolean => group !== undefined && setupOf(group) !== null;

/** A restore sets the labels itself, after the images that their tasks require. */
export async function readIntentWithoutLabels(swarm: RecordClient): Promise<NodeIntent> {
  const { current } = await GroupState.read(swarm);
  const groups = Object.entries(current.groups).map(([name, entry]) => [name, { ...entry, labels: {} }]);
  return { groups: { ...current, groups: Object.fromEntries(groups) }, pending: new Map() };
}
