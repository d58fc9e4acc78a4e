/** Decides which nodes still have the current copy of a volume after the loss of the managers. Pure. */
import { type CopyPlace, type DataHistory, hasStamp, marksOf } from '../backups/history.ts';
import { recordedPlace } from '../backups/switches.ts';
import type { DataHost } from '../volumes/at-risk.ts';
import { type CopyHost, type DataEntry, isOnMachine } from '../volumes/copies.ts';
import { hasData, itemOn } from '../volumes/locate.ts';
import type { VolumeCopy } from '../volumes/restore.ts';
import { type CopyVerdict, decideCopy, type Survivor } from './decide-copy.ts';

/** What a cluster restore knows about switches besides its backup's records. */
export interface DataWitnesses {
  readonly history: DataHistory;
  /** The time of the backup, ms since 1970. */
  readonly savedAt: number;
}

export type SurvivingHost = DataHost & CopyHost;
export type SurvivingCopy = Survivor & { readonly node: string };

/** Whether the node has the data in its own storage. */
export const holdsCopy = (host: DataHost, volume: string): boolean =>
  host.data.source === 'live' && hasData(host, volume) && itemOn(host, volume)?.disk === undefined;

const isOnHost = (place: CopyPlace, host: CopyHost): boolean =>
  place.disk === null && (place.nodeId === host.nodeId || isOnMachine(place, host));

/** The machine that got the current copy after the backup, if it still exists but does not answer. */
export function unreachableHome(
  { volume, node }: VolumeCopy,
  hosts: readonly SurvivingHost[],
  { history, savedAt }: DataWitnesses,
): SurvivingHost | undefined {
  const [last] = marksOf({ name: volume, node }, history);
  if (last === undefined || !hasStamp(last) || last.at <= savedAt) return undefined;

  const { place } = last.stamp;
  return hosts.find((host) => host.data.source !== 'live' && place.disk === null && isOnMachine(place, host));
}

/** `home` is where the backup has the current copy, `entry` is its record, and `holders` have data under that name now. */
export function decideOnNodes(
  home: VolumeCopy,
  entry: DataEntry | undefined,
  holders: readonly SurvivingHost[],
  { history, savedAt }: DataWitnesses,
): CopyVerdict<SurvivingCopy> {
  const marks = marksOf({ name: home.volume, node: home.node }, history);
  const hasHome = holders.some(({ name }) => name === home.node);

  const survivors = holders.map((host): SurvivingCopy => {
    const own = marks.filter(hasStamp).find(({ stamp }) => isOnHost(stamp.place, host));
    if (host.name === home.node) return { node: host.name, switch: own, saved: 'current' };

    // Without its rival, such a copy may also be one that belt 0.5 has moved there since.
    const isRecorded = hasHome && entry?.copies.some(({ node, state }) => node === host.name && state !== 'lost');
    return { node: host.name, switch: own, saved: isRecorded ? 'replaced' : 'unknown' };
  });
  return decideCopy(survivors, { marks, savedPlace: recordedPlace(entry, {}), savedAt });
}
