/** The first view: health, problems, applications, key figures, load and datacenters. */
import type { ComponentChildren, VNode } from 'preact';
import { useMemo } from 'preact/hooks';

import { Badge, Bar, Card, Link, Meter, NoRows } from '../components/basics.tsx';
import { Charts } from '../components/charts.tsx';
import { Problems } from '../components/problems.tsx';
import { type Column, Table } from '../components/table.tsx';
import { usePoll } from '../data/api.ts';
import { useCluster } from '../data/cluster.ts';
import { counted, dayOf, duration, NONE, number, price, timestamp } from '../format.ts';
import type {
  Change,
  Details,
  GroupView,
  JournalView,
  NodeView,
  Overview,
  QuorumView,
  ServiceView,
  SourceName,
} from '../model.ts';
import { linkTo, nodesLink } from '../route.ts';
import {
  actionTitle,
  JOURNAL_STATES,
  countNodes,
  datacenterTitle,
  describeCounts,
  type NodeCounts,
  isUnhealthy,
  isUp,
  NODE_STATES,
  sortedGroups,
  type Tone,
} from '../states.ts';
import { Applications } from '../components/applications.tsx';

const HOURS_PER_MONTH = 730;

interface FigureProps {
  readonly title: string;
  readonly source: SourceName;
  readonly value: string;
  readonly unit: string;
  /** Colors a figure that needs attention. */
  readonly tone?: Tone | false | null;
  readonly children: ComponentChildren;
}

const Figure = ({ title, source, value, unit, tone, children }: FigureProps): VNode => (
  <Card title={title} source={source} class="figure-card">
    <p class={tone ? `value tone-${tone}` : 'value'}>
      {value} <span>{unit}</span>
    </p>
    <p>{children}</p>
  </Card>
);

function marginOf({ reachable, needed }: QuorumView): string {
  if (reachable < needed) return `Quorum lost: ${needed} needed`;
  return reachable === needed ? 'One failure loses quorum' : `${counted(reachable - needed, 'manager')} can fail`;
}

function toleranceOf(survives: readonly string[]): string {
  if (survives.length === 0) return 'No datacenter can fail';
  return `One datacenter can fail: ${survives.map(datacenterTitle).join(', ')}`;
}

function QuorumFacts(quorum: QuorumView): VNode {
  const { leader, reachable, needed, survives } = quorum;
  // The managers may still have a leader that this computer cannot reach.
  if (reachable === 0) return <>No manager answers</>;

  return (
    <>
      {marginOf(quorum)}
      <br />
      {leader === null ? (
        'No leader'
      ) : (
        <>
          Leader: <Link kind="node" name={leader} />
        </>
      )}
      {survives !== null && reachable > needed && (
        <>
          <br />
          {toleranceOf(survives)}
        </>
      )}
    </>
  );
}

/** One server has no quorum to lose, and no datacenters to compare. */
const isOneServer = (nodes: readonly NodeView[]): boolean =>
  nodes.filter(({ state }) => state !== 'unjoined').length === 1;

function scheduleText({ everyMs, runningSince, problem }: Overview['backup']): string {
  if (runningSince !== null) return 'A backup is running';
  if (problem !== null) return 'The last scheduled backup did not complete';
  return everyMs === null ? 'Not scheduled' : `Scheduled every ${duration(everyMs)}`;
}

/** The problems are listed below the heading, so it only counts them. */
function headingOf({ health, problems }: Overview): string {
  const count = problems.filter(({ severity }) => severity !== 'notice').length;
  return count === 0 ? health.sentence : `The cluster has ${counted(count, 'problem')}`;
}

function FullestDisk(): VNode | null {
  const disks = useCluster().nodes.flatMap(({ name, load }) => (load?.disk == null ? [] : { name, used: load.disk }));
  const [fullest] = disks.toSorted((a, b) => b.used - a.used);
  if (fullest === undefined) return null;

  return (
    <Figure title={disks.length === 1 ? 'Disk' : 'Fullest disk'} source="usage" value={`${fullest.used}%`} unit="used">
      <Link kind="node" name={fullest.name} />
    </Figure>
  );
}

function LastBackup(): VNode {
  const { overview, sources, now } = useCluster();
  const { at } = overview.backup;
  const isRead = sources.schedule.at !== null;
  const none = isRead ? 'None' : 'Unknown';
  return (
    <Figure
      title="Last backup"
      source="schedule"
      value={at === null ? none : duration(now - at)}
      unit={at === null ? '' : 'ago'}
    >
      {isRead && scheduleText(overview.backup)}
    </Figure>
  );
}

function Services(): VNode {
  const { services, sources } = useCluster();
  const count = (state: ServiceView['state']): number => services.filter((one) => one.state === state).length;
  const tasks = services.reduce((sum, { running }) => sum + running, 0);
  // Without the managers' list, the agents report only running tasks.
  const isListed = sources.services.at !== null;

  const notes = (['stopped', 'updating'] as const).flatMap((state) =>
    count(state) === 0 ? [] : `${number(count(state))} ${state}`,
  );
  if (isListed || tasks > 0) notes.push(`${counted(tasks, 'task')} running`);

  return (
    <Figure
      title="Services"
      source="services"
      value={isListed ? number(count('healthy') + count('completed')) : 'Unknown'}
      unit={isListed ? `of ${number(services.length)} healthy` : ''}
      tone={services.some(isUnhealthy) && 'warning'}
    >
      {notes.join(', ')}
    </Figure>
  );
}

function Figures(): VNode {
  const { overview, nodes, sources } = useCluster();
  const { quorum, hasEngines } = overview;
  const members = nodes.filter(({ state }) => state !== 'unjoined');
  const datacenters = new Set(members.map(({ datacenter }) => datacenter)).size;
  const [nodesUp, nodesUnit] = describeCounts(countNodes(members));
  const noQuorum = sources.managers.at === null ? 'Unknown' : NONE;
  return (
    <div class="figures">
      {!isOneServer(nodes) && (
        <Figure
          title="Quorum"
          source="managers"
          value={quorum === null ? noQuorum : number(quorum.reachable)}
          unit={quorum === null ? '' : `of ${counted(quorum.voters, 'manager')}`}
          tone={
            quorum && quorum.reachable < quorum.voters && (quorum.reachable < quorum.needed ? 'critical' : 'warning')
          }
        >
          {quorum && <QuorumFacts {...quorum} />}
        </Figure>
      )}
      <Figure
        title="Nodes"
        source="nodes"
        value={nodesUp}
        unit={nodesUnit}
        tone={members.some(({ state }) => state === 'down') && 'warning'}
      >
        {members.length === 1
          ? members.map(({ name }) => <Link key={name} kind="node" name={name} />)
          : `In ${counted(datacenters, 'datacenter')}`}
      </Figure>
      {hasEngines && <Services />}
      <FullestDisk />
      <LastBackup />
      {overview.price && (
        <Figure
          title="Price"
          source="prices"
          value={price(overview.price.hourly)}
          unit={overview.price.others.length > 0 ? `${overview.price.currency} per hour` : 'per hour'}
        >
          About {number(overview.price.hourly * HOURS_PER_MONTH)} per month
          {overview.price.others.map(([currency, hourly]) => `, plus ${price(hourly)} ${currency} per hour`)}
          {overview.price.unknown > 0 && `, plus ${counted(overview.price.unknown, 'unpriced machine')}`}
        </Figure>
      )}
    </div>
  );
}

interface Datacenter {
  readonly name: string;
  readonly nodes: readonly NodeView[];
}

function mean(nodes: readonly NodeView[], key: 'cpu' | 'memory'): number | null {
  const values = nodes.flatMap(({ load }) => load?.[key] ?? []);
  return values.length === 0 ? null : Math.round(values.reduce((sum, value) => sum + value, 0) / values.length);
}

function Count({ up, unknown, total }: NodeCounts): VNode {
  if (unknown > 0)
    return (
      <span class="muted">
        {up === 0 ? `${number(unknown)} unknown` : `${number(up)} up, ${number(unknown)} unknown`}
      </span>
    );

  return (
    <span class="meter">
      <Bar value={total === 0 ? 0 : (100 * up) / total} tone={up < total ? 'warning' : 'ok'} />
      <span>
        {number(up)}/{number(total)}
      </span>
    </span>
  );
}

function Managers({ name, nodes }: Datacenter): VNode {
  const { quorum } = useCluster().overview;
  const managers = nodes.filter(({ role }) => role === 'manager');
  const isCritical = quorum?.survives != null && managers.some(isUp) && !quorum.survives.includes(name);
  return (
    <span class="chips">
      {managers.map(({ name, state, isLeader }) => (
        <a key={name} class={`badge tone-${NODE_STATES[state]}`} href={linkTo({ kind: 'node', name })} title={state}>
          {name}
          {isLeader ? ' (leader)' : state === 'down' && ' (down)'}
        </a>
      ))}
      {isCritical && <span class="muted">needed for quorum</span>}
    </span>
  );
}

function Datacenters(): VNode {
  const { nodes, overview } = useCluster();
  const rows = useMemo(() => {
    const members = nodes.filter(({ state }) => state !== 'unjoined');
    return sortedGroups(members, ({ datacenter }) => datacenter).map(([name, own]) => ({ name, nodes: own }));
  }, [nodes]);
  const prices = new Map(overview.price?.datacenters);
  const columns: Column<Datacenter>[] = [
    { title: 'Datacenter', cell: ({ name }) => <a href={nodesLink(`datacenter=${name}`)}>{datacenterTitle(name)}</a> },
    { title: 'Managers', class: 'text', cell: (row) => <Managers {...row} /> },
    { title: 'Nodes up', cell: ({ nodes }) => <Count {...countNodes(nodes)} /> },
    { title: 'CPU', class: 'wide', cell: ({ nodes }) => <Meter value={mean(nodes, 'cpu')} /> },
    { title: 'Memory', class: 'wide', cell: ({ nodes }) => <Meter value={mean(nodes, 'memory')} /> },
  ];
  if (prices.size > 0)
    columns.push({
      title: 'Per hour',
      class: 'figure wide',
      cell: ({ name }) => (prices.has(name) ? price(prices.get(name) ?? 0) : NONE),
    });
  return (
    <Card title="Datacenters" source="nodes" class="flush">
      {rows.length === 0 ? (
        <NoRows source="nodes">No nodes</NoRows>
      ) : (
        <Table rows={rows} columns={columns} keyOf={({ name }) => name} />
      )}
    </Card>
  );
}

const GROUP_COLUMNS: readonly Column<GroupView>[] = [
  {
    title: 'Group',
    cell: ({ name, paused }) => (
      <>
        <a href={nodesLink(`group=${name}`)}>{name}</a> {paused !== null && <Badge tone="warning">paused</Badge>}
      </>
    ),
  },
  { title: 'Role', cell: ({ role }) => role },
  { title: 'Ready', cell: ({ ready, unknown, desired }) => <Count up={ready} unknown={unknown} total={desired} /> },
];

const DAY_MS = 86_400_000;
const OPERATIONS_MAX = 8;

function changeOf({ action, subject, state, startedAt }: JournalView): Change {
  const text = `${actionTitle(action)} ${subject}`.trim();
  return {
    at: startedAt,
    severity: state === 'failed' || state === 'interrupted' ? 'warning' : 'notice',
    text: `${text}: ${JOURNAL_STATES[state]}`,
  };
}

function Changes(): VNode {
  const { overview, journal, now } = useCluster();
  const operations = journal.filter(({ startedAt }) => now - startedAt < DAY_MS).slice(0, OPERATIONS_MAX);
  const changes = [...overview.changes, ...operations.map(changeOf)].toSorted((a, b) => b.at - a.at);
  return (
    <Card title="Recent changes" source="journal" class="flush">
      {changes.length === 0 && (
        <NoRows source="journal">No operation for a day, and no problem since the dashboard started</NoRows>
      )}
      <ol class="changes">
        {changes.map(({ at, severity, text }) => (
          <li key={`${at} ${text}`}>
            <time>{timestamp(at, dayOf(now))}</time>
            <span class={`key tone-${severity === 'resolved' ? 'ok' : severity}`}>
              {severity === 'resolved' ? `Resolved: ${text}` : text}
            </span>
          </li>
        ))}
      </ol>
    </Card>
  );
}

export function OverviewPage(): VNode {
  const { overview, connection, nodes } = useCluster();
  const { health, problems, groups } = overview;
  const details = usePoll<Details>('details', null, 2_500);
  // Notices do not push the figures of a healthy cluster down.
  const isCalm = problems.every(({ severity }) => severity === 'notice');
  return (
    <>
      <h1 class="health" aria-live="polite">
        <img src={`/${connection === 'live' ? health.severity : 'unknown'}.svg`} alt="" />
        {connection === 'live' ? headingOf(overview) : `Last known state: ${headingOf(overview)}`}
      </h1>
      {!isCalm && <Problems problems={problems} />}
      <Applications />
      <Figures />
      {isCalm && <Problems problems={problems} />}
      <Charts details={details} cpuUnit="of all cores" />
      {!isOneServer(nodes) && <Datacenters />}
      <div class="halves">
        {groups.length > 0 && (
          <Card title="Groups" source="groups" class="flush">
            <Table rows={groups} columns={GROUP_COLUMNS} keyOf={({ name }) => name} />
          </Card>
        )}
        <Changes />
      </div>
    </>
  );
}
