/** Decides about each copy of data once Docker is back, because only then are the services known. Pure. */
import type { Backup } from '../../schemas/backup-state.ts';
import type { DataRestore, Restores } from '../../schemas/restores.ts';
import type { DataHistory } from '../backups/history.ts';
import { currentDisk, type DiskEntry } from '../disks/record.ts';
import type { Service, Workload } from '../tasks/workload.ts';
import type { DataHost } from '../volumes/at-risk.ts';
import { type DataEntry, type DataRecord, homeOf, isSetAside } from '../volumes/copies.ts';
import { hasOneHome, isPinned, servicesUsing, type VolumeHost, volumeSet } from '../volumes/locate.ts';
import type { VolumeCopy } from '../volumes/restore.ts';
import { stoppedIn, wantedReplicas } from '../volumes/stopped.ts';
import type { PlannedCopy } from './restore-plan.ts';
import {
  type DataWitnesses,
  decideOnNodes,
  holdsCopy,
  type SurvivingHost,
  unreachableHome,
} from './surviving-copies.ts';
import { isRestoreOf } from './unfinished.ts';

export const copyKey = ({ node, volume }: VolumeCopy): string => `${node} ${volume}`;

export interface SavedData {
  readonly copies: readonly PlannedCopy[];
  readonly backup: { readonly agents: Pick<Backup, 'nodes'>; readonly data?: readonly DataEntry[] | undefined };
  readonly witnesses: Pick<DataWitnesses, 'savedAt'>;
}

/** The restored swarm, before any service is stopped. */
export interface ObservedData {
  /** Every machine with its data, also those that are not nodes yet. */
  readonly hosts: readonly SurvivingHost[];
  readonly workload: Workload;
  /** What the destination, the surviving copies and the managers of an earlier run know. */
  readonly history: DataHistory;
  /** The records of the restored managers, which only have entries in a rerun. */
  readonly record: DataRecord;
  readonly restores: Restores;
  readonly disks: readonly DiskEntry[];
  /** The copies that were empty before Docker was restored, by {@link copyKey}. A task may have written to them since. */
  readonly marked: ReadonlySet<string>;
  /** The copies in which root has found no data. An agent takes whatever it cannot read for data. */
  readonly empty: ReadonlySet<string>;
  /** Restore the backup where the operator would have to choose a copy. */
  readonly allowDataLoss: boolean;
}

interface Placement extends VolumeCopy {
  /**
   * - `keep`: the node still has the data.
   * - `follow`: this node has the data, but the services may not be pinned to it.
   * - `choose`: only an operator knows which of `others` has the current data.
   */
  readonly action: 'restore' | 'keep' | 'follow' | 'choose';
  /** The nodes with a copy that is not used. */
  readonly others: readonly string[];
  /** Whether this is the copy that the volume's services must be pinned to. */
  readonly isHome: boolean;
  readonly copy: PlannedCopy;
}

export interface CopyDecision extends Placement {
  /** Whether the backup replaces files on the node, which are outdated or were written by a task without its data. */
  readonly replaces: boolean;
  /** The services that use the copy. Unless it is kept, they are held until it is back. */
  readonly services: readonly Service[];
}

/** The one decision about each copy. A copy that no service uses gets no decision, unless it is required. */
export function decideData(saved: SavedData, observed: ObservedData): CopyDecision[] {
  const { workload } = observed;
  const wanted = saved.copies.filter(
    ({ volume, isRequired }) => isRequired || servicesUsing(volume, workload).length > 0,
  );
  const entries = new Map(saved.backup.data?.map((entry) => [entry.name, entry]));

  const placements = [...Map.groupBy(wanted, ({ volume }) => volume)].flatMap(([volume, copies]): Placement[] => {
    const entry = entries.get(volume);
    const home = savedHome(copies, entry, saved.backup.agents.nodes);
    const [first] = copies;
    const witnesses = { ...saved.witnesses, history: observed.history };
    if (first?.isOnDisk) return [placeOnDisk(home ?? first, entry, witnesses, observed)];

    const isIdle = isSetAside(volume) && servicesUsing(volume, workload).length === 0;
    if (home === undefined || home.mount || isIdle || !hasOneHome(volume, workload))
      return copies.map((copy) => placeOwnCopy(copy, observed));
    // The backup may also list outdated copies.
    return [placeHome(home, entry, witnesses, observed)];
  });

  return besideMovedData(placements, workload)
    .filter(({ action, copy }) => !(copy.wasEmpty && !copy.isOnDisk && action === 'restore'))
    .map((placement) => ({
      ...placement,
      replaces:
        isMarked(placement, observed) || (placement.action === 'restore' && placement.others.includes(placement.node)),
      services: usersOf(placement.volume, placement.copy, workload),
    }));
}

/** In a rerun, data that the record no longer awaits is back, or an operator has started over without it. */
const isAwaited = (copy: VolumeCopy, { restores }: ObservedData): boolean =>
  restores.cluster?.hasListedData !== true || restores.data.some((entry) => isRestoreOf(entry, copy));

const isMarked = (copy: VolumeCopy, observed: ObservedData): boolean =>
  observed.marked.has(copyKey(copy)) && isAwaited(copy, observed);

/** Only a service with one replica can get its anonymous volume back. */
function usersOf(volume: string, { mount }: PlannedCopy, workload: Workload): Service[] {
  if (mount)
    return workload.services.filter(
      (one) => one.name === mount.user && one.mode === 'replicated' && wantedReplicas(one) === 1,
    );

  // The restore of Docker's state stops services by their pin, which one can require without mounting the volume.
  const waiting = workload.services.filter(
    (one) => one.replicas === 0 && stoppedIn(one.labels)?.awaits.some((copy) => copy.volume === volume),
  );
  return [...new Set([...servicesUsing(volume, workload), ...waiting])];
}

/** The record comes before the pin label, which an interrupted move or restore can leave on a superseded copy. */
function savedHome(
  copies: readonly PlannedCopy[],
  entry: DataEntry | undefined,
  nodes: readonly Pick<VolumeHost, 'name' | 'labels'>[],
): PlannedCopy | undefined {
  const recorded = entry?.perNode === false ? homeOf(entry) : undefined;
  const isLabeled = ({ volume, node }: VolumeCopy): boolean =>
    nodes.some((one) => one.name === node && isPinned(one, volume));
  if (copies.length === 1) return copies[0];
  return copies.find(({ node }) => node === recorded?.node && recorded.pinned) ?? copies.find(isLabeled);
}

/** Stopping a task that has survived would delete its anonymous volume, which is newer than the backup. */
const hasAnonymousData = ({ data }: DataHost, volume: string): boolean =>
  'items' in data && data.items.some(({ kind, name, ignored }) => kind === 'anonymous' && name === volume && !ignored);

/** The machines with files that count as a copy of the volume. */
function holdersOf(volume: string, observed: ObservedData): SurvivingHost[] {
  return observed.hosts.filter((host) => {
    const copy = { volume, node: host.name };
    const hasFiles = holdsCopy(host, volume) || (host.data.source === 'live' && hasAnonymousData(host, volume));
    return hasFiles && !isMarked(copy, observed) && !observed.empty.has(copyKey(copy));
  });
}

/** Data that each node has its own copy of has no rival, so any files on the node are newer than the backup. */
function placeOwnCopy(copy: PlannedCopy, observed: ObservedData): Placement {
  const { volume, node } = copy;
  const hasFiles = holdersOf(volume, observed).some(({ name }) => name === node);
  return { volume, node, copy, isHome: false, action: hasFiles ? 'keep' : 'restore', others: [] };
}

function placeHome(
  copy: PlannedCopy,
  entry: DataEntry | undefined,
  witnesses: DataWitnesses,
  observed: ObservedData,
): Placement {
  const { volume, node } = copy;
  const holders = holdersOf(volume, observed);
  const placement = { volume, node, copy, isHome: true, others: [] };

  const current = homeOf(observed.record.get(volume))?.node;
  if (!isAwaited(copy, observed) && current !== undefined && holders.some(({ name }) => name === current))
    return { ...placement, node: current, action: 'keep' };

  const { action, candidates, outdated } = decideOnNodes(copy, entry, holders, witnesses);
  const wasPlaced = observed.restores.data.some((one) => isRestoreOf(one, copy) && one.placed !== undefined);
  if (wasPlaced && candidates.some((one) => one.node === node && one.switch === undefined))
    return { ...placement, action: 'keep' };

  const [used] = candidates;
  const others = outdated.map((one) => one.node);
  if (action === 'use' && used !== undefined)
    return { ...placement, node: used.node, action: used.node === node ? 'keep' : 'follow', others };

  // A copy whose machine is off is not gone. The restore fails there, and keeps that copy once the machine answers.
  const absent = unreachableHome(copy, observed.hosts, witnesses);
  if (action === 'restore' && absent !== undefined && !observed.allowDataLoss)
    return { ...placement, node: absent.name, action: copy.wasEmpty ? 'follow' : 'restore', others };

  const all = holders.map(({ name }) => name);
  if (copy.backup === null) return { ...placement, action: all.length > 0 ? 'choose' : 'restore', others: all };
  if (action === 'restore' || observed.allowDataLoss) return { ...placement, action: 'restore', others: all };
  return { ...placement, action: 'choose', others: candidates.map((one) => one.node) };
}

/** A service needs all its volumes on one node, so those without a current copy go where the others have moved. */
function besideMovedData(placements: readonly Placement[], workload: Workload): Placement[] {
  const targets = new Map(
    placements
      .filter(({ action }) => action === 'follow')
      .flatMap(({ volume, node }) => volumeSet(volume, workload).volumes.map((one) => [one, node] as const)),
  );
  return placements.map((placement) => {
    const node = targets.get(placement.volume);
    if (node === undefined || placement.action !== 'restore' || !placement.isHome || placement.copy.isOnDisk)
      return placement;
    return { ...placement, node, action: placement.copy.wasEmpty ? 'follow' : 'restore' };
  });
}

/** The disks are judged once a node can attach them, so this only says what happens if none of them counts. */
function placeOnDisk(
  copy: PlannedCopy,
  entry: DataEntry | undefined,
  witnesses: DataWitnesses,
  observed: ObservedData,
): Placement {
  const { volume, node } = copy;
  const disk = currentDisk(volume, observed);
  if (!isAwaited(copy, observed) && (disk !== undefined || !copy.wasOnNode))
    return { volume, node: disk?.node ?? node, copy, isHome: false, action: 'keep', others: [] };

  const others = holdersOf(volume, observed).map(({ name }) => name);
  if (!copy.wasOnNode) return { volume, node, copy, isHome: true, action: 'restore', others };

  const onNodes = placeHome(copy, entry, witnesses, observed);
  return onNodes.action === 'keep' && isAwaited(copy, observed) ? { ...onNodes, action: 'follow' } : onNodes;
}

/** The entry that keeps a held service stopped, with the command that brings back this copy alone. */
export function awaitedEntry({ volume, node, isHome, copy, replaces, action }: CopyDecision): DataRestore {
  const entry = { volume, node, isHome, from: null };
  if (copy.survivor) return { ...entry, chosen: undefined, resume: ['disk', 'use', copy.survivor, node] };

  const resume = ['backup', 'restore', ...(copy.selection ?? []), '--volume', volume, '--node', node];
  if (replaces || copy.isOnDisk) resume.push('--overwrite');
  if (action === 'follow' && !copy.wasEmpty) return { ...entry, hasSurvived: true, resume };
  return { ...entry, chosen: copy.isChosen ? copy.backup?.savedAt : undefined, resume };
}
