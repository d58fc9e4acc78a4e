/** Restores the groups' declaration, and the setup of their recreated machines. */
import { observe } from '../groups/observe.ts';
import { setupOf } from '../../planning/groups/setup-specification.ts';
import { BeltError } from '../../errors.ts';
import type { ClusterSetup } from '../backup-store/cluster-setup.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';
import { type StoredGroups, GroupState } from '../declaration/group-state.ts';
import { NO_HISTORY } from '../../planning/groups/observed-state.ts';
import { RESTORED_PAUSE } from '../../planning/backups/specification.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { openAppliedContext } from '../groups/context.ts';
import { ownersOf } from '../../planning/groups/group.ts';
import { savedRecords } from '../resources/copied-records.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { setUpMachines } from '../groups/set-up-machines.ts';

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

/** Gives recreated machines the packages, files and setup script of their groups. */
export async function repeatGroupSetup(ws: Workspace): Promise<void> {
  const ctx = await openAppliedContext(ws);
  const { observed } = await observe(ctx);
  const owners = ownersOf(ctx.desired.groups);
  const names = [...observed.members.values()].flatMap(({ name, node, setup }) =>
    node !== null && setup === undefined && hasSetup(ctx.declared.groups[owners.get(name)?.name ?? '']) ? name : [],
  );
  const results: { rejectedSpecs: Record<string, string>; joinFailures: Record<string, string> } = {
    rejectedSpecs: {},
    joinFailures: {},
  };
  if (names.length > 0) await setUpMachines(ctx, observed, names, results);
  await withSwarm(ws, ws.cluster(), (swarm) => ctx.groupState.write(swarm));
  const [why] = Object.values({ ...results.rejectedSpecs, ...results.joinFailures });
  if (why !== undefined) throw new BeltError('failed', why);
}
