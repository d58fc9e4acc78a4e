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
import type { Domain } from '../domains/label.ts';
import {
  formatRedirects,
  OPTION_LABELS,
  parseRedirects,
  PROBE_LABEL,
  probeProblem,
  REDIRECT_LABEL,
} from '../domains/route-options.ts';
import type { LiveSpec } from './live.ts';
import { exclusiveData, orderOf } from './update-order.ts';

const ROUTE_LABELS = [DOMAIN_LABEL, ...OPTION_LABELS];

function declaredPorts(service: ComposeService | undefined): number[] {
  const exposed = [service?.['expose'] ?? []].flat().map((port) => Number.parseInt(String(port), 10));
  return [...new Set([...exposed, ...(service?.ports ?? []).map(({ target }) => target)])];
}

/** The container's only declared port, or 80. */
function defaultPort(service: ComposeService | undefined): number {
  const [only = 80, other] = declaredPorts(service);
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
  const declared = declaredPorts(service);
  // Other declared ports have a warning of their own.
  const isDefault = domain?.port === 0 && (declared.length === 0 || declared.includes(80));
  if (!isDefault || ports.length === 0 || ports.includes(80)) return null;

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

/** A warning if the service gets port 80 only because it declares several others. */
function portDoubt(label: string, service: ComposeService | undefined): string | null {
  const { domains } = parseDomains(label, 0);
  const ports = declaredPorts(service);
  const [first] = domains;
  if (first === undefined || domains.some(({ port }) => port !== 0) || ports.length < 2 || ports.includes(80))
    return null;

  const suggestion = formatDomains([{ ...first, port: ports[0] ?? 80 }]);
  return `gets requests on port 80, but declares ${ports.join(', ')}. To change the port, write ${DOMAIN_LABEL}: ${suggestion}`;
}

interface Routing {
  readonly domains: readonly Domain[];
  /** In their normal form. */
  readonly labels: Readonly<Record<string, string>>;
  /** Each completes "has an invalid". */
  readonly problems: readonly string[];
}

function parseRouting(given: Readonly<Record<string, string>>, port: number): Routing {
  const served = parseDomains(given[DOMAIN_LABEL] ?? '', port);
  const redirects = parseRedirects(given[REDIRECT_LABEL] ?? '', served.domains);
  const probe = given[PROBE_LABEL];
  const problemsOf = (label: string, problems: readonly (string | null)[]): string[] =>
    problems.flatMap((problem) => (problem === null ? [] : `${label}: ${problem}`));

  const added = [...redirects.targets.keys()]
    .filter((host) => !served.domains.some((domain) => domain.host === host))
    .map((host) => ({ host, path: '', port: served.domains[0]?.port ?? port }));
  const domains = [...served.domains, ...added];

  const labels: Record<string, string> = { [DOMAIN_LABEL]: formatDomains(domains) };
  if (redirects.targets.size > 0) labels[REDIRECT_LABEL] = formatRedirects(redirects.targets);
  if (probe !== undefined) labels[PROBE_LABEL] = probe;

  if (served.problems.length > 0) return { domains, labels, problems: problemsOf(DOMAIN_LABEL, served.problems) };
  const problems = [
    ...problemsOf(REDIRECT_LABEL, redirects.problems),
    ...problemsOf(PROBE_LABEL, [probe === undefined ? null : probeProblem(probe, served.domains)]),
  ];
  return { domains, labels, problems };
}

/** Validates the labels, and moves them from the containers to the services, so that a new name restarts nothing. */
export function withDomains(file: StackFile, project: ComposeProject, { refusals, warnings }: Findings): StackFile {
  if (project.name !== PROXY && Object.values(file.networks).some(({ name }) => name === PROXY))
    refusals.push(`The network ${PROXY} is reserved. belt connects each service that has ${DOMAIN_LABEL} to it.`);

  const backends = new Map<string, string>();
  const services = mapValues(file.services, (service, name) => {
    const given = { ...service.labels, ...service.deploy.labels };
    const label = given[DOMAIN_LABEL];
    if (label === undefined) {
      for (const key of OPTION_LABELS.filter((one) => one in given))
        refusals.push(`Service ${name}: Cannot apply the label ${key}, which requires ${DOMAIN_LABEL}.`);
      return service;
    }

    const labels = Object.fromEntries(Object.entries(service.labels).filter(([key]) => !ROUTE_LABELS.includes(key)));
    if (extensionOf(service).owner !== undefined) return { ...service, labels };

    const routing = parseRouting(given, defaultPort(project.services[name]));
    for (const problem of routing.problems) refusals.push(`Service ${name} has an invalid ${problem}.`);
    const doubt = portDoubt(label, project.services[name]);
    if (doubt !== null) warnings.push(`Service ${name} ${doubt}`);
    for (const { host, path } of routing.domains.filter((domain) => /^\/(tcp|udp)$/i.test(domain.path)))
      refusals.push(`Service ${name} would get only the path ${path} of ${host}. ${DOMAIN_LABEL} takes no protocol.`);
    for (const why of obstacles(service)) refusals.push(`Service ${name} has ${DOMAIN_LABEL}, but ${why}.`);

    for (const domain of routing.domains) {
      const backend = `${name}:${domain.port}`;
      const other = backends.get(siteOf(domain)) ?? backend;
      if (other !== backend) refusals.push(`${DOMAIN_LABEL} routes ${siteOf(domain)} to both ${other} and ${backend}.`);
      backends.set(siteOf(domain), backend);
    }

    const deploy = { ...service.deploy, labels: { ...service.deploy.labels, ...routing.labels } };
    return { ...service, labels, deploy };
  });
  return { ...file, services };
}

export const isRouted = ({ Labels }: Pick<ApiSpec, 'Labels'>): boolean => DOMAIN_LABEL in Labels;

/** Whether the label itself changes this key of a service that `docker stack deploy` has created. */
export const isRoutingField = (key: string): boolean =>
  ROUTE_LABELS.some((label) => key.endsWith(`labels.${label}`)) ||
  key === `networks.${PROXY}` ||
  key.startsWith('deploy.update_config');

export const startsNewTasksFirst = (spec: LiveSpec): boolean => orderOf(spec['UpdateConfig']) === 'start-first';

/** Why a new task cannot run beside the old one, or null. */
function whyStopFirst(spec: LiveSpec): string | null {
  const { Placement } = spec.TaskTemplate;
  const { Ports } = (spec['EndpointSpec'] ?? {}) as { Ports?: { PublishMode?: string }[] };

  // belt does not choose `start-first` for disposable data either, because the old task may hold a lock on it.
  if (exclusiveData(spec, { withDisposable: true }).length > 0) return 'it has a writable volume';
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
  if (!restarts || startsNewTasksFirst(wanted) || (live.Mode.Replicated?.Replicas ?? 1) > atOnce) return null;
  return `requests wait while it restarts, because ${whyStopFirst(wanted) ?? 'its order is stop-first'}`;
}
