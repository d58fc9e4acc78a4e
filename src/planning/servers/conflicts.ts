/** Finds what already uses the things that services claim on one server. The server's agent runs this. Pure. */
import * as v from 'valibot';

import { contains, overlaps, parseCidr } from '../../net/cidr.ts';
import { STACK_LABEL } from '../docker/objects.ts';
import { isDisposable } from '../volumes/model.ts';
import { boundPath, cleanPath, isSystemPath, isWithin, volumeAt, volumeKind } from '../volumes/storage-kinds.ts';
import { isActive, isTask, type LocalContainer, type LocalNetwork, type LocalVolume, projectOf } from './engine.ts';

export const CLAIMS_MAX = 5_000;

export const Claim = v.object({
  kind: v.picklist(['port', 'data', 'network', 'subnet']),
  /** `80/tcp`, a volume's name or a host path, a network's name, or a CIDR range. */
  name: v.pipe(v.string(), v.maxLength(4096)),
});
export type Claim = v.InferOutput<typeof Claim>;

const Name = v.pipe(v.string(), v.maxLength(256));

const Holder = v.object({
  /** `task` is a service's published port. `network` is one of this server only, and `overlay` one of the swarm. */
  kind: v.picklist(['ssh', 'belt', 'docker', 'program', 'container', 'task', 'network', 'overlay', 'route']),
  /** Empty for a program that the agent cannot identify. */
  name: Name,
  /** Its Compose project, or its stack. */
  project: v.optional(Name),
  stack: v.optional(Name),
  /** The container is stopped, and Docker starts it at the next boot. */
  isStopped: v.optional(v.boolean()),
});
export type Holder = v.InferOutput<typeof Holder>;

export const Conflict = v.object({ claim: Claim, holder: Holder });
export type Conflict = v.InferOutput<typeof Conflict>;

export interface ServerUsage {
  /** The control groups of the sockets on each listening port. The list is empty if the kernel does not report them. */
  readonly listeners: ReadonlyMap<string, readonly string[]>;
  /** The ports whose owner is known without its control group, such as those that answer as an SSH server. */
  readonly known: ReadonlyMap<string, 'ssh' | 'belt' | 'docker'>;
  readonly containers: readonly LocalContainer[];
  readonly volumes: readonly LocalVolume[];
  readonly networks: readonly LocalNetwork[];
  readonly routes: readonly string[];
  readonly meshSubnet: string | null;
  /** The targets of host paths that lead through a link. */
  readonly realPaths: ReadonlyMap<string, string>;
}

const UNITS: readonly (readonly [RegExp, Holder['kind']])[] = [
  [/^sshd?\.(service|socket)$/, 'ssh'],
  [/^belt-.*\.service$/, 'belt'],
  [/^(docker|containerd|snap\.docker\.dockerd)\.(service|socket)$/, 'docker'],
];

const short = (name: string): string => name.slice(0, 256);

function holderOf(kind: Holder['kind'], name: string, labels: Readonly<Record<string, string>>): Holder {
  const project = projectOf(labels);
  const stack = labels[STACK_LABEL];
  return { kind, name: short(name), project: project && short(project), stack: stack && short(stack) };
}

function containerHolder(container: LocalContainer, kind: Holder['kind'] = 'container'): Holder {
  const { Name: name, Config, State } = container;
  return { ...holderOf(kind, name, Config.Labels), isStopped: !State.Running };
}

function groupHolder(group: string, { containers }: ServerUsage): Holder {
  const container = containers.find(({ Id }) => group.includes(Id));
  if (container !== undefined) return containerHolder(container);

  const unit = group.split('/').findLast((part) => /\.(service|socket|scope)$/.test(part)) ?? '';
  return { kind: UNITS.find(([pattern]) => pattern.test(unit))?.[1] ?? 'program', name: short(unit) };
}

function portHolders(port: string, usage: ServerUsage): Holder[] {
  const publishers = usage.containers.filter((one) => isActive(one) && one.ports.includes(port));
  const holders = publishers.map((one) => containerHolder(one, isTask(one) ? 'task' : 'container'));
  const groups = usage.listeners.get(port);
  if (groups === undefined) return holders;

  const owners = (groups.length === 0 ? [''] : groups).map((group) => groupHolder(group, usage));
  // Docker listens on behalf of a running container that publishes the port.
  if (publishers.some(({ State }) => State.Running))
    return [...holders, ...owners.filter(({ kind, name }) => kind !== 'docker' && name !== '')];

  const known = usage.known.get(port);
  return [...holders, ...owners.map((one) => (known && one.kind !== 'container' ? { ...one, kind: known } : one))];
}

function dataHolders(name: string, { containers, volumes, realPaths }: ServerUsage): Holder[] {
  const volumeNamed = (wanted: string): LocalVolume | undefined => volumes.find(({ Name }) => Name === wanted);
  const own = volumeNamed(name);
  if (own !== undefined && volumeKind(own.Driver, own.Options) !== 'local') return [];

  const real = (path: string): string => realPaths.get(cleanPath(path)) ?? cleanPath(path);
  const claimed = name.startsWith('/') ? name : boundPath(own?.Options);
  const isShared = ({ Type, Name, Source, RW }: LocalContainer['Mounts'][number]): boolean => {
    if (!RW) return false;
    if ((Type === 'volume' ? Name : volumeAt(Source)) === name) return true;

    const path = Type === 'bind' ? Source : boundPath(volumeNamed(Name)?.Options);
    if (path === undefined || claimed === undefined || isSystemPath(path)) return false;
    return isWithin(real(path), real(claimed)) || isWithin(real(claimed), real(path));
  };

  return containers
    .filter((one) => isActive(one) && !isTask(one) && !isDisposable(one.Config.Labels) && one.Mounts.some(isShared))
    .map((one) => containerHolder(one));
}

const networkHolder = ({ Name: name, Scope, Labels }: LocalNetwork): Holder =>
  holderOf(Scope === 'swarm' ? 'overlay' : 'network', name, Labels);

function subnetHolders(subnet: string, { networks, routes, meshSubnet }: ServerUsage): Holder[] {
  const claimed = parseCidr(subnet);
  const isOverlapping = (other: string | null): boolean => {
    const block = parseCidr(other ?? '');
    return claimed !== null && block !== null && overlaps(claimed, block);
  };
  const subnetsOf = ({ IPAM }: LocalNetwork): string[] => IPAM.Config.flatMap(({ Subnet }) => Subnet ?? []);

  // Each bridge network and the mesh have a route too.
  const explained = [...networks.flatMap(subnetsOf), meshSubnet ?? ''].flatMap((one) => parseCidr(one) ?? []);
  const isExplained = (route: string): boolean => {
    const block = parseCidr(route);
    return block !== null && explained.some((one) => contains(one, block));
  };

  const holders = networks.filter((network) => subnetsOf(network).some(isOverlapping)).map(networkHolder);
  if (isOverlapping(meshSubnet)) holders.push({ kind: 'belt', name: '' });
  for (const name of routes) if (isOverlapping(name) && !isExplained(name)) holders.push({ kind: 'route', name });
  return holders;
}

const HOLDERS: Readonly<Record<Claim['kind'], (name: string, usage: ServerUsage) => Holder[]>> = {
  port: portHolders,
  data: dataHolders,
  network: (name, { networks }) => networks.filter(({ Name }) => Name === name).map(networkHolder),
  subnet: subnetHolders,
};

export function findConflicts(claims: readonly Claim[], usage: ServerUsage): Conflict[] {
  return claims.flatMap((claim) => {
    const holders = HOLDERS[claim.kind](claim.name, usage);
    const distinct = new Map(holders.map((holder) => [`${holder.kind} ${holder.name}`, holder]));
    return [...distinct.values()].map((holder) => ({ claim, holder }));
  });
}
