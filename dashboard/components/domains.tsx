/** The URLs of services, as the controller last checked them. */
import type { VNode } from 'preact';

import { useCluster } from '../data/cluster.ts';
import { NONE } from '../format.ts';
import type { DomainView } from '../model.ts';
import { Badge, Card, Link, Unread } from './basics.tsx';
import { type Column, Table } from './table.tsx';

export function DomainStatus({ status }: DomainView): VNode {
  const isDown = status === 'unrouted' || status === 'unreachable';
  if (isDown) return <Badge tone="critical">{status}</Badge>;
  return <Badge tone={status === 'healthy' ? 'ok' : 'warning'}>{status}</Badge>;
}

export const DomainLink = ({ name }: DomainView): VNode => (
  <a href={name} target="_blank" rel="noreferrer">
    {name}
  </a>
);

const COLUMNS: readonly Column<DomainView>[] = [
  { title: 'URL', class: 'text', cell: (domain) => <DomainLink {...domain} /> },
  { title: 'Service', cell: ({ service }) => <Link kind="service" name={service} /> },
  { title: 'Status', cell: (domain) => <DomainStatus {...domain} /> },
  { title: 'Certificate expires', class: 'wide', cell: ({ expiresAt }) => expiresAt?.slice(0, 10) ?? NONE },
];

export function Domains({ isOwn = () => true }: { isOwn?: (domain: DomainView) => boolean }): VNode | null {
  const domains = useCluster().domains.filter(isOwn);
  if (domains.length === 0) return <Unread title="Domains" source="domains" />;
  return (
    <Card title="Domains" source="domains" class="flush">
      <Table rows={domains} columns={COLUMNS} keyOf={({ name }) => name} pageSize={10} />
    </Card>
  );
}
