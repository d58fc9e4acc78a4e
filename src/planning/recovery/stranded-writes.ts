/** Finds the writes that a restore has left behind on another copy. The history of switches names that copy. Pure. */
import { type Command, cmd, formatCommand } from '../../hint.ts';
import { incarnationOf } from '../../machines/identity.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import { type CopyPlace, type DataHistory, hasStamp, type RestoreMark } from '../backups/history.ts';
import type { DiskEntry } from '../disks/record.ts';
import { lostNaming, mayBeBilled } from '../machines/deferred.ts';
import type { Problem } from '../problems/problem.ts';
import { type DataRecord, describeData, isBindPath, isOnMachine } from '../volumes/copies.ts';
import { timeOfId } from '../backups/manifest.ts';

/** A copy that still exists, and that no service uses. */
export interface KeptCopy {
  /** `node`: it is in the swarm. `lost`: a machine that was given up. `disk`: a cloud disk. */
  readonly kind: 'node' | 'lost' | 'disk';
  /** The name of the node, the lost machine or the disk. */
  readonly on: string;
  /** The name of the volume or bind mount there. */
  readonly volume: string;
  /** Whether belt has yet to stop it, so that it may still accept writes. */
  readonly mayRun: boolean;
}

export interface StrandedWrites {
  readonly volume: string;
  /** The start of the restored backup, and the time of the restore, ms since 1970. */
  readonly from: number;
  readonly until: number;
  readonly copy: KeptCopy;
}

export interface StrandedFacts {
  readonly history: DataHistory;
  readonly record: DataRecord;
  readonly disks: readonly DiskEntry[];
  readonly lost: readonly LostMachine[];
  readonly machines: readonly Machine[];
  /** The names of the volumes that each of {@link replacedNodes} last reported. */
  readonly reported: ReadonlyMap<string, readonly string[]>;
}

/** A backup has every write from before it began, which its ID dates. `savedAt` is when its data had been read. */
export const startOfLoss = (savedAt: number, id: string | null | undefined): number =>
  Math.min(savedAt, timeOfId(id ?? '') || savedAt);

const SUPERSEDED = /\.superseded(-\d+)?$/;

/** The nodes whose copies a restore has replaced. Only their reports show a copy that was set aside. */
export function replacedNodes(history: DataHistory): string[] {
  const nodes = [...Map.groupBy(history.filter(hasStamp), ({ name }) => name).values()].flatMap((switches) =>
    switches.flatMap(({ stamp }, at) => {
      const former = switches[at + 1]?.stamp.place.node;
      return stamp.how === 'restored' && former !== undefined && former !== stamp.place.node ? former : [];
    }),
  );
  return [...new Set(nodes)];
}

const isOn = (place: Pick<CopyPlace, 'machine' | 'since'>, machine: Machine): boolean =>
  isOnMachine(place, {
    name: machine.name,
    nodeId: '',
    machine: machineKey(machine),
    incarnation: incarnationOf(machine) ?? undefined,
  });

function onLostMachine(volume: string, { lost }: StrandedFacts, has: (one: Machine) => boolean): KeptCopy | undefined {
  const entry = lost.findLast((one) => mayBeBilled(one) && one.state !== 'removing' && has(one.machine));
  return entry && { kind: 'lost', on: lostNaming(lost)(entry), volume, mayRun: entry.state === 'lost' };
}

/** A node that returns gets its outdated copy renamed. */
function onNode(volume: string, place: CopyPlace, { record, machines, reported }: StrandedFacts): KeptCopy | undefined {
  const machine = machines.find((one) => isOn(place, one));
  if (machine === undefined) return undefined;

  const names = reported.get(machine.name) ?? [];
  const renamed = names.findLast((name) => name !== volume && name.replace(SUPERSEDED, '') === volume);
  const copy = record.get(volume)?.copies.find((one) => one.machine === place.machine);
  // The record forgets a renamed copy before the node's report shows its new name.
  const isKept = renamed !== undefined || (copy === undefined ? names.includes(volume) : copy.state === 'superseded');
  return isKept ? { kind: 'node', on: machine.name, volume: renamed ?? volume, mayRun: false } : undefined;
}

function keptCopy(volume: string, place: CopyPlace, facts: StrandedFacts): KeptCopy | undefined {
  const lost = onLostMachine(volume, facts, (machine) => isOn(place, machine));
  if (place.disk === null) return lost ?? onNode(volume, place, facts);

  // The disk of a node that works is only replaced on purpose.
  const disk = facts.disks.find(({ key, state }) => key === place.disk && state === 'retired');
  const isInLostPlace = facts.lost.some(({ machine }) => machine.datacenter === disk?.datacenter);
  return disk && isInLostPlace ? { kind: 'disk', on: disk.key, volume, mayRun: lost?.mayRun === true } : undefined;
}

/** The copy that the restore `marks[at]` has replaced. Data that each node has for itself has no stamps. */
function replacedCopy(marks: DataHistory, at: number, facts: StrandedFacts): KeptCopy | undefined {
  const { name, node, from, stamp } = marks[at] as RestoreMark;
  if (stamp === undefined) {
    const hadData = (one: Machine): boolean => one.name === node && Date.parse(one.createdAt ?? '') <= from;
    return onLostMachine(name, facts, hadData);
  }

  const former = marks.slice(at + 1).find(hasStamp)?.stamp.place;
  const isInPlace = former?.nodeId === stamp.place.nodeId && former.disk === stamp.place.disk;
  return former === undefined || isInPlace || stamp.how !== 'restored' ? undefined : keptCopy(name, former, facts);
}

/** The writes stay stranded until their copy is deleted, or an operator replaces the volume's data with other data. */
export function strandedWrites(facts: StrandedFacts): StrandedWrites[] {
  const byData = Map.groupBy(facts.history, ({ name, node }) => `${node} ${name}`);
  const found = [...byData.values()].flatMap((marks) => {
    const decided = marks.findIndex(({ from, stamp }) => from === 0 || stamp?.how === 'chosen');
    return marks.slice(0, decided < 0 ? undefined : decided).flatMap(({ name: volume, from, at: until, stamp }, at) => {
      const copy = replacedCopy(marks, at, facts);
      return copy === undefined ? [] : { volume, from: startOfLoss(from, stamp?.backup), until, copy };
    });
  });
  return [...new Map(found.toReversed().map((one) => [`${one.volume} ${one.copy.on}`, one])).values()];
}

const timeOf = (ms: number): string => new Date(ms).toISOString();

export function describeLostWrites({
  volume,
  from,
  until,
  copy,
}: Omit<StrandedWrites, 'copy'> & { readonly copy: KeptCopy | null }): string {
  const interval = copy?.mayRun ? `since ${timeOf(from)}` : `between ${timeOf(from)} and ${timeOf(until)}`;
  const writes = `Writes to ${describeData(volume)} ${interval}`;
  if (copy === null) return `${writes} are lost. belt knows no other copy.`;

  const renamed = copy.volume === volume ? '' : `in ${copy.volume} `;
  const place = `${renamed}on ${copy.kind === 'disk' ? `disk ${copy.on}` : copy.on}`;
  return `${writes} are not in the restored data. They may still be ${place}${copy.mayRun ? ', which may be running' : ''}.`;
}

/** The command that copies the writes to another name, and the one that gives them up. */
export function strandedCommands({ volume, copy }: StrandedWrites): [read: Command, discard: Command] {
  if (copy.kind === 'disk') return [cmd`belt disk ls`, cmd`belt disk rm ${copy.on} --allow-data-loss`];

  const read = cmd`belt backup restore --from-machine ${copy.on} --volume ${copy.volume} --as ${`${volume}.stranded`}`;
  if (copy.kind === 'lost') return [read, cmd`belt rm ${copy.on} --allow-data-loss`];
  if (isBindPath(volume)) return [read, cmd`belt ssh ${copy.on} sudo rm -r ${volume}`];
  return [read, cmd`belt volume rm ${copy.volume} --node ${copy.on} --allow-data-loss`];
}

export function strandedProblem(writes: StrandedWrites): Problem {
  const commands = strandedCommands(writes);
  return {
    id: `stranded/${writes.volume}/${writes.copy.on}`,
    severity: 'warning',
    subject: { kind: 'volume', name: writes.volume },
    message: `${describeLostWrites(writes)} Copy what you need, and then run ${formatCommand(commands[1])}`,
    commands,
  };
}
