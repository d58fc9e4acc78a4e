/** Keeps the data record, the pin labels and the nodes' volumes in agreement. Every change requires the lease. */
import { failureIn } from '../../errors.ts';
import { pinWarnings } from '../../planning/volumes/chosen-pins.ts';
import { hostsRunning, servicesUsing } from '../../planning/volumes/locate.ts';
import { pinLabel } from '../../planning/volumes/pin-label.ts';
import {
  refuseDiskProblems,
  describeSwitch,
  type Repair,
  repairsFor,
  startRefusal,
  whyNotPin,
} from '../../planning/volumes/rules.ts';
import { journalDecision } from '../../swarm/records/journal.ts';
import { changedNames, saveDataRecord } from '../../swarm/volumes/data-record.ts';
import { type ObservedView, readVolumeView, type ViewOptions } from '../../swarm/volumes/read-view.ts';
import { startService, awaitPins, pinService } from '../../swarm/volumes/volume-services.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { mayHoldData } from './inspect.ts';
import { type VolumeAccess, withVolumeAccess } from './volume-access.ts';
import { stoppedIn } from '../../planning/volumes/stopped.ts';
import { readRestores } from '../../swarm/records/restores.ts';
import type { Service } from '../../planning/tasks/workload.ts';
import type { VolumeCopy } from '../../planning/volumes/restore.ts';
import { completeSwitches, switchData } from './switch-data.ts';
import { setAsideData } from '../../swarm/backups/node-data.ts';
import { mayAnswer } from '../../planning/nodes/liveness.ts';

/** Updates the record, derives the pin labels from it and sets outdated copies aside. Returns the resulting view. */
export async function syncData(ws: Workspace, access: VolumeAccess, options: ViewOptions = {}): Promise<ObservedView> {
  if (ws.choice.dryRun || ws.choice.grant !== undefined) return readVolumeView(access, options);
  const observe = async (): Promise<ObservedView> => {
    const view = await readVolumeView(access, options);
    await saveDataRecord(access.swarm, view);
    return view;
  };
  const view = await observe();
  const repairs = repairsFor(view);
  const pinned = repairs.filter(({ action }) => action === 'pin').map(({ volume }) => volume);
  if (pinned.length > 0) await completeSwitches(ws, access, view, pinned);
  for (const one of repairs) await repair(ws, access, one);
  return repairs.length === 0 ? view : observe();
}

async function repair(ws: Workspace, access: VolumeAccess, { action, volume, node }: Repair): Promise<void> {
  const { swarm } = access;
  if (action !== 'set aside') {
    const key = pinLabel(volume);
    await swarm.cluster(
      'nodes.label',
      action === 'pin' ? { node, set: { [key]: 'true' } } : { node, set: {}, unset: [key] },
    );
    return;
  }
  try {
    await using session = await access.open(node);
    const { hasData, containers } = await session.describe(volume);
    if (!hasData || containers.length > 0) return;
    const kept = await setAsideData(session, volume, ws.ports.now());
    const why = `The outdated copy of volume ${volume} on ${node} was renamed to ${kept}`;
    await journalDecision(swarm, { action: 'volume set aside', on: [node], why });
    ws.tell(
      'work_moves',
      `${why}. It stays protected until you run belt volume rm ${kept} --node ${node} --allow-data-loss.`,
    );
  } catch (error) {
    // The record and the pin label already keep services and backups away from the copy.
    ws.tell('work_moves', `Failed to rename the outdated copy of volume ${volume}: ${failureIn(error).message}`);
  }
}

/**
 * {@link syncData} for operations on nodes, which must also work while Docker does not. Scans only the nodes whose
 * reports differ from the record.
 */
export async function followData(ws: Workspace): Promise<void> {
  if (!mayHoldData(ws.cluster(), Object.keys(ws.cluster().state.machines))) return;
  await withVolumeAccess(ws, async (access) => {
    if ((await access.swarm.survey()).leader === null) return;
    const view = await readVolumeView(access, { scan: () => false });
    const names = [...changedNames(view.stored, view.record), ...repairsFor(view).map(({ volume }) => volume)];
    const nodes = new Set(names.flatMap((name) => view.record.get(name)?.copies.map(({ node }) => node) ?? []));
    if (names.length > 0) await syncData(ws, access, { scan: (row) => mayAnswer(row) && nodes.has(row.name) });
  }).catch(failureIn);
}

/**
 * Stores the record before nodes leave the swarm, because it is then the only trace of their data. A service that
 * belt has not deployed may have no entry yet. A failure must not prevent the removal of a broken node.
 */
export async function recordBeforeLeave(access: Pick<VolumeAccess, 'swarm' | 'signal'>): Promise<void> {
  const record = async (): Promise<void> => {
    if ((await access.swarm.survey()).leader === null) return;
    await saveDataRecord(access.swarm, await readVolumeView(access, { scan: () => false }));
  };
  await record().catch(failureIn);
}

/**
 * Throws `refused` if setting the pin `labels` on `nodes` would let a service start without its data. Otherwise it
 * describes each current copy that would be set aside.
 */
export async function checkPins(ws: Workspace, nodes: readonly string[], labels: readonly string[]): Promise<string[]> {
  if (labels.length === 0 || !mayHoldData(ws.cluster(), nodes)) return [];
  const view = await withVolumeAccess(ws, (access) => readVolumeView(access, { scan: mayAnswer }));
  const pins = [...view.record.keys()]
    .filter((name) => labels.includes(pinLabel(name)))
    .flatMap((name) => nodes.map((node) => ({ name, node })));

  const problems = pins.flatMap(({ name, node }) => whyNotPin(name, node, view) ?? []);
  refuseDiskProblems(problems, view);
  if (problems.length > 0 && !ws.choice.allowDataLoss) throw startRefusal(problems);

  for (const warning of new Set(nodes.flatMap((node) => pinWarnings(node, labels, view))))
    ws.tell('stack_warning', warning);
  return pins.flatMap(({ name, node }) => describeSwitch(name, node, view) ?? []);
}

/** Makes `node` the home of the data whose pin labels an operator sets there, and sends its services there. */
export function chooseCopies(ws: Workspace, node: string, labels: readonly string[]): Promise<void> {
  return withVolumeAccess(ws, async (access) => {
    const view = await readVolumeView(access, { scan: mayAnswer });
    await saveDataRecord(access.swarm, view);
    const chosen = [...view.record.values()].filter(({ name, perNode }) => !perNode && labels.includes(pinLabel(name)));
    for (const { name } of chosen) {
      const services = servicesUsing(name, view.workload);
      const { published } = await switchData(ws, access, { volumes: [name], node, origin: 'chosen', before: view });
      for (const service of services)
        if (hostsRunning([service], view).some((host) => host.name !== node))
          await pinService(access.swarm, service, [name]);
      await startAfterRestore(access, services, { volume: name, node });
      await published;
    }
  });
}

const PIN_MS = 60_000;

/** Choosing a copy ends its unfinished restore, so nothing else would start the services that the restore stopped. */
async function startAfterRestore(
  { swarm, signal }: VolumeAccess,
  services: readonly Service[],
  { volume, node }: VolumeCopy,
): Promise<void> {
  const stopped = services.filter(({ labels }) => stoppedIn(labels)?.from === null);
  if (stopped.length === 0) return;

  const unfinished = (await readRestores(swarm)).data.flatMap((one) => (one.from === null ? [] : one.volume));
  await awaitPins(swarm, [volume], node, { timeoutMs: PIN_MS, signal });
  for (const service of stopped)
    if (!service.mounts.some(({ source }) => unfinished.includes(source)))
      await startService(swarm, service, (copy) => copy.volume === volume);
}
