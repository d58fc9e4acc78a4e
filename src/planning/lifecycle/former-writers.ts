/** Finds the machines that may still write to a volume which a restore brings up on another node. Pure. */
import { incarnationOf } from '../../machines/identity.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import { currentDisk } from '../disks/record.ts';
import { type DataCopy, isOnMachine } from '../volumes/copies.ts';
import { hostOf, type VolumeView } from '../volumes/locate.ts';
import type { RestorePlan } from '../volumes/restore.ts';

interface KnownMachines {
  readonly recorded: Readonly<Record<string, Machine>>;
  readonly lost: readonly LostMachine[];
}

/** The holders of the copies that the restore supersedes, unless belt can stop their tasks or has done so. */
export function formerWriters(
  volume: string,
  { node, pins }: Pick<RestorePlan, 'node' | 'pins'>,
  view: VolumeView,
  { recorded, lost }: KnownMachines,
): Machine[] {
  if (!pins) return [];

  const isLive = (name: string): boolean =>
    view.hosts.some((host) => host.name === name && host.data.source === 'live');
  const copies = (view.record.get(volume)?.copies ?? []).filter(
    (copy) => copy.state !== 'superseded' && hostOf(copy, view)?.data.source !== 'live',
  );
  const isOn = (copy: DataCopy, machine: Machine): boolean =>
    isOnMachine(copy, {
      name: machine.name,
      nodeId: copy.nodeId,
      machine: machineKey(machine),
      incarnation: incarnationOf(machine) ?? undefined,
    });
  const holds = (machine: Machine): boolean => copies.some((copy) => isOn(copy, machine));

  const diskHolder = currentDisk(volume, view)?.node;
  const silent = Object.values(recorded).filter(({ name }) => name !== node && !isLive(name));
  const unstopped = lost.filter(({ state }) => ['lost', 'dormant', 'removing'].includes(state));
  return [
    ...silent.filter((machine) => holds(machine) || machine.name === diskHolder),
    ...unstopped.map(({ machine }) => machine).filter(holds),
  ];
}
