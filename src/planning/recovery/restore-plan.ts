/** The plan of a cluster restore, from the chosen backup and what was observed. decide-data.ts completes it. Pure. */
import { diskName } from '../disks/keys.ts';
import { currentDisk, currentDisks } from '../disks/record.ts';
import { type DataEntry, homeOf, isBindPath } from '../volumes/copies.ts';
import { isWithin } from '../volumes/storage-kinds.ts';
import { type MachinePlan, type ObservedMachines, planMachines, type SavedSwarm } from './restore-machines.ts';
import { type SavedCopy, savedCopy } from './saved-copies.ts';
import type { DataWitnesses } from './surviving-copies.ts';
import { decideDisk, type ObservedDisks } from './surviving-disks.ts';
import type { RecoveryVerdict } from './witnesses.ts';
import { marksOf } from '../backups/history.ts';

/** What a full backup has besides the swarm and its data. */
export interface SavedSetup {
  /** The destination that the restored cluster takes over. */
  readonly destination: string;
  /** The resource kinds that require more than their records. */
  readonly resources: readonly string[];
  readonly hasController: boolean;
  readonly hasGroups: boolean;
  /** Whether a group has packages, files or a setup script. */
  readonly hasGroupSetup: boolean;
}

export interface BackupContents<B extends SavedSwarm> {
  readonly backup: B;
  readonly copies: readonly SavedCopy[];
  readonly witnesses: DataWitnesses;
  readonly hasImages: boolean;
  /** Whether services use images that belt stored, and that the backup lacks. They cannot start. */
  readonly lacksImages: boolean;
  /** Null for a state file. */
  readonly setup: SavedSetup | null;
}

export interface ObservedRestore {
  readonly machines: ObservedMachines;
  /** Node IDs by name, from the backup or from the managers that an earlier run restored. */
  readonly nodeIds: ReadonlyMap<string, string>;
  /** Whether the former swarm is known to be gone. */
  readonly verdict: RecoveryVerdict;
  readonly disks: ObservedDisks;
  /** Whether this folder has an unfinished restore. */
  readonly isRerun: boolean;
  /** The machines that have another cluster's identity. */
  readonly takenOver?: readonly string[];
  /** The running managers, if none of their engines has a usable Swarm state, and why. */
  readonly stateless?: { readonly names: readonly string[]; readonly why: string } | null;
  readonly hasClusterFile: boolean;
}

export interface PlannedCopy extends SavedCopy {
  /** Whether it was on a disk during the backup, or a later disk may have it. */
  readonly isOnDisk: boolean;
  /** Whether a node stored it during the backup. The nodes' copies then count if no disk does. */
  readonly wasOnNode: boolean;
  /** The name of the surviving disk that is used instead of the backup, unless the stamps on the disks name another. */
  readonly survivor: string | null;
  /** The bind mounts on its node that contain it. They are restored first, because its files would count as their data. */
  readonly within: readonly string[];
  /** Whether it is sent to its new machine while Docker elects a leader. */
  readonly isSentEarly: boolean;
  /** The role of its node, if Docker can start a task there before belt can stop the services. */
  readonly exposedOn: 'manager' | 'survivor' | null;
}

export interface RestorePlan<B extends SavedSwarm = SavedSwarm> extends MachinePlan<B>, BackupContents<B> {
  /** The reachable workers that keep their identity, and those that joined after the backup and have to join again. */
  readonly rejoining: readonly string[];
  readonly strangers: readonly string[];
  /** The future managers that another cluster has taken over. */
  readonly foreign: readonly string[];
  /** The running managers whose state is erased first. */
  readonly stateless: readonly string[];
  /** The servers of `--onto`. */
  readonly servers: readonly string[];
  readonly copies: readonly PlannedCopy[];
  /** The next `belt apply` requires a cluster file, which may be lost with the project. */
  readonly writesClusterFile: boolean;
  readonly verdict: RecoveryVerdict;
  /** Whether resources such as DNS names may be taken from the former cluster. */
  readonly mayTakeOver: boolean;
}

/** Throws as {@link planMachines} does. */
export function planRestore<B extends SavedSwarm & { readonly data?: readonly DataEntry[] | undefined }>(
  { backup, copies, witnesses, hasImages, lacksImages, setup }: BackupContents<B>,
  observed: ObservedRestore,
): RestorePlan<B> {
  const { nodeIds, verdict, disks } = observed;
  const machines = planMachines(backup, observed.machines);
  const isKnown = ({ name, id }: (typeof machines.workers)[number]): boolean => nodeIds.get(name) === id;

  const managers = [machines.target, ...machines.others].map(({ name }) => name);

  // A rerun finds its own machines, and `--onto` has forgotten the former ones, so neither can verify their loss.
  const isOnto = backup.replaced !== undefined;
  const isVerified = verdict.isVerified && (machines.isRelocated || !observed.isRerun) && !isOnto;
  return {
    ...machines,
    rejoining: machines.workers.filter(isKnown).map(({ name }) => name),
    strangers: machines.workers.filter((one) => !isKnown(one)).map(({ name }) => name),
    // The prompt of `--onto` precedes this observation, so it cannot have named them.
    stateless: observed.stateless?.names ?? [],
    foreign: isOnto ? [] : managers.filter((name) => observed.takenOver?.includes(name)),
    servers: isOnto ? backup.agents.nodes.map(({ name }) => name) : [],
    copies: planCopies(withSwitchedCopies(withDiskCopies(copies, disks), backup.data ?? [], witnesses), machines, {
      disks,
      witnesses,
    }),
    witnesses,
    hasImages,
    lacksImages,
    setup,
    writesClusterFile: setup?.hasGroups === true && !observed.hasClusterFile,
    verdict,
    mayTakeOver: isVerified || observed.machines.allowSplitBrain,
  };
}

/** A backup lacks the volumes on disks that were empty or excluded. */
function withDiskCopies(copies: readonly SavedCopy[], { saved }: ObservedDisks): SavedCopy[] {
  const volumes = new Set(copies.map(({ volume }) => volume));
  const unsaved = currentDisks({ disks: saved }).filter(({ volume }) => !volumes.has(volume));
  return [
    ...copies,
    ...unsaved.map(({ volume, node }) => savedCopy({ volume, node: node ?? '' }, null, { isRequired: false })),
  ];
}

/** A volume that was empty during the backup may have been moved and filled since. */
function withSwitchedCopies(
  copies: readonly SavedCopy[],
  entries: readonly DataEntry[],
  { history, savedAt }: DataWitnesses,
): SavedCopy[] {
  const volumes = new Set(copies.map(({ volume }) => volume));
  const switched = entries.flatMap((entry) => {
    const { name: volume, perNode } = entry;
    const node = homeOf(entry)?.node;
    if (volumes.has(volume) || perNode || node === undefined) return [];

    const [last] = marksOf({ name: volume, node }, history);
    if (last?.stamp === undefined || last.at <= savedAt || last.stamp.how === 'found') return [];
    return { ...savedCopy({ volume, node }, null, { isRequired: false }), wasEmpty: true };
  });
  return [...copies, ...switched];
}

function planCopies(
  copies: readonly SavedCopy[],
  { backup, target, others, bare, workers }: MachinePlan<SavedSwarm>,
  { disks, witnesses }: { disks: ObservedDisks; witnesses: DataWitnesses },
): PlannedCopy[] {
  const hasServices = backup.docker !== null;
  const newNodes = new Set([target.name, ...others.map(({ name }) => name), ...bare]);
  const survivors = new Set(workers.map(({ name }) => name));
  const bindMounts = Map.groupBy(
    copies.filter(({ volume }) => isBindPath(volume)),
    ({ node }) => node,
  );

  return copies.map((copy) => {
    const { volume, node } = copy;
    const [survivor] = disks.listed.length === 0 ? [] : decideDisk(volume, disks, witnesses).candidates;
    const wasOnNode = currentDisk(volume, { disks: disks.saved }) === undefined;
    const isOnDisk = survivor !== undefined || !wasOnNode;
    const paths = isBindPath(volume) ? (bindMounts.get(node) ?? []).map((one) => one.volume) : [];

    // A staged copy of one bind mount could look like data in another.
    const isStaged = copy.backup !== null && copy.isRequired && !isOnDisk && !isBindPath(volume);
    let exposedOn: PlannedCopy['exposedOn'] = null;
    if (hasServices && survivors.has(node)) exposedOn = 'survivor';
    if (hasServices && node === target.name && wasOnNode) exposedOn = 'manager';

    return {
      ...copy,
      isOnDisk,
      wasOnNode,
      survivor: survivor === undefined ? null : diskName(survivor),
      within: paths.filter((path) => path.length < volume.length && isWithin(volume, path)),
      isSentEarly: hasServices && isStaged && newNodes.has(node),
      exposedOn,
    };
  });
}
