/** The part of a backup that makes a restored swarm the same cluster: keys, groups, balancers, schedules, controller. */
import { existsSync, readFileSync } from 'node:fs';
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { RESTORED_PAUSE } from '../../planning/backups/specification.ts';
import { ApiService } from '../../planning/docker/objects.ts';
import { ownersOf } from '../../planning/groups/group.ts';
import { NO_HISTORY } from '../../planning/groups/observed-state.ts';
import { setUpMachines } from '../groups/set-up-machines.ts';
import { BackupSchedule } from '../../swarm-agent/protocol/backup-calls.ts';
import { StoredImage } from '../../swarm-agent/protocol/images.ts';
import { damagedBackup, MEMBER } from '../../swarm-agent/protocol/encrypted-archive.ts';
import { VolumeBackups } from '../../swarm-agent/protocol/volume-backups.ts';
import { readBackupState, StoredSchedule } from '../../swarm/backups/record.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import type { FullBackup } from '../../swarm/recovery/backup-archive.ts';
import { readVolumeBackups } from '../../swarm/volumes/backup-record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { readControllerSetup } from '../controller/ensure-controller.ts';
import { openAppliedContext } from '../groups/context.ts';
import { GroupState, type StoredGroups } from '../declaration/group-state.ts';
import { observe } from '../groups/observe.ts';
import { readSwarmSchedule } from '../../swarm/recovery/swarm-schedule.ts';
import { setupOf } from '../../planning/groups/setup-specification.ts';
import type { GroupEntry } from '../../planning/groups/specification.ts';

/** Declarations that are copied as they are. Other records describe machines or operations that no longer exist. */
const COPIED_RECORDS = ['load-balancers', 'deploy-tokens', 'deploy-tokens-0', 'autoscaling'];

const ClusterSetup = v.object({
  version: v.literal(1),
  sshKey: v.nullable(v.object({ private: v.string(), public: v.string() })),
  records: v.record(v.string(), v.nullable(v.string())),
  schedule: v.nullable(StoredSchedule),
  volumeSchedule: VolumeBackups.entries.schedule,
  /** The schedule of `belt swarm backup --every`. Its key never leaves the managers. */
  swarmSchedule: v.nullable(v.omit(BackupSchedule, ['left'])),
  controller: v.unknown(),
  images: v.array(StoredImage),
  /** The images that the services name. */
  serviceImages: v.array(v.string()),
});
export type ClusterSetup = v.InferOutput<typeof ClusterSetup>;

export async function captureSetup(
  ws: Workspace,
  swarm: Swarm,
  images: readonly StoredImage[],
  hasDocker: boolean,
): Promise<ClusterSetup> {
  const { sshKey, sshPublicKey } = ws.cluster().files;
  const records: ClusterSetup['records'] = {};
  for (const name of ['groups', ...COPIED_RECORDS]) records[name] = (await swarm.cluster('notes.read', { name })).text;
  const services = v.safeParse(
    v.array(v.pick(ApiService, ['Spec'])),
    hasDocker ? await swarm.engine({ method: 'GET', path: '/services' }) : [],
  );
  return {
    version: 1,
    sshKey: existsSync(sshKey)
      ? { private: readFileSync(sshKey, 'utf8'), public: readFileSync(sshPublicKey, 'utf8') }
      : null,
    records,
    schedule: (await readBackupState(swarm)).schedule,
    volumeSchedule: (await readVolumeBackups(swarm)).schedule,
    swarmSchedule: await readSwarmSchedule(swarm),
    controller: await readControllerSetup(ws),
    images: [...images],
    serviceImages: services.success
      ? [...new Set(services.output.flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Image ?? []))]
      : [],
  };
}

export function setupOfBackup({ setup = '' }: FullBackup, file: string): ClusterSetup {
  refuseNewerJson(setup, 1, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), ClusterSetup), setup);
  if (!parsed.success) throw damagedBackup(file, `${MEMBER.setup} is invalid`);
  return parsed.output;
}

/** The groups in a backup. */
export async function savedGroups({ records }: ClusterSetup): Promise<StoredGroups> {
  const read = (): Promise<unknown> => Promise.resolve({ text: records['groups'] ?? null, revision: 0 });
  return (await GroupState.read({ cluster: read as RecordClient['cluster'] })).current;
}

/** Writes the records that the cluster lacks. The groups are paused, because their sizes may be outdated. */
export async function restoreRecords(ws: Workspace, swarm: Swarm, setup: ClusterSetup): Promise<void> {
  for (const name of COPIED_RECORDS) {
    const [text, current] = [setup.records[name], await swarm.cluster('notes.read', { name })];
    if (text != null && current.text === null)
      await swarm.cluster('notes.write', { name, text, revision: current.revision });
  }
  const [saved, state] = [await savedGroups(setup), await GroupState.read(swarm)];
  if (Object.keys(saved.groups).length === 0 || Object.keys(state.current.groups).length > 0) return;
  const pause = { why: RESTORED_PAUSE, at: state.now(ws.ports) };
  const paused = {
    ...Object.fromEntries(Object.keys(saved.groups).map((name) => [name, pause])),
    ...saved.history.paused,
  };
  state.update({ ...saved, former: {}, surplus: {}, history: { ...NO_HISTORY, paused, setups: saved.history.setups } });
  await state.write(swarm);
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
