/** The operations journal, the newest first. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';

import { expandRanges } from '../../src/range/expand.ts';
import { Badge, Card, Filter, NoRows } from '../components/basics.tsx';
import { type Column, Table } from '../components/table.tsx';
import { useCluster } from '../data/cluster.ts';
import { dateTime, duration, matcher, NONE } from '../format.ts';
import type { JournalView } from '../model.ts';
import { actionTitle, JOURNAL_STATES } from '../states.ts';

const TONES = { begun: 'notice', done: 'ok', failed: 'critical', interrupted: 'warning' } as const;

const COLUMNS: readonly Column<JournalView>[] = [
  { title: 'Started', class: 'time', sort: ({ startedAt }) => startedAt, cell: ({ startedAt }) => dateTime(startedAt) },
  {
    title: 'Operation',
    class: 'text',
    sort: ({ action }) => action,
    cell: ({ action, subject, detail }) => (
      <>
        <b>{actionTitle(action)}</b> {subject}
        {detail && <div class="muted">{detail}</div>}
      </>
    ),
  },
  {
    title: 'State',
    sort: ({ state }) => state,
    cell: ({ state }) => <Badge tone={TONES[state]}>{JOURNAL_STATES[state]}</Badge>,
  },
  { title: 'By', class: 'wide', sort: ({ by }) => by ?? '', cell: ({ by }) => by ?? NONE },
  {
    title: 'Duration',
    class: 'figure wide',
    sort: ({ startedAt, endedAt }) => (endedAt ?? startedAt) - startedAt,
    // A decision has no duration, and that of a killed command is unknown.
    cell: ({ startedAt, endedAt }) =>
      endedAt === null || endedAt - startedAt < 1_000 ? NONE : duration(endedAt - startedAt),
  },
];

/** The nodes of a range. Another subject, such as a volume, has none. */
function namesIn(subject: string): string[] {
  try {
    return expandRanges([subject]);
  } catch {
    return [];
  }
}

export function JournalPage({ params }: { params: URLSearchParams }): VNode {
  const query = params.get('q') ?? '';
  const { journal } = useCluster();
  const rows = useMemo(() => {
    const matches = matcher(query);
    const isShown = ({ action, subject, state, by, detail }: JournalView): boolean =>
      matches([action, actionTitle(action), subject, JOURNAL_STATES[state], by, detail], namesIn(subject));
    return query === '' ? journal : journal.filter(isShown);
  }, [journal, query]);
  return (
    <>
      <div class="heading">
        <h1>Journal</h1>
        <Filter value={query} label="Filter by operation, node or operator" />
      </div>
      <Card title="Recent operations" source="journal" class="flush">
        {rows.length === 0 ? (
          <NoRows source="journal">No operations found</NoRows>
        ) : (
          <Table rows={rows} columns={COLUMNS} keyOf={({ name }) => name} />
        )}
      </Card>
    </>
  );
}
