/** Each stack with its URLs, health, live release and last backup. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';

import { useCluster } from '../data/cluster.ts';
import { duration, NONE } from '../format.ts';
import type { ServiceView } from '../model.ts';
import { stackLink } from '../route.ts';
import { isUnhealthy, liveRelease, releaseTone, SERVICE_STATES, sortedGroups } from '../states.ts';
import { Badge, Card, Unread } from './basics.tsx';
import { DomainLink, DomainStatus } from './domains.tsx';
import { type Column, Table } from './table.tsx';

interface Application {
  readonly name: string;
  readonly services: readonly ServiceView[];
}

const URLS_MAX = 2;
/** belt's own stack is listed only while it is unhealthy. */
const PROXY_STACK = 'belt-proxy';

function Urls({ name }: Application): VNode {
  const own = useCluster()
    .domains.filter(({ stack }) => stack === name)
    .toSorted((a, b) => Number(a.status === 'healthy') - Number(b.status === 'healthy'));
  return (
    <span class="chips">
      {own.length === 0 && NONE}
      {own.slice(0, URLS_MAX).map((domain) => (
        <span key={domain.name}>
          <DomainLink {...domain} /> {domain.status !== 'healthy' && <DomainStatus {...domain} />}
        </span>
      ))}
      {own.length > URLS_MAX && <a href={stackLink(name)}>{own.length - URLS_MAX} more</a>}
    </span>
  );
}

const WORST_FIRST = ['failed', 'degraded', 'recovering', 'unknown', 'updating', 'stopped', 'healthy'] as const;

export function Health({ services }: Application): VNode {
  const worst = WORST_FIRST.find((state) => services.some((service) => service.state === state)) ?? 'completed';
  const count = services.filter(({ state }) => state === worst).length;
  const isWhole = worst === 'healthy' || count === services.length;
  return <Badge tone={SERVICE_STATES[worst]}>{isWhole ? worst : `${count} of ${services.length} ${worst}`}</Badge>;
}

function LiveRelease({ name }: Application): VNode {
  const { releases, now } = useCluster();
  const last = releases.find((one) => one.name === name);
  const live = last && liveRelease(last);
  return (
    <>
      {live ? (
        <>
          <a href={stackLink(name)}>#{live.number}</a> <span class="muted">{duration(now - live.at)} ago</span>
        </>
      ) : (
        NONE
      )}{' '}
      {last && last !== live && <Badge tone={releaseTone(last.status)}>{`#${last.number} ${last.status}`}</Badge>}
    </>
  );
}

/** The volume with the oldest backup decides. */
export function LastBackup({ services }: Application): VNode {
  const { volumes, sources, now } = useCluster();
  const times = volumes
    .filter((copy) => copy.state !== 'superseded' && services.some(({ name }) => copy.services.includes(name)))
    .map(({ backupAt }) => backupAt ?? 0);

  const isUnknown =
    sources.volumes.at === null || volumes.some((copy) => copy.state !== 'superseded' && !copy.isReported);
  if (times.length === 0) return <span class="muted">{isUnknown ? 'Unknown' : 'No volumes'}</span>;
  if (times.includes(0)) return <Badge tone="warning">{times.some(Boolean) ? 'incomplete' : 'none'}</Badge>;
  return <a href="#/data">{duration(now - Math.min(...times))} ago</a>;
}

const COLUMNS: readonly Column<Application>[] = [
  { title: 'Stack', cell: ({ name }) => <a href={stackLink(name)}>{name}</a> },
  { title: 'URL', class: 'text', cell: (row) => <Urls {...row} /> },
  { title: 'Health', cell: (row) => <Health {...row} /> },
  { title: 'Release', class: 'wide', cell: (row) => <LiveRelease {...row} /> },
  { title: 'Last backup', class: 'wide', cell: (row) => <LastBackup {...row} /> },
];

export function Applications(): VNode | null {
  const { services } = useCluster();
  const rows = useMemo(() => {
    const inStacks = services.filter(({ stack }) => stack !== null);
    return sortedGroups(inStacks, ({ stack }) => stack ?? '')
      .map(([name, own]) => ({ name, services: own }))
      .filter((row) => row.name !== PROXY_STACK || row.services.some(isUnhealthy))
      .toSorted((a, b) => Number(b.services.some(isUnhealthy)) - Number(a.services.some(isUnhealthy)));
  }, [services]);

  if (rows.length === 0) return <Unread title="Applications" source="services" />;
  return (
    <Card title="Applications" source="services" class="flush">
      <Table rows={rows} columns={COLUMNS} keyOf={({ name }) => name} pageSize={8} />
    </Card>
  );
}
