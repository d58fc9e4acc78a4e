/** The load balancers and the health of their members. */
import type { VNode } from 'preact';

import { useCluster } from '../data/cluster.ts';
import { NONE } from '../format.ts';
import type { BalancerView } from '../model.ts';
import { Badge, Card, Link, Unread } from './basics.tsx';
import { type Column, Table } from './table.tsx';

const NAMED_MAX = 10;

function Members({ members }: BalancerView): VNode {
  const others = members.filter(({ health }) => health !== 'healthy');
  const healthy = members.length - others.length;
  return (
    <>
      <Badge tone={healthy === 0 ? 'critical' : others.length > 0 ? 'warning' : 'ok'}>
        {healthy} of {members.length} healthy
      </Badge>
      {others.slice(0, NAMED_MAX).map(({ node, health }) => (
        <div key={node}>
          <Link kind="node" name={node} /> {health}
        </div>
      ))}
    </>
  );
}

const COLUMNS: readonly Column<BalancerView>[] = [
  { title: 'Name', cell: ({ name }) => name },
  { title: 'Address', class: 'text', cell: ({ address }) => address ?? NONE },
  { title: 'Ports', class: 'wide', cell: ({ ports }) => ports.join(', ') },
  { title: 'Status', class: 'wide', cell: ({ status }) => status },
  { title: 'Members', cell: (balancer) => <Members {...balancer} /> },
];

export function Balancers(): VNode | null {
  const { balancers } = useCluster();
  if (balancers.length === 0) return <Unread title="Load balancers" source="balancers" />;
  return (
    <Card title="Load balancers" source="balancers" class="flush">
      <Table rows={balancers} columns={COLUMNS} keyOf={({ name }) => name} pageSize={10} />
    </Card>
  );
}
