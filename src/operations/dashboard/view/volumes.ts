/** Combines the data record with the nodes' reports. Pure. */
import type { DataRecord } from '../../../planning/volumes/copies.ts';
import type { DataItem, NodeData } from '../../../planning/volumes/model.ts';
import { compareNames } from '../../../range/compare-names.ts';
import type { VolumeView } from '../model.ts';

export function volumeViews(record: DataRecord, reports: ReadonlyMap<string, NodeData>): VolumeView[] {
  const unrecorded = new Map<string, readonly [node: string, item: DataItem]>();
  for (const [node, data] of reports)
    for (const item of 'items' in data ? data.items : []) unrecorded.set(`${node} ${item.name}`, [node, item]);
  const about = (item: DataItem | undefined): Pick<VolumeView, 'bytes' | 'services'> => ({
    bytes: item?.bytes ?? null,
    services: item?.users.flatMap(({ kind, name }) => (kind === 'service' ? name : [])) ?? [],
  });
  const views = [...record.values()].flatMap(({ name: volume, copies }) =>
    copies.map(({ node, state, backup }, at): VolumeView => {
      // A new machine may have the name of a lost copy's node.
      const key = state === 'lost' ? '' : `${node} ${volume}`;
      const [, item] = unrecorded.get(key) ?? [];
      unrecorded.delete(key);
      return { name: `${volume} ${at}`, volume, node, state, backupAt: backup?.at ?? null, ...about(item) };
    }),
  );
  for (const [name, [node, item]] of unrecorded)
    if (item.ignored === null)
      views.push({ name, volume: item.name, node, state: 'unrecorded', backupAt: null, ...about(item) });
  return views.toSorted((a, b) => compareNames(a.volume, b.volume));
}
