/** What `belt.domain` changes in a stack file and in a service's specification. Pure. */
import type { ApiSpec } from '../docker/objects.ts';
import {
  mapValues,
  extensionOf,
  type StackService,
  type StackFile,
  type Findings,
  type ComposeService,
  type ComposeProject,
} from './compose.ts';
import {
  siteOf,
  parseDomains,
  isUniqueHostname,
  formatDomains,
  domainsIn,
  PROXY,
  DOMAIN_LABEL,
} from '../domains/label.ts';
import type { LiveSpec } from './live.ts';

/** The container's only declared port, or 80. */
function defaultPort(service: ComposeService | undefined): number {
  const exposed = [service?.['expose'] ?? []].flat().map((port) => Number.parseInt(String(port), 10));
  const [only = 80, other] = new Set([...exposed, ...(service?.ports ?? []).map(({ target }) => target)]);
  return other === undefined ? only : 80;
}

/** A warning if the service gets port 80 only by default, although its image exposes others, such as `3000/tcp`. */
export function defaultPortWarning(
  name: string,
  service: ComposeService | undefined,
  exposed: readonly string[],
): string | null {
  const label = service?.deploy.labels[DOMAIN_LABEL] ?? service?.labels[DOMAIN_LABEL] ?? '';
  const [domain] = parseDomains(label, 0).domains;
  const ports = exposed.filter((port) => !port.endsWith('/udp')).map((port) => Number.parseInt(port, 10));
  if (domain?.port !== 0 || defaultPort(service) !== 80 || ports.length === 0 || ports.includes(80)) return null;

  const suggestion = formatDomains([{ ...domain, port: ports[0] ?? 80 }]);
  return `Service ${name} gets requests on port 80, but its image exposes ${ports.join(', ')}. To change the port, write ${DOMAIN_LABEL}: ${suggestion}`;
}

function obstacles(service: StackService): string[] {
  const found = {
    'a job serves no requests': service.deploy.mode?.endsWith('-job'),
    "the proxy cannot reach the host's network. Remove network_mode": Object.hasOwn(service.networks, 'host'),
    "its hostname would also resolve in other stacks on the proxy's network. Remove hostname": !isUniqueHostname(
      service['hostname'] as string | undefined,
    ),
  };
  return Object.entries(found).flatMap(([why, applies]) => (applies ? why : []));
}

/** Validates the labels, and moves them from the containers to the services, so that a new name restarts nothing. */
export function withDomains(file: StackFile, project: ComposeProject, { refusals }: Findings): StackFile {
  if (project.name !== PROXY && Object.values(file.networks).some(({ name }) => name === PROXY))
    refusals.push(`The network ${PROXY} is reserved. belt connects each service that has ${DOMAIN_LABEL} to it.`);

  const backends = new Map<string, string>();
  const services = mapValues(file.services, (service, name) => {
    const { [DOMAIN_LABEL]: onContainer, ...labels } = service.labels;
    const label = service.deploy.labels[DOMAIN_LABEL] ?? onContainer;
    if (label === undefined) return service;
    if (extensionOf(service).owner !== undefined) return { ...service, labels };

    const { domains, problems } = parseDomains(label, defaultPort(project.services[name]));
    for (const problem of problems) refusals.push(`Service ${name} has an invalid ${DOMAIN_LABEL}: ${problem}.`);
    for (const why of obstacles(service)) refusals.push(`Service ${name} has ${DOMAIN_LABEL}, but ${why}.`);

    for (const domain of domains) {
      const backend = `${name}:${domain.port}`;
      const other = backends.get(siteOf(domain)) ?? backend;
      if (other !== backend) refusals.push(`${DOMAIN_LABEL} routes ${siteOf(domain)} to both ${other} and ${backend}.`);
      backends.set(siteOf(domain), backend);
    }

    const deploy = { ...service.deploy, labels: { ...service.deploy.labels, [DOMAIN_LABEL]: formatDomains(domains) } };
    return { ...service, labels, deploy };
  });
  return { ...file, services };
}

export const isRouted = ({ Labels }: Pick<ApiSpec, 'Labels'>): boolean => DOMAIN_LABEL in Labels;

/** Whether the label itself changes this key of a service that `docker stack deploy` has created. */
export const isRoutingField = (key: string): boolean =>
  key.endsWith(`labels.${DOMAIN_LABEL}`) || key === `networks.${PROXY}` || key.startsWith('deploy.update_config');

const orderOf = (config: unknown): string | undefined => (config as { Order?: string } | undefined)?.Order || undefined;

/** Why a new task cannot run beside the old one, or null. */
function whyStopFirst(spec: LiveSpec): string | null {
  const { ContainerSpec, Placement } = spec.TaskTemplate;
  const { Ports } = (spec['EndpointSpec'] ?? {}) as { Ports?: { PublishMode?: string }[] };

  if (ContainerSpec.Mounts?.some(({ Type, Source, ReadOnly }) => Type !== 'tmpfs' && Source && !ReadOnly))
    return 'it has a writable volume';
  if (Ports?.some(({ PublishMode }) => PublishMode === 'host')) return 'it publishes a host port';
  return Placement?.MaxReplicas ? 'it limits its replicas per node' : null;
}

/** Connects a routed service to the proxy, and starts its new tasks first where that is safe. */
export function withRouting(spec: LiveSpec): LiveSpec {
  if (!isRouted(spec)) return spec;

  // Docker's client would add the alias `web`, which would then resolve in every routed stack.
  const Networks = [...(spec.TaskTemplate.Networks ?? []), { Target: PROXY }];
  const attached = { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks } };
  const update = spec['UpdateConfig'] as object | undefined;
  if (orderOf(update) !== undefined || whyStopFirst(spec) !== null) return attached;
  return { ...attached, UpdateConfig: { Parallelism: 1, ...update, Order: 'start-first' } };
}

/** The plan's note on an update that interrupts a routed service, or null. */
export function routingGap(live: LiveSpec, wanted: LiveSpec, { restarts }: { restarts: boolean }): string | null {
  if (!isRouted(live) || !isRouted(wanted)) return null;

  const ports = new Map(domainsIn(live.Labels).map((domain) => [siteOf(domain), domain.port]));
  if (domainsIn(wanted.Labels).some((domain) => (ports.get(siteOf(domain)) ?? domain.port) !== domain.port))
    return 'requests can fail while its port changes';

  const update = wanted['UpdateConfig'] as { Parallelism?: number } | undefined;
  const atOnce = update === undefined ? 1 : update.Parallelism || Number.POSITIVE_INFINITY;
  if (!restarts || orderOf(update) === 'start-first' || (live.Mode.Replicated?.Replicas ?? 1) > atOnce) return null;
  return `requests wait while it restarts, because ${whyStopFirst(wanted) ?? 'its order is stop-first'}`;
}
