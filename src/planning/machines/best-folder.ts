/** Chooses among several folders of one cluster, without contacting it. Pure. */
import { isCreatedAfter, isSameMachine, machineUid } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';

/** What a folder has recorded about its cluster. */
export interface FolderKnowledge {
  readonly machines: Readonly<Record<string, Machine>>;
  /** The UIDs of the machines that were removed or declared lost. */
  readonly gone: ReadonlySet<string>;
  readonly managers: readonly string[];
  /** The serial number of the folder's own certificate, and the numbers that it knows to be revoked. */
  readonly serial: string | null;
  readonly revoked: ReadonlySet<string>;
  /** When its CA was issued, ms since 1970. */
  readonly caAt: number;
  readonly hasSshKey: boolean;
  readonly epoch: number;
  /** When the newest of its shared settings was changed, ms since 1970. */
  readonly factsAt: number;
}

function isReplaced(machine: Machine, { machines, gone }: FolderKnowledge): boolean {
  const successor = machines[machine.name];
  if (isSameMachine(machine, successor)) return false;
  return gone.has(machineUid(machine)) || (successor !== undefined && isCreatedAfter(successor, machine));
}

/** A greater number is better, and an earlier one counts more. */
function rankOf(folder: FolderKnowledge, all: readonly FolderKnowledge[]): number[] {
  const others = all.filter((other) => other !== folder);
  const machines = Object.values(folder.machines);
  const replaced = machines.filter((machine) => others.some((other) => isReplaced(machine, other)));
  const replacedNames = new Set(replaced.map(({ name }) => name));

  // One current manager is enough for a folder to catch up.
  const isCutOff = folder.managers.length > 0 && folder.managers.every((name) => replacedNames.has(name));
  const isRevoked = others.some(({ revoked }) => folder.serial !== null && revoked.has(folder.serial));
  const newestMachineAt = machines.reduce((at, { createdAt }) => Math.max(at, Date.parse(createdAt ?? '') || 0), 0);
  return [
    Number(!isCutOff),
    Number(!isRevoked),
    folder.caAt,
    Number(folder.hasSshKey),
    -replaced.length,
    folder.epoch,
    newestMachineAt,
    folder.factsAt,
  ];
}

/** Returns the folder that can reach the cluster and is the most current. The first one wins a tie. */
export function bestFolder<Folder extends FolderKnowledge>(folders: readonly Folder[]): Folder | undefined {
  const ranked = folders.map((folder) => ({ folder, rank: rankOf(folder, folders) }));
  const compare = (a: readonly number[], b: readonly number[]): number =>
    a.map((value, index) => (b[index] ?? 0) - value).find((difference) => difference !== 0) ?? 0;
  return ranked.toSorted((a, b) => compare(a.rank, b.rank))[0]?.folder;
}
