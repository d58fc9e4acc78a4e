/** Combines the data record with the nodes' reports. Pure. */
import type { DataRecord } from '../../../planning/volumes/copies.ts';
import type { DataItem, NodeData } from '../../../planning/volumes/model.ts';
import { compareNames } from '../../../range/compare-names.ts';
import type { VolumeView } from '../model.ts';

type Usage = Pick<VolumeView, 'bytes' | 'services' | 'isReported'>;

/** The copies on a node without a report keep what `previous` knows about them. */
export function volumeViews(
  record: DataRecord,
  reports: ReadonlyMap<string, NodeData>,
  previous: readonly VolumeView[] = [],
): VolumeView[] {
  const hasReport = (node: string): boolean => 'items' in (reports.get(node) ?? {});
  const known = new Map(previous.map((one) => [`${one.node} ${one.volume}`, one]));
  const unrecorded = new Map<string, readonly [node: string, item: DataItem]>();
  for (const [node, data] of reports)
    for (const item of 'items' in data ? data.items : []) unrecorded.set(`${node} ${item.name}`, [node, item]);
  const about = (item: DataItem | undefined): Usage => ({
    isReported: true,
    bytes: item?.bytes ?? null,
    services: item?.users.flatMap(({ kind, name }) => (kind === 'service' ? name : [])) ?? [],
  });
  const lastKnown = (node: string, volume: string): Usage => {
    const { bytes = null, services = [], isReported = false } = known.get(`${node} ${volume}`) ?? {};
    return { bytes, services, isReported };
  };

  const views = [...record.values()].flatMap(({ name: volume, copies }) =>
    copies.map(({ node, state, backup }, at): VolumeView => {
      // A new machine may have the name of a lost copy's node.
      const key = state === 'lost' ? '' : `${node} ${volume}`;
      const [, item] = unrecorded.get(key) ?? [];
      unrecorded.delete(key);
      const usage = state !== 'lost' && hasReport(node) ? about(item) : lastKnown(node, volume);
      return { name: `${volume} ${at}`, volume, node, state, backupAt: backup?.at ?? null, ...usage };
    }),
  );
  for (const [name, [node, item]] of unrecorded)
    if (item.ignored === null)
      views.push({ name, volume: item.name, node, state: 'unrecorded', backupAt: null, ...about(item) });
  views.push(...previous.filter(({ node, state }) => state === 'unrecorded' && reports.has(node) && !hasReport(node)));
  return views.toSorted((a, b) => compareNames(a.volume, b.volume));
}
