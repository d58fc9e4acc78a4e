/** The parts that the pages of a node and of a service share. */
import type { ComponentChildren, VNode } from 'preact';

import { useCluster } from '../data/cluster.ts';
import { bytes, duration, NONE, number, percent } from '../format.ts';
import type { Details, Subject, TaskList, TaskView } from '../model.ts';
import { linkTo } from '../route.ts';
import type { Tone } from '../states.ts';
import { useViewState } from '../view-state.ts';
import { Badge, Card, Command, Empty, Link, Stale } from './basics.tsx';
import { type Column, Table } from './table.tsx';

export function Heading({ subject, children }: { subject: Subject; children?: ComponentChildren }): VNode {
  return (
    <div class="heading">
      <a href={`#/${subject.kind}s`}>{subject.kind === 'node' ? 'Nodes' : 'Services'}</a>
      <span aria-hidden="true">/</span>
      <h1>{subject.name}</h1>
      {children}
      <Stale source={`${subject.kind}s`} />
    </div>
  );
}

export function FactsAndCommands({
  details,
  children,
}: {
  details: Details | null;
  children?: ComponentChildren;
}): VNode {
  return (
    <div class="halves">
      <Card title="Details">
        <dl class="facts">
          {children}
          {details?.facts.map(([label, value]) => (
            <Fact key={label} label={label}>
              {value}
            </Fact>
          ))}
        </dl>
      </Card>
      <Card title="Commands">
        {details?.commands.map(([label, line]) => (
          <div key={label} class="labelled">
            <span>{label}</span>
            <Command line={line} />
          </div>
        ))}
      </Card>
    </div>
  );
}

export const Fact = ({ label, children }: { label: string; children: ComponentChildren }): VNode => (
  <>
    <dt>{label}</dt>
    <dd>{children}</dd>
  </>
);

function taskTone({ state, isCurrent }: TaskView): Tone {
  if (state === 'failed' || state === 'rejected' || state === 'orphaned') return 'critical';
  if (!isCurrent) return 'unknown';
  return state === 'running' || state === 'complete' ? 'ok' : 'warning';
}

const logLink = ({ service, name, id }: TaskView): string =>
  `${linkTo({ kind: 'service', name: service })}?${new URLSearchParams({ task: `${name}.${id}` })}`;

const Age = ({ since }: TaskView): VNode => {
  const { now } = useCluster();
  return <>{since === null ? NONE : duration(now - since)}</>;
};

const STATE: readonly Column<TaskView>[] = [
  {
    title: 'State',
    class: 'text',
    sort: ({ state }) => state,
    cell: (task) => (
      <>
        <Badge tone={taskTone(task)}>{task.state}</Badge> {task.error && <span class="error">{task.error}</span>}{' '}
        {(task.state === 'failed' || task.state === 'orphaned') && <a href={logLink(task)}>Log</a>}
      </>
    ),
  },
  { title: 'Age', class: 'figure wide', sort: ({ since }) => since ?? 0, cell: (task) => <Age {...task} /> },
  { title: 'CPU', class: 'figure wide', sort: ({ cpu }) => cpu ?? -1, cell: ({ cpu }) => percent(cpu) },
  {
    title: 'Memory',
    class: 'figure wide',
    sort: ({ memoryBytes }) => memoryBytes ?? -1,
    cell: ({ memoryBytes }) => bytes(memoryBytes),
  },
];

const COLUMNS: Readonly<Record<Subject['kind'], readonly Column<TaskView>[]>> = {
  node: [
    {
      title: 'Task',
      sort: ({ name }) => name,
      cell: ({ name, service }) => <a href={linkTo({ kind: 'service', name: service })}>{name}</a>,
    },
    ...STATE,
  ],
  service: [
    { title: 'Task', sort: ({ name }) => name, cell: ({ name }) => name },
    {
      title: 'Node',
      class: 'name',
      sort: ({ node }) => node ?? '',
      cell: ({ node }) => (node ? <Link kind="node" name={node} /> : NONE),
    },
    ...STATE,
  ],
};

function emptyText(list: TaskList | null): string {
  if (list === null) return 'Loading…';
  return list.stale === null ? 'No tasks' : 'No reachable agent reports a task';
}

/** Replaced tasks are shown on request, except those that ended with an error. */
export function Tasks({ kind, list }: { kind: Subject['kind']; list: TaskList | null }): VNode {
  const [showsAll, setShowsAll] = useViewState('replaced tasks', false);
  const tasks = list?.tasks.filter(({ isCurrent, error }) => showsAll || isCurrent || error !== null) ?? [];
  const toggle = (
    <label>
      <input type="checkbox" checked={showsAll} onChange={() => setShowsAll(!showsAll)} /> Show replaced tasks
    </label>
  );
  return (
    <Card title="Tasks" source="services" aside={toggle} class="flush">
      {list?.stale && <p class="note">Showing the running containers that the agents report. {list.stale}</p>}
      {list !== null && list.total > list.tasks.length && (
        <p class="note">
          Showing {number(list.tasks.length)} of {number(list.total)} tasks.
        </p>
      )}
      {tasks.length === 0 ? (
        <Empty>{emptyText(list)}</Empty>
      ) : (
        <Table rows={tasks} columns={COLUMNS[kind]} keyOf={({ id }) => id} pageSize={10} />
      )}
    </Card>
  );
}
