/** The page of one application: everything that belongs to its stack. */
import type { VNode } from 'preact';

import { Health, LastBackup } from '../components/applications.tsx';
import { Card, Command, NoRows, Stale, Unread } from '../components/basics.tsx';
import { Domains } from '../components/domains.tsx';
import { Problems } from '../components/problems.tsx';
import { Fact } from '../components/subject.tsx';
import { useCluster } from '../data/cluster.ts';
import type { ReleaseView, VolumeView } from '../model.ts';
import { Backups, OwnVolumes } from './data.tsx';
import { ServiceRows } from './services.tsx';
import { Releases } from './stacks.tsx';

function Variables({ variables }: ReleaseView): VNode {
  return (
    <Card title="Variables" source="releases" aside="Names only">
      {variables.length === 0 && <p class="muted">No service has variables</p>}
      <dl class="facts">
        {variables.map(([service, names]) => (
          <Fact key={service} label={service}>
            {names.join(', ')}
          </Fact>
        ))}
      </dl>
    </Card>
  );
}

function Commands({ commands }: ReleaseView): VNode {
  return (
    <Card title="Commands">
      {commands.map(([label, line]) => (
        <div key={label} class="labelled">
          <span>{label}</span>
          <Command line={line} />
        </div>
      ))}
    </Card>
  );
}

export function ApplicationPage({ name }: { name: string }): VNode {
  const cluster = useCluster();
  const services = cluster.services.filter(({ stack }) => stack === name);
  const stack = cluster.releases.find((one) => one.name === name);

  const names = new Set(services.map((service) => service.name));
  const mounted = cluster.volumes.filter((copy) => copy.services.some((service) => names.has(service)));
  // No service mounts an outdated copy, so copies match by their volume.
  const isOwn = ({ volume }: VolumeView): boolean => mounted.some((copy) => copy.volume === volume);
  const problems = cluster.overview.problems.filter(
    ({ subject }) => subject?.kind === 'service' && names.has(subject.name),
  );

  return (
    <>
      <div class="heading">
        <a href="#/stacks">Stacks</a>
        <span aria-hidden="true">/</span>
        <h1>{name}</h1>
        {services.length > 0 && <Health name={name} services={services} />}
        <Stale source="services" />
      </div>
      <Problems problems={problems} />
      <Domains isOwn={(domain) => domain.stack === name} />
      <Card title="Services" source="services" class="flush stack">
        {services.length === 0 ? (
          <NoRows source="services">No services found in stack {name}</NoRows>
        ) : (
          <ServiceRows services={services} />
        )}
      </Card>
      {stack && (
        <Card title="Releases" source="releases" class="flush stack">
          <Releases stack={stack} />
        </Card>
      )}
      {!stack && <Unread title="Releases" source="releases" />}
      <OwnVolumes isOwn={isOwn} />
      {mounted.length > 0 && (
        <Backups title="Backups of the cluster" pageSize={3}>
          <span>
            Last backup of this application: <LastBackup name={name} services={services} />
          </span>
        </Backups>
      )}
      {stack && (
        <div class="halves">
          <Variables {...stack} />
          <Commands {...stack} />
        </div>
      )}
    </>
  );
}
