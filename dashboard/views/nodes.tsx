/** The node map and list, and the page of one node. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';

import { Badge, Card, Filter, Link, Meter, NoRows } from '../components/basics.tsx';
import { Charts } from '../components/charts.tsx';
import { COLORINGS, type Coloring, Legend, NodeMap } from '../components/node-map.tsx';
import { Problems } from '../components/problems.tsx';
import { Fact, FactsAndCommands, Heading, Tasks } from '../components/subject.tsx';
import { type Column, Table } from '../components/table.tsx';
import { usePoll } from '../data/api.ts';
import { useCluster } from '../data/cluster.ts';
import { matcher, NONE } from '../format.ts';
import type { Details, NodeView, TaskList } from '../model.ts';
import { nodesLink, setParam } from '../route.ts';
import { datacenterTitle, NODE_STATES, nodeTexts, nodeValues, roleOf } from '../states.ts';
import { OwnVolumes } from './data.tsx';

const State = ({ state }: NodeView): VNode => <Badge tone={NODE_STATES[state]}>{state}</Badge>;

const load = (title: string, key: 'cpu' | 'memory' | 'disk', name: string): Column<NodeView> => ({
  title,
  class: name,
  sort: (node) => node.load?.[key] ?? -1,
  cell: (node) => <Meter value={node.load?.[key]} />,
});

const COLUMNS: readonly Column<NodeView>[] = [
  { title: 'Node', sort: ({ name }) => name, cell: ({ name }) => <Link kind="node" name={name} /> },
  { title: 'State', sort: ({ state }) => state, cell: (node) => <State {...node} /> },
  { title: 'Role', class: 'wide', sort: roleOf, cell: roleOf },
  {
    title: 'Datacenter',
    class: 'wide',
    sort: (node) => node.datacenter,
    cell: (node) => datacenterTitle(node.datacenter),
  },
  { title: 'Address', class: 'wide', sort: (node) => node.address, cell: (node) => node.address },
  load('CPU', 'cpu', ''),
  load('Memory', 'memory', ''),
  load('Disk', 'disk', 'wide'),
  {
    title: 'Tasks',
    class: 'figure wide',
    sort: ({ load }) => load?.tasks ?? -1,
    cell: ({ load }) => load?.tasks ?? NONE,
  },
];

const rank = ({ state, role }: NodeView): number => (state === 'down' ? 0 : role === 'manager' ? 1 : 2);

export function NodesPage({ params }: { params: URLSearchParams }): VNode {
  const all = useCluster().nodes;
  const query = params.get('q') ?? '';
  const coloring = (Object.keys(COLORINGS).find((key) => key === params.get('color')) ?? 'health') as Coloring;
  const nodes = useMemo(() => {
    const matches = matcher(query);
    return query === '' ? all : all.filter((node) => matches(nodeTexts(node), nodeValues(node)));
  }, [all, query]);
  const rows = useMemo(() => nodes.toSorted((a, b) => rank(a) - rank(b)), [nodes]);
  return (
    <>
      <div class="heading">
        <h1>Nodes</h1>
        <Filter value={query} label="Filter by name, state, group or label" />
        <fieldset class="choice" aria-label="Color the map by">
          {Object.entries(COLORINGS).map(([key, title]) => (
            <button key={key} type="button" aria-pressed={key === coloring} onClick={() => setParam('color', key)}>
              {title}
            </button>
          ))}
        </fieldset>
      </div>
      <Legend nodes={nodes} coloring={coloring} />
      <NodeMap nodes={nodes} coloring={coloring} />
      <Card title={query === '' ? 'All nodes' : 'Matching nodes'} source="nodes" class="flush">
        {rows.length === 0 ? (
          <NoRows source="machines">No nodes found</NoRows>
        ) : (
          <Table rows={rows} columns={COLUMNS} keyOf={({ name }) => name} pageSize={25} />
        )}
      </Card>
    </>
  );
}

function NodeTasks({ name }: { name: string }): VNode {
  return <Tasks kind="node" list={usePoll<TaskList>('tasks', { kind: 'node', name }, 3_000)} />;
}

export function NodePage({ name }: { name: string }): VNode {
  const { nodes, overview } = useCluster();
  const subject = { kind: 'node', name } as const;
  const details = usePoll<Details>('details', subject, 2_500);
  const node = nodes.find((one) => one.name === name);
  if (node === undefined)
    return (
      <>
        <Heading subject={subject} />
        <NoRows source="nodes">Node {name} not found</NoRows>
      </>
    );
  return (
    <>
      <Heading subject={subject}>
        <State {...node} />
        <Badge tone="unknown">{roleOf(node)}</Badge>
        {node.reason && <span class="error">{node.reason}</span>}
      </Heading>
      <Problems problems={overview.problems.filter((one) => one.nodes.includes(name))} />
      <Charts details={details} cpuUnit="of all cores" />
      {overview.hasEngines && <NodeTasks name={name} />}
      <OwnVolumes isOwn={(volume) => volume.node === name} />
      <FactsAndCommands details={details}>
        <Fact label="Datacenter">
          <a href={nodesLink(`datacenter=${node.datacenter}`)}>{datacenterTitle(node.datacenter)}</a>
        </Fact>
        {node.group && (
          <Fact label="Group">
            <a href={nodesLink(`group=${node.group}`)}>{node.group}</a>
          </Fact>
        )}
        {node.labels.length > 0 && (
          <Fact label="Labels">
            <span class="chips">
              {node.labels.map((label) => (
                <a key={label} class="label" href={nodesLink(label)}>
                  {label}
                </a>
              ))}
            </span>
          </Fact>
        )}
      </FactsAndCommands>
    </>
  );
}
