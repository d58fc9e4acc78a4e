/** The copies of each volume, and the backups. */
import type { ComponentChildren, VNode } from 'preact';

import { Badge, Card, Filter, Link, NoRows, Stale, Unread } from '../components/basics.tsx';
import { type Column, Table } from '../components/table.tsx';
import { useCluster } from '../data/cluster.ts';
import { bytes, counted, dateTime, duration, matcher, NONE } from '../format.ts';
import type { BackupView, VolumeView } from '../model.ts';

const TONES = {
  current: 'ok',
  superseded: 'unknown',
  unrecorded: 'unknown',
  undecided: 'warning',
  lost: 'critical',
} as const;

function LastBackup({ backupAt, state }: VolumeView): VNode {
  const { now } = useCluster();
  if (backupAt !== null) return <span>{duration(now - backupAt)} ago</span>;
  return state === 'current' || state === 'lost' ? <Badge tone="warning">none</Badge> : <span>{NONE}</span>;
}

const VOLUMES: readonly Column<VolumeView>[] = [
  { title: 'Volume', class: 'text', sort: ({ volume }) => volume, cell: ({ volume }) => volume },
  { title: 'Node', sort: ({ node }) => node, cell: ({ node }) => <Link kind="node" name={node} /> },
  { title: 'Copy', sort: ({ state }) => state, cell: ({ state }) => <Badge tone={TONES[state]}>{state}</Badge> },
  {
    title: 'Used by',
    class: 'wide',
    cell: ({ services, isReported }) =>
      services.length === 0
        ? isReported
          ? NONE
          : 'Unknown'
        : services.map((name) => (
            <div key={name}>
              <Link kind="service" name={name} />
            </div>
          )),
  },
  { title: 'Size', class: 'figure wide', sort: (one) => one.bytes ?? -1, cell: (one) => bytes(one.bytes) },
  { title: 'Backup', class: 'figure', sort: ({ backupAt }) => backupAt ?? 0, cell: (one) => <LastBackup {...one} /> },
];

const BACKUPS: readonly Column<BackupView>[] = [
  { title: 'Taken', class: 'time', sort: ({ at }) => at, cell: ({ at }) => dateTime(at) },
  { title: 'ID', class: 'wide', cell: ({ name }) => name },
  {
    title: 'Status',
    class: 'text',
    cell: ({ status, problems }) => (
      <>
        <Badge tone={status === 'complete' ? 'ok' : status === 'partial' ? 'warning' : 'critical'}>{status}</Badge>
        {problems.map((problem) => (
          <div key={problem} class="error">
            {problem}
          </div>
        ))}
      </>
    ),
  },
  {
    title: 'Contents',
    class: 'wide',
    cell: ({ contents }) =>
      contents ? `${counted(contents.volumes, 'volume')}, ${counted(contents.images, 'image')}` : NONE,
  },
  { title: 'Data', class: 'figure wide', cell: ({ contents }) => bytes(contents?.bytes ?? null) },
  { title: 'Added', class: 'figure wide', cell: ({ contents }) => bytes(contents?.addedBytes ?? null) },
];

function Volumes({ rows }: { rows: readonly VolumeView[] }): VNode {
  return (
    <Card title="Volumes" source="volumes" class="flush">
      {rows.length === 0 ? (
        <NoRows source="volumes">No volumes found</NoRows>
      ) : (
        <Table rows={rows} columns={VOLUMES} keyOf={({ name }) => name} pageSize={20} />
      )}
    </Card>
  );
}

/** For the page of a node or service. */
export function OwnVolumes({ isOwn }: { isOwn: (volume: VolumeView) => boolean }): VNode | null {
  const rows = useCluster().volumes.filter(isOwn);
  return rows.length === 0 ? <Unread title="Volumes" source="volumes" /> : <Volumes rows={rows} />;
}

interface BackupsProps {
  readonly title: string;
  readonly pageSize: number;
  /** Shown beside the schedule. */
  readonly children?: ComponentChildren;
}

export function Backups({ title, pageSize, children }: BackupsProps): VNode {
  const { backups, overview, sources, now } = useCluster();
  const { everyMs, runningSince, problem } = overview.backup;
  const isIdle = runningSince === null && problem === null;
  const schedule = everyMs === null ? 'Not scheduled' : `Every ${duration(everyMs)}`;

  return (
    <Card
      title={title}
      source="backups"
      class="flush"
      aside={
        <>
          {children}
          {sources.schedule.at === null ? (
            'Schedule unknown'
          ) : (
            <>
              {schedule} <Stale source="schedule" />
            </>
          )}
        </>
      }
    >
      {runningSince !== null && <p class="note">A backup has been running for {duration(now - runningSince)}.</p>}
      {problem !== null && <p class="note error">Last scheduled backup: {problem}</p>}
      {backups.length > 0 && <Table rows={backups} columns={BACKUPS} keyOf={({ name }) => name} pageSize={pageSize} />}
      {backups.length === 0 && isIdle && <NoRows source="backups">No backups found. Run belt backup create.</NoRows>}
    </Card>
  );
}

export function DataPage({ params }: { params: URLSearchParams }): VNode {
  const { volumes } = useCluster();
  const query = params.get('q') ?? '';
  const matches = matcher(query);
  return (
    <>
      <div class="heading">
        <h1>Data</h1>
        <Filter value={query} label="Filter by volume, node or service" />
      </div>
      <Volumes
        rows={volumes.filter(({ volume, node, state, services }) => matches([volume, node, state, ...services]))}
      />
      <Backups title="Backups" pageSize={10} />
    </>
  );
}
