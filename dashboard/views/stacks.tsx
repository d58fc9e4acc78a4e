/** Each stack's releases, the newest first. */
import type { VNode } from 'preact';

import { Badge, Card, Filter, NoRows } from '../components/basics.tsx';
import { type Column, Table } from '../components/table.tsx';
import { useCluster } from '../data/cluster.ts';
import { counted, dateTime, matcher, NONE } from '../format.ts';
import type { Release, ReleaseView } from '../model.ts';
import { stackLink } from '../route.ts';
import { liveRelease, isUnhealthy, releaseTone } from '../states.ts';

/** More stacks are reached through the filter. */
const STACKS_MAX = 40;

interface Row extends Release {
  readonly stack: ReleaseView;
}

function Status({ stack, number, status }: Row): VNode {
  if (status !== 'deployed') return <Badge tone={releaseTone(status)}>{status}</Badge>;
  return liveRelease(stack)?.number === number ? <Badge tone="ok">live</Badge> : <Badge tone="unknown">replaced</Badge>;
}

/** The journal stores a message on one line. Each line of a task's log begins with a bar. */
const withLogLines = (detail: string): string => detail.replaceAll(/;? (?=\| )/g, '\n');

/** A failure has its reason for as long as the journal has the deployment. */
function Changes({ stack, number, status, changes }: Row): VNode {
  const entry = useCluster().journal.find(({ subject, release }) => subject === stack.name && release === number);
  return (
    <>
      {changes?.length ? changes.map((change) => <div key={change}>{change}</div>) : NONE}
      {status !== 'deployed' && entry?.state === 'failed' && (
        <div class="error lines">{withLogLines(entry.detail)}</div>
      )}
    </>
  );
}

const rowsOf = (stack: ReleaseView): Row[] => [stack, ...stack.earlier].map((release) => ({ ...release, stack }));

const COLUMNS: readonly Column<Row>[] = [
  { title: 'Release', class: 'fixed', cell: ({ number }) => number },
  { title: 'Status', class: 'fixed', cell: (row) => <Status {...row} /> },
  { title: 'Changes', class: 'text', cell: (row) => <Changes {...row} /> },
  {
    title: 'Commit',
    class: 'wide fixed',
    cell: ({ commit }) => (commit ? <code title={commit}>{commit.slice(0, 8)}</code> : NONE),
  },
  { title: 'Time', class: 'wide clipped', cell: ({ at }) => dateTime(at) },
  { title: 'By', class: 'wide ports', cell: ({ by }) => by },
];

export const Releases = ({ stack }: { stack: ReleaseView }): VNode => (
  <Table rows={rowsOf(stack)} columns={COLUMNS} keyOf={({ number }) => `${number}`} pageSize={5} />
);

function Health({ stack }: { stack: string }): VNode {
  const { services, sources } = useCluster();
  if (sources.services.at === null) return <a href={stackLink(stack)}>Services unknown</a>;

  const own = services.filter((service) => service.stack === stack);
  const unhealthy = own.filter(isUnhealthy).length;
  return (
    <>
      <a href={stackLink(stack)}>{counted(own.length, 'service')}</a>
      {unhealthy > 0 && <Badge tone="critical">{unhealthy} unhealthy</Badge>}
    </>
  );
}

export function StacksPage({ params }: { params: URLSearchParams }): VNode {
  const query = params.get('q') ?? '';
  const matches = matcher(query);
  const stacks = useCluster()
    .releases.filter(({ name, status }) => matches([name, status]))
    .toSorted((a, b) => b.at - a.at);
  return (
    <>
      <div class="heading">
        <h1>Stacks</h1>
        <Filter value={query} label="Filter by name or status" />
      </div>
      {stacks.length === 0 && <NoRows source="releases">No releases found</NoRows>}
      {stacks.slice(0, STACKS_MAX).map((stack) => (
        <Card
          key={stack.name}
          name={stack.name}
          title={<a href={stackLink(stack.name)}>{stack.name}</a>}
          source="releases"
          aside={<Health stack={stack.name} />}
          class="flush stack"
        >
          <Releases stack={stack} />
        </Card>
      ))}
      {stacks.length > STACKS_MAX && (
        <p class="empty">Use the filter to find the {counted(stacks.length - STACKS_MAX, 'other stack')}.</p>
      )}
    </>
  );
}
