/** Services by stack, and the page of one service. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';

import { Badge, Bar, Card, Filter, Link, NoRows } from '../components/basics.tsx';
import { Charts } from '../components/charts.tsx';
import { Logs } from '../components/logs.tsx';
import { Problems } from '../components/problems.tsx';
import { Fact, FactsAndCommands, Heading, Tasks } from '../components/subject.tsx';
import { type Column, Table } from '../components/table.tsx';
import { usePoll } from '../data/api.ts';
import { useCluster } from '../data/cluster.ts';
import { bytes, counted, duration, matcher, NONE, number, percent, shortImage } from '../format.ts';
import type { Details, ServiceView, TaskList } from '../model.ts';
import { stackLink } from '../route.ts';
import { isUnhealthy, liveRelease, releaseTone, SERVICE_STATES, serviceTexts, sortedGroups } from '../states.ts';
import { Balancers } from '../components/balancers.tsx';
import { Domains } from '../components/domains.tsx';
import { OwnVolumes } from './data.tsx';

/** More stacks are reached through the filter. */
const STACKS_MAX = 40;

const urgency = (service?: ServiceView): number =>
  service?.state === 'failed' ? 2 : Number(service !== undefined && isUnhealthy(service));
const State = ({ state }: ServiceView): VNode => <Badge tone={SERVICE_STATES[state]}>{state}</Badge>;

const COLUMNS: readonly Column<ServiceView>[] = [
  {
    title: 'Service',
    class: 'text',
    sort: ({ name }) => name,
    cell: (service) => (
      <>
        <Link kind="service" name={service.name} />
        {service.lastError && (
          <div class={isUnhealthy(service) ? 'error' : 'muted'}>
            {isUnhealthy(service) ? service.lastError : `Last error: ${service.lastError}`}
          </div>
        )}
      </>
    ),
  },
  { title: 'State', class: 'fixed', sort: ({ state }) => state, cell: (service) => <State {...service} /> },
  {
    title: 'Replicas',
    class: 'replicas',
    sort: ({ desired }) => desired,
    cell: ({ running, desired, state }) =>
      state === 'completed' ? (
        NONE
      ) : state === 'unknown' ? (
        `${number(running)} running`
      ) : (
        <span class="meter">
          <Bar value={desired === 0 ? 0 : (100 * running) / desired} tone={SERVICE_STATES[state]} />
          <span>
            {number(running)}/{number(desired)}
          </span>
        </span>
      ),
  },
  { title: 'Image', class: 'widest clipped', sort: ({ image }) => image, cell: ({ image }) => shortImage(image) },
  { title: 'Ports', class: 'widest ports', cell: ({ ports }) => ports.join(', ') || NONE },
  { title: 'CPU', class: 'figure wide fixed', sort: ({ cpu }) => cpu ?? -1, cell: ({ cpu }) => percent(cpu) },
  {
    title: 'Memory',
    class: 'figure wide fixed',
    sort: ({ memoryBytes }) => memoryBytes ?? -1,
    cell: ({ memoryBytes }) => bytes(memoryBytes),
  },
];

function Release({ stack }: { stack: string }): VNode | null {
  const { releases, now } = useCluster();
  const release = releases.find(({ name }) => name === stack);
  if (release === undefined) return null;

  const live = liveRelease(release);
  return (
    <>
      <a href={stackLink(stack)}>
        {live ? `Release ${live.number}, ${duration(now - live.at)} ago` : 'No live release'}
      </a>
      {live && <Badge tone="ok">live</Badge>}
      {live !== release && <Badge tone={releaseTone(release.status)}>{`#${release.number} ${release.status}`}</Badge>}
    </>
  );
}

/** Most updates change no service, and then skip the table. */
export function ServiceRows({ services }: { services: readonly ServiceView[] }): VNode {
  return useMemo(
    () => <Table rows={services} columns={COLUMNS} keyOf={({ name }) => name} pageSize={20} />,
    [services],
  );
}

export function ServicesPage({ params }: { params: URLSearchParams }): VNode {
  const { services, overview } = useCluster();
  const query = params.get('q') ?? '';
  const stacks = useMemo(() => {
    const matches = matcher(query);
    const shown = services
      .filter((service) => matches(serviceTexts(service)))
      .toSorted((a, b) => urgency(b) - urgency(a));
    return sortedGroups(shown, ({ stack }) => stack ?? '').toSorted(([, a], [, b]) => urgency(b[0]) - urgency(a[0]));
  }, [services, query]);
  const nothing = overview.hasEngines ? 'No services found' : 'No node of this cluster runs Docker Engine';
  return (
    <>
      <div class="heading">
        <h1>Services</h1>
        <Filter value={query} label="Filter by name, stack, state or image" />
      </div>
      {query === '' && <Balancers />}
      {query === '' && <Domains />}
      {stacks.length === 0 && <NoRows source="services">{nothing}</NoRows>}
      {stacks.slice(0, STACKS_MAX).map(([stack, own]) => (
        <Card
          key={stack}
          name={stack}
          title={stack ? <a href={stackLink(stack)}>{stack}</a> : 'Without a stack'}
          source="services"
          aside={<Release stack={stack} />}
          class="flush stack"
        >
          <ServiceRows services={own} />
        </Card>
      ))}
      {stacks.length > STACKS_MAX && (
        <p class="empty">Use the filter to find the {counted(stacks.length - STACKS_MAX, 'other stack')}.</p>
      )}
    </>
  );
}

export function ServicePage({ name, params }: { name: string; params: URLSearchParams }): VNode {
  const { services, overview } = useCluster();
  const subject = { kind: 'service', name } as const;
  const details = usePoll<Details>('details', subject, 2_500);
  const list = usePoll<TaskList>('tasks', subject, 3_000);
  const service = services.find((one) => one.name === name);
  if (service === undefined)
    return (
      <>
        <Heading subject={subject} />
        <NoRows source="services">Service {name} not found</NoRows>
      </>
    );
  const problems = overview.problems.filter((one) => one.subject?.kind === 'service' && one.subject.name === name);
  const tasks = list?.tasks.filter(({ isCurrent }) => isCurrent).map((task) => task.name) ?? [];
  return (
    <>
      <Heading subject={subject}>
        <State {...service} />
        {service.state !== 'completed' && (
          <span class="muted">
            {service.state === 'unknown'
              ? counted(service.running, 'task')
              : `${number(service.running)} of ${number(service.desired)} tasks`}{' '}
            running
          </span>
        )}
      </Heading>
      <Problems problems={problems} />
      <Domains isOwn={(domain) => domain.service === name} />
      <Charts details={details} cpuUnit="of one core" />
      <Tasks kind="service" list={list} />
      <OwnVolumes isOwn={(volume) => volume.services.includes(name)} />
      <Logs service={name} tasks={tasks} params={params} />
      <FactsAndCommands details={details}>
        {service.stack && (
          <Fact label="Stack">
            <a href={stackLink(service.stack)}>{service.stack}</a>
          </Fact>
        )}
        {service.lastError && <Fact label="Last error">{service.lastError}</Fact>}
      </FactsAndCommands>
    </>
  );
}
