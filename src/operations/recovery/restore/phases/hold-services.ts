/** The phases that keep every service from starting without its data. */
import { eachOf } from '../../../../concurrency/fan-out.ts';
import { whileFailing } from '../../../../concurrency/poll.ts';
import { failureIn } from '../../../../errors.ts';
import {
  awaitedEntry,
  type CopyDecision,
  copyKey,
  decideData,
  type ObservedData,
} from '../../../../planning/recovery/decide-data.ts';
import { mixedBackupWarnings } from '../../../../planning/recovery/mixed-backups.ts';
import type { PlannedCopy } from '../../../../planning/recovery/restore-plan.ts';
import { isRestoreOf } from '../../../../planning/recovery/unfinished.ts';
import { isBindPath } from '../../../../planning/volumes/copies.ts';
import type { VolumeCopy } from '../../../../planning/volumes/restore.ts';
import { blockMounts, holdsData, markIfEmpty, unblockMounts } from '../../../../swarm/backups/node-data.ts';
import { readDataHistory, readRestores, updateRestores } from '../../../../swarm/records/restores.ts';
import { readWorkload } from '../../../../swarm/tasks/read-workload.ts';
import { readDataRecord } from '../../../../swarm/volumes/data-record.ts';
import { readDisks } from '../../../../swarm/volumes/disk-record.ts';
import { readData } from '../../../../swarm/volumes/read-data.ts';
import { restoreLaterHome } from '../../../../swarm/volumes/restored-data.ts';
import { stopService } from '../../../../swarm/volumes/volume-services.ts';
import type { VolumeAccess } from '../../../volumes/volume-access.ts';
import type { CopyProgress, DataProgress, SwarmStage } from '../context.ts';
import { NODE_CONCURRENCY } from '../early-transfers.ts';
import { openCopy } from '../source.ts';
import { holdDependents } from '../start-order.ts';
import { copyHostOf } from '../../../../swarm/volumes/read-view.ts';

/** How long Docker's API may take to come up. */
const ENGINE = { forMs: 60_000, everyMs: 250 } as const;

/**
 * Docker starts tasks on the first manager and on surviving workers before belt can stop them, and the files of such a
 * task must not count as data that is newer than the backup. A survivor still receives requests, so its empty copies
 * are also blocked until their services are stopped.
 */
export async function markEmptyCopies(stage: SwarmStage): Promise<void> {
  const { ws, plan, data } = stage;
  const takenAt = Date.parse(plan.backup.agents.takenAt);
  const markOn = async ([name, copies]: [string, PlannedCopy[]], role: 'manager' | 'survivor'): Promise<void> => {
    await using node = await stage.volumes().open(name);
    for (const copy of copies) {
      // The transfer reports a backup that does not open.
      const backup = await openCopy(ws, stage, copy).catch(() => undefined);
      const source = backup?.source ?? copy.volume;
      if (!(await markIfEmpty(node, source, takenAt, role))) continue;

      data.marked.add(copyKey(copy));
      if (role === 'manager') continue;
      data.blocked.push({ volume: source, node: name });
      await blockMounts(node, source);
    }
  };
  const exposedOn = (role: PlannedCopy['exposedOn']): [string, PlannedCopy[]][] => {
    const copies = plan.copies.filter((copy) => copy.exposedOn === role);
    return [...Map.groupBy(copies, ({ node }) => node)];
  };

  for (const manager of exposedOn('manager')) await markOn(manager, 'manager');
  // A survivor that rejects the SSH key is reported at the end of the restore.
  await eachOf(exposedOn('survivor'), (one) => markOn(one, 'survivor').catch(failureIn), NODE_CONCURRENCY);
}

/** Decides about each copy, and stops the services whose data is missing, and their dependents. */
export async function holdServices(stage: SwarmStage): Promise<void> {
  const { plan, data } = stage;
  const access = stage.volumes();
  const { swarm, signal } = access;

  const observed = await observeData(stage);
  const empty = await findEmptyBindMounts(access, decideData(plan, observed));
  const decisions = decideData(plan, { ...observed, empty: new Set([...observed.empty, ...empty]) });
  const missing = decisions.filter(({ action }) => action !== 'keep');
  data.workload = observed.workload;
  data.hosts = observed.hosts;
  track(data, decisions);
  for (const warning of mixedBackupWarnings(decisions)) stage.ws.tell('old_backup', warning);

  const awaited = missing.map(awaitedEntry);
  await updateRestores(swarm, ({ cluster, data: entries }) => ({
    cluster: cluster && { ...cluster, hasListedData: true },
    data: [...entries, ...awaited.filter((copy) => !entries.some((entry) => isRestoreOf(entry, copy)))],
  }));

  for (const { volume, node, isHome, services } of missing)
    for (const service of services)
      await stopService(swarm, service, { awaits: [{ volume, node }], pins: isHome ? [volume] : [] });

  for (const { volume, node } of missing.filter(hasMoved)) {
    const saved = plan.backup.data?.find(({ name }) => name === volume);
    if (saved !== undefined) await restoreLaterHome(swarm, saved, node);
  }

  const stopped = missing.flatMap(({ services }) => services);
  data.order = await whileFailing('engine', () => holdDependents(swarm, observed.workload, stopped), ENGINE, signal);
  await unblock(access, data.blocked);
}

const hasMoved = ({ node, copy }: CopyDecision): boolean => node !== copy.node && !copy.isOnDisk && !copy.wasEmpty;

async function observeData({ ws, plan, data, session, transfers }: SwarmStage): Promise<ObservedData> {
  const { swarm, signal } = session.access;
  const read = () => whileFailing('unreachable', () => readWorkload(swarm), ENGINE, signal);
  const workload = plan.backup.docker === null ? data.workload : await whileFailing('engine', read, ENGINE, signal);
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  const restores = await readRestores(swarm);

  const machines = [...session.machines.keys()].map((name) => ({ name, isNode: false }));
  const paths = plan.copies.map(({ volume }) => volume).filter(isBindPath);
  const hosts = [...(await readData(swarm, machines, null, signal, paths))].map(([name, found]) => {
    const { id = '', dockerId = null } = nodes.find((node) => node.name === name) ?? {};
    return { ...copyHostOf(swarm, { name, id }), data: found, dockerId };
  });

  return {
    hosts,
    workload,
    restores,
    history: await readDataHistory(swarm),
    allowDataLoss: ws.choice.allowDataLoss === true,
    record: await readDataRecord(swarm),
    disks: await readDisks(swarm),
    marked: data.marked,
    empty: transfers.empty,
  };
}

/** The agent takes `lost+found` and unreadable directories for data, so root looks at the kept bind mounts again. */
async function findEmptyBindMounts({ open }: VolumeAccess, decisions: readonly CopyDecision[]): Promise<string[]> {
  const hasData = async ({ volume, node: name }: VolumeCopy): Promise<boolean> => {
    await using node = await open(name);
    return await holdsData(node, volume);
  };

  const empty: string[] = [];
  for (const copy of decisions.filter(({ action, volume }) => action === 'keep' && isBindPath(volume)))
    if ((await hasData(copy).catch(failureIn)) === false) empty.push(copyKey(copy));
  return empty;
}

function track({ byVolume, byService }: DataProgress, decisions: readonly CopyDecision[]): void {
  for (const decision of decisions) {
    const copy: CopyProgress = { decision, placed: null, isBack: false, outcome: null, ended: Promise.withResolvers() };
    byVolume.set(decision.volume, [...(byVolume.get(decision.volume) ?? []), copy]);
    for (const service of decision.services) byService.set(service, [...(byService.get(service) ?? []), copy]);
  }
}

/** A failure is left to the transfer, which needs the same node and also works on a blocked copy. */
async function unblock({ open }: VolumeAccess, blocked: readonly VolumeCopy[]): Promise<void> {
  const unblockOne = async ({ volume, node: name }: VolumeCopy): Promise<void> => {
    await using node = await open(name);
    await unblockMounts(node, volume);
  };
  await eachOf(blocked, (copy) => unblockOne(copy).catch(failureIn), NODE_CONCURRENCY);
}
