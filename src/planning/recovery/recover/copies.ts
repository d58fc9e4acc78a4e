/** Decides which data a recovery affects, and which of it only a backup still has. Pure. */
import { incarnationOf } from '../../../machines/identity.ts';
import { type Machine, machineKey } from '../../../machines/machine.ts';
import type { DiskEntry } from '../../disks/record.ts';
import type { Restores } from '../../../schemas/restores.ts';
import { currentDisk } from '../../disks/record.ts';
import {
  type DataCopy,
  type DataEntry,
  type DataRecord,
  homeOf,
  isOnMachine,
  isSetAside,
} from '../../volumes/copies.ts';
import { servicesUsing, type VolumeView } from '../../volumes/locate.ts';
import { restoreTarget, whyNoHome } from '../../volumes/rules.ts';
import type { AffectedCopy, RecoveryNode } from './facts.ts';

export interface DataFacts {
  readonly nodes: readonly RecoveryNode[];
  readonly machines: readonly Machine[];
  readonly declaredLost: readonly Machine[];
  readonly record: DataRecord;
  readonly disks: readonly DiskEntry[];
  readonly restores: Restores['data'];
  /** Null if Docker cannot answer. Every recorded volume then counts as used. */
  readonly view: VolumeView | null;
}

const isOn = (copy: DataCopy, machine: Machine): boolean =>
  isOnMachine(copy, {
    name: machine.name,
    nodeId: '',
    machine: machineKey(machine),
    incarnation: incarnationOf(machine) ?? undefined,
  });

function copiesInUse(entry: DataEntry, { view }: DataFacts): readonly DataCopy[] {
  const isUnused = view !== null && servicesUsing(entry.name, view.workload).length === 0;
  if (isUnused || isSetAside(entry.name)) return [];
  if (entry.perNode) return entry.copies.filter(({ state }) => state !== 'superseded');

  const home = homeOf(entry);
  return home === undefined ? [] : [home];
}

/** The node that a backup would be restored on. Undefined if the copy may still exist, or if an operator must choose. */
function targetOf(entry: DataEntry, copy: DataCopy, facts: DataFacts): string | undefined {
  const { nodes, machines, declaredLost, disks, view } = facts;
  const holder = nodes.find(({ name }) => name === copy.node);
  const isListed = ({ name }: Machine): boolean => name !== holder?.name || holder.condition !== 'gone';
  const mayExist = machines.some((machine) => isOn(copy, machine) && isListed(machine));
  if (copy.machine === null || mayExist || entry.copies.some(({ state }) => state === 'undecided')) return undefined;

  // A cloud disk outlives its machine, but not its region.
  const isOnDisk = currentDisk(entry.name, { disks }) !== undefined;
  if (isOnDisk && !declaredLost.some((machine) => isOn(copy, machine))) return undefined;
  if (entry.perNode || view === null) return holder?.name;
  if (holder !== undefined && holder.condition !== 'ready') return holder.name;

  return whyNoHome(entry.name, view) === null ? undefined : restoreTarget(entry.name, view, copy.node)?.name;
}

export function affectedCopies(facts: DataFacts): AffectedCopy[] {
  const { nodes, record, restores } = facts;
  const absent = new Set(nodes.flatMap(({ name, condition }) => (condition === 'ready' ? [] : name)));

  const recorded = [...record.values()].flatMap((entry) =>
    copiesInUse(entry, facts).flatMap((copy): AffectedCopy[] => {
      const target = targetOf(entry, copy, facts);
      const savedAt = copy.backup?.at ?? null;
      const isLost = target !== undefined && (savedAt !== null || absent.has(copy.node));
      if (!isLost && !absent.has(copy.node)) return [];

      const isOnDisk = currentDisk(entry.name, facts) !== undefined;
      return [{ volume: entry.name, node: target ?? copy.node, savedAt, isLost, isOnDisk }];
    }),
  );

  const interrupted = restores
    .filter(({ volume }) => !recorded.some((one) => one.volume === volume))
    .map(({ volume, node, from, chosen }): AffectedCopy => {
      const savedAt = from ?? chosen ?? homeOf(record.get(volume))?.backup?.at ?? null;
      return { volume, node, savedAt, isLost: true };
    });
  return [...recorded, ...interrupted];
}
