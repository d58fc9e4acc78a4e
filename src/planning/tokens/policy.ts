/**
 * Judges what a deploy token wants to create or change, by the objects that its references resolve to.
 *
 * With `BELT_TOKEN`, the same deployment code runs on a temporary cluster folder, with `choice.grant` set. The
 * decisions are in `planning/tokens/`. The agent applies them to Docker's API in `engine/token-gateway.ts`, and to its
 * own calls in `node/token-calls.ts`. A new route, record or service field that `deploy` uses must be listed there.
 *
 * Pure.
 */
import * as v from 'valibot';
import { guardName } from './variable-configs.ts';
import { ApiService, STACK_LABEL, ApiSpec } from '../docker/objects.ts';
import type { DataScan } from '../volumes/model.ts';
import {
  type Denial,
  isReleaseName,
  type LabelMap,
  type Grant,
  allows,
  permissionProblem,
  OWNER_LABELS,
  owns,
  isInNamespace,
  stackOfLabels,
} from './grant.ts';
import { type TokenMount, TokenService, TokenNetwork, TokenFile } from './schemas.ts';
import { reservedLabels } from './labels.ts';
import { PROXY } from '../domains/label.ts';
import { proxyNetworkDenials, domainDenials } from './domains.ts';
import { NO_DEVICE } from '../disks/keys.ts';

/** A service, network, secret or config. */
export interface SwarmObject {
  readonly id: string;
  readonly name: string;
  readonly labels: LabelMap;
}

const labels = v.nullish(v.record(v.string(), v.string()));
export const ApiObject = v.union([
  v.pipe(
    v.object({ ID: v.string(), Spec: v.object({ Name: v.string(), Labels: labels }) }),
    v.transform(({ ID, Spec }): SwarmObject => ({ id: ID, name: Spec.Name, labels: Spec.Labels })),
  ),
  v.pipe(
    v.object({ Id: v.string(), Name: v.string(), Labels: labels }),
    v.transform(({ Id, Name, Labels }): SwarmObject => ({ id: Id, name: Name, labels: Labels })),
  ),
]);

/** The nodes' last reports of their volumes, by node name. Null for a node that has not reported. */
export type VolumeReports = ReadonlyMap<string, DataScan | null>;

export interface PolicyView {
  readonly services: readonly ApiService[];
  readonly network: readonly SwarmObject[];
  readonly secret: readonly SwarmObject[];
  readonly config: readonly SwarmObject[];
  readonly volumes: VolumeReports;
}

export const describeDenials = (denials: readonly Denial[]): string =>
  [
    ...new Set(
      denials.map(({ what, permission }) => (permission === undefined ? what : `${what} (--allow ${permission})`)),
    ),
  ]
    .slice(0, 20)
    .join('; ');

const requires = (grant: Grant, permission: string, what: string): Denial[] =>
  allows(grant, permission) ? [] : [permissionProblem(permission) === null ? { what, permission } : { what }];

const unknownFields = (issues: readonly v.BaseIssue<unknown>[]): Denial[] =>
  issues.map((issue) => ({
    what: `the field ${v.getDotPath(issue) ?? 'body'} is unknown, or its value is not allowed`,
  }));

const stacksIn = ({ services }: Pick<PolicyView, 'services'>): string[] =>
  services.flatMap(({ Spec }) => Spec.Labels[STACK_LABEL] ?? []);

/** By full ID, or by a name that only one object has. Docker would also take the prefix of an ID. */
export function resolveObject(objects: readonly SwarmObject[], reference: string): SwarmObject | undefined {
  const named = objects.filter(({ name }) => name === reference);
  return objects.find(({ id }) => id === reference) ?? (named.length === 1 ? named[0] : undefined);
}

/** Labels that would make a container or volume pass for another stack's. */
function labelDenials(stack: string, given: LabelMap): Denial[] {
  return Object.entries(given ?? {})
    .filter(([key, value]) => (OWNER_LABELS.includes(key) ? value !== stack : key.startsWith('com.docker.swarm.')))
    .map(([key]) => ({ what: `the label ${key}` }));
}

const reserved = (...keys: readonly string[]): Denial[] => keys.map((key) => ({ what: `the label ${key}` }));

/** Labels that an operator has set, such as a hold, survive the token's updates and their rollbacks. */
function reservedInService(spec: TokenService, current: SwarmObject | undefined, view: PolicyView): Denial[] {
  const live = current && view.services.find(({ ID }) => ID === current.id);
  const earlier = [live?.Spec, live?.PreviousSpec].filter((one) => v.is(ApiSpec, one));
  const containers = earlier.map(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Labels);
  const { Labels, Mounts } = spec.TaskTemplate.ContainerSpec;
  return reserved(
    ...reservedLabels('service', spec.Labels, [current?.labels, ...earlier.map((one) => one.Labels)]),
    ...reservedLabels('service', Labels, containers),
    ...(Mounts ?? []).flatMap(({ VolumeOptions }) => reservedLabels('volume', VolumeOptions?.Labels)),
  );
}

/** A volume per replica, such as `shop_data{{.Task.Slot}}`, is the stack's if each name that it can have is. */
function isOwnPerSlot(grant: Grant, template: string, view: Pick<PolicyView, 'services' | 'volumes'>): boolean {
  const [, prefix] = /^([\w.-]+)\{\{ ?\.Task\.Slot ?\}\}$/.exec(template) ?? [];
  if (prefix === undefined || !isInNamespace(grant, prefix, stacksIn(view))) return false;

  const foreign = view.services
    .filter(({ Spec }) => !owns(grant, Spec.Labels))
    .flatMap(({ Spec }) => Spec.TaskTemplate.ContainerSpec?.Mounts ?? []);
  if (foreign.some(({ Source }) => Source?.startsWith(prefix))) return false;

  const existing = [...view.volumes.values()]
    .flatMap((scan) => scan?.items.map(({ name }) => name) ?? [])
    .filter((name) => name.startsWith(prefix) && /^\d*$/.test(name.slice(prefix.length)));
  return [...new Set([`${prefix}1`, ...existing])].every((name) => volumeDenials(grant, name, view).length === 0);
}

/** A volume exists only on its nodes, so its owner is judged by their reports and by the services that mount it. */
export function volumeDenials(grant: Grant, name: string, view: Pick<PolicyView, 'services' | 'volumes'>): Denial[] {
  const deny = (why: string): Denial[] => requires(grant, `volume=${name}`, `volume ${name} ${why}`);
  if (!/^[a-zA-Z0-9][\w.-]*$/.test(name)) return isOwnPerSlot(grant, name, view) ? [] : deny('has no plain name');
  const mounts = view.services.flatMap(({ Spec }) =>
    (Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
      .filter(({ Source }) => Source === name)
      .map((mount) => ({ isOurs: owns(grant, Spec.Labels), mount })),
  );
  const copies = [...view.volumes.values()].flatMap((scan) => scan?.items.filter((item) => item.name === name) ?? []);
  if (copies.some(({ stack }) => stack !== undefined && !grant.stacks.includes(stack)))
    return deny('belongs to another stack');
  const isOurName = isInNamespace(grant, name, stacksIn(view));
  // Docker labels only the volumes that a stack defines, and not its external ones.
  const isDefined = mounts.some(({ isOurs, mount }) => isOurs && owns(grant, mount.VolumeOptions?.Labels));
  if (isDefined || (copies.length > 0 && copies.every(({ stack }) => stack !== undefined))) return [];
  if (mounts.some(({ isOurs }) => !isOurs)) return deny('is used outside the stack');
  if (isOurName && mounts.length > 0) return [];
  if (!isOurName || copies.length > 0) return deny('does not belong to the stack');
  const [unknown] = [...view.volumes].find(([, scan]) => scan === null || scan.omitted > 0) ?? [];
  return unknown === undefined ? [] : deny(`may exist on ${unknown}, which has not reported all its volumes`);
}

/** The local driver passes its options to mount(2), so they can reach any path or device of the host. */
function driverDenials(grant: Grant, { VolumeOptions }: TokenMount): Denial[] {
  const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
  if (Name && Name !== 'local') return requires(grant, `volume-driver=${Name}`, `the volume driver ${Name}`);
  const entries = Object.entries(Options ?? {});
  if (entries.length === 0) return [];
  if (entries.length === 2 && Options?.['type'] === NO_DEVICE.type && Options['device'] === NO_DEVICE.device) return [];
  if (entries.some(([key, value]) => !['type', 'o', 'device'].includes(key) || value.includes('{{')))
    return [{ what: 'volume options other than a plain type, o and device' }];
  const { type = '', o = '', device = '' } = Options ?? {};
  if (/^r?bind(,r[ow])?$/.test(o) && !device.includes(':'))
    return requires(grant, `bind=${device}`, `a volume that binds ${device}`);
  if (/bind|remount|move|shared/i.test(o)) return [{ what: `the mount options ${o}` }];
  return requires(grant, `volume-driver=${type}`, `a volume of type ${type}`);
}

function mountDenials(grant: Grant, stack: string, mount: TokenMount, view: PolicyView): Denial[] {
  const source = mount.Source ?? '';
  if (mount.Type === 'bind') {
    const what = `a bind mount of ${source}`;
    return source.includes(':') ? [{ what }] : requires(grant, `bind=${source}${mount.ReadOnly ? ':ro' : ''}`, what);
  }
  return [
    ...labelDenials(stack, mount.VolumeOptions?.Labels),
    ...driverDenials(grant, mount),
    ...(source === '' ? [] : volumeDenials(grant, source, view)),
  ];
}

function referenceDenials(
  grant: Grant,
  kind: 'network' | 'secret' | 'config',
  found: SwarmObject | undefined,
  reference: string,
): Denial[] {
  if (found === undefined) return [{ what: `${kind} ${reference} was not found` }];
  return owns(grant, found.labels)
    ? []
    : requires(grant, `${kind}=${found.name}`, `${kind} ${found.name} does not belong to the stack`);
}

const Published = v.object({
  EndpointSpec: v.object({
    Ports: v.array(v.object({ Protocol: v.nullish(v.string()), PublishedPort: v.nullish(v.number()) })),
  }),
});

/** As permissions. Docker chooses a port for `port=auto`. */
function portsOf(spec: unknown): string[] {
  const ports = v.is(Published, spec) ? spec.EndpointSpec.Ports : [];
  return ports.map(({ PublishedPort, Protocol }) =>
    PublishedPort ? `port=${PublishedPort}/${Protocol || 'tcp'}` : 'port=auto',
  );
}

/** A service of the view, which keeps the ports of its previous specification so that a rollback gets them back. */
export const PolicyService = v.object({ ...ApiService.entries, PreviousSpec: v.nullish(ApiSpec) });

function portDenials(grant: Grant, spec: TokenService, { services }: PolicyView): Denial[] {
  const specs = services
    .filter(({ Spec }) => owns(grant, Spec.Labels))
    .map(({ Spec, PreviousSpec }) => ({ name: Spec.Name, lists: [portsOf(Spec), portsOf(PreviousSpec)] }));
  const automatic = (ports: readonly string[]): number => ports.filter((port) => port === 'port=auto').length;
  const wanted = portsOf(spec);
  const isKept = (port: string): boolean =>
    specs.some(({ name, lists }) =>
      lists.some((ports) =>
        port === 'port=auto' ? name === spec.Name && automatic(wanted) <= automatic(ports) : ports.includes(port),
      ),
    );
  return wanted.filter((port) => !isKept(port)).flatMap((port) => requires(grant, port, 'a new published port'));
}

/** These write only to the node's own log. The others connect from the host's network, or to its sockets. */
const LOCAL_LOGS = ['json-file', 'local', 'journald', 'none'];

function logDenials(grant: Grant, { LogDriver }: TokenService['TaskTemplate']): Denial[] {
  const name = LogDriver?.Name || 'default';
  const isLocal =
    name === 'default'
      ? Object.keys(LogDriver?.Options ?? {}).every((key) =>
          /^(max-(size|file|buffer-size)|compress|mode|tag|(labels|env)(-regex)?)$/.test(key),
        )
      : LOCAL_LOGS.includes(name);
  return isLocal ? [] : requires(grant, `log-driver=${name}`, `the log driver ${name}`);
}

/** `current` is the object that an update replaces. It keeps its name and its stack. */
function identityDenials(
  grant: Grant,
  kind: string,
  { Name, Labels }: { readonly Name: string; readonly Labels: LabelMap },
  current: SwarmObject | undefined,
  view: Pick<PolicyView, 'services'>,
): Denial[] {
  const stack = stackOfLabels(Labels);
  if (!owns(grant, Labels))
    return [{ what: `${kind} ${Name} is not in the token's stacks (${grant.stacks.join(', ')})` }];
  if (current !== undefined)
    return current.name === Name && stackOfLabels(current.labels) === stack
      ? []
      : [{ what: `${kind} ${current.name} must keep its name and stack` }];
  const isRelease = kind === 'config' && isReleaseName(Name, stack);
  return isRelease || isInNamespace(grant, Name, stacksIn(view))
    ? []
    : requires(grant, `${kind}=${Name}`, `the name ${Name} is outside the stack`);
}

/** Everything in a service's specification that the grant does not cover. Empty if it may be deployed. */
export function serviceDenials(
  grant: Grant,
  body: unknown,
  current: SwarmObject | undefined,
  view: PolicyView,
): Denial[] {
  const parsed = v.safeParse(TokenService, body);
  if (!parsed.success) return unknownFields(parsed.issues);
  const spec = parsed.output;
  const { ContainerSpec: container, Networks, Resources } = spec.TaskTemplate;
  const stack = spec.Labels[STACK_LABEL];
  if (stack === undefined) return [{ what: `service ${spec.Name} belongs to no stack` }];
  const file = (kind: 'secret' | 'config', id: string | null | undefined): Denial[] =>
    referenceDenials(
      grant,
      kind,
      view[kind].find((one) => one.id === id),
      id ?? '',
    );
  return [
    ...identityDenials(grant, 'service', spec, current, view),
    ...labelDenials(stack, container.Labels),
    ...reservedInService(spec, current, view),
    ...(container.Mounts ?? []).flatMap((mount) => mountDenials(grant, stack, mount, view)),
    ...(container.Secrets ?? []).flatMap(({ SecretID }) => file('secret', SecretID)),
    ...(container.Configs ?? []).flatMap(({ ConfigID }) => file('config', ConfigID)),
    ...(container.CapabilityAdd ?? []).flatMap((name) =>
      requires(grant, `cap=${name.toUpperCase().replace(/^CAP_/, '')}`, `the capability ${name}`),
    ),
    ...[...(Networks ?? []), ...(spec.Networks ?? [])].flatMap(({ Target, Aliases }) => {
      const network = resolveObject(view.network, Target ?? '');
      if (network?.name === PROXY) return proxyNetworkDenials(spec, Aliases);
      return referenceDenials(grant, 'network', network, Target ?? '');
    }),
    ...domainDenials(grant, spec, view.services),
    ...(Resources?.Reservations?.GenericResources ?? []).flatMap(({ DiscreteResourceSpec }) =>
      requires(grant, `resource=${DiscreteResourceSpec?.Kind}`, 'a device of the node'),
    ),
    ...logDenials(grant, spec.TaskTemplate),
    ...portDenials(grant, spec, view),
  ];
}

/** Like {@link serviceDenials}, for a network, secret or config. */
export function objectDenials(
  grant: Grant,
  kind: 'network' | 'secret' | 'config',
  body: unknown,
  current: SwarmObject | undefined,
  view: Pick<PolicyView, 'services'>,
): Denial[] {
  const parsed = v.safeParse(kind === 'network' ? TokenNetwork : TokenFile, body);
  if (!parsed.success) return unknownFields(parsed.issues);

  const { Name, Labels } = parsed.output;
  const denials = identityDenials(grant, kind, parsed.output, current, view);
  if (denials.length > 0) return denials;

  if (kind !== 'config' || !isReleaseName(Name, stackOfLabels(Labels)))
    return reserved(...reservedLabels(kind, Labels, [current?.labels]));
  if (Name === guardName(stackOfLabels(Labels) ?? ''))
    return [{ what: `config ${Name} belongs to the stack's variables` }];
  // Without its label, the config would invisibly take the name of an operator's next release.
  if (Labels?.['belt.release.stack'] === undefined) return [{ what: `the name ${Name} is reserved for a release` }];
  return reserved(...reservedLabels('release', Labels, [current?.labels]));
}
