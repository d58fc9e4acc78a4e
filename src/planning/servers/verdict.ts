/** Decides which conflicts on a server matter, what overrides each, and how to describe it. Pure. */
import { BeltError } from '../../errors.ts';
import { type Command, cmd } from '../../hint.ts';
import * as PORTS from '../../net/ports.ts';
import { compressNames } from '../../range/compress.ts';
import { describeData } from '../volumes/copies.ts';
import type { OwnedClaim } from './claims.ts';
import type { Holder } from './conflicts.ts';

export interface NodeConflict {
  readonly node: string;
  readonly claim: OwnedClaim;
  readonly holder: Holder;
}

const REASONS_MAX = 50;
const BELT_PORTS = [PORTS.INVITATION_PORT, PORTS.VOLUME_PORT, PORTS.REGISTRY_PORT, PORTS.ENGINE_PORT, PORTS.AGENT_PORT];

/** Some of these ports are only used at times, or only on managers, so no listener shows that they are taken. */
const RESERVED = new Map<string, Holder['kind']>([
  ...BELT_PORTS.map((port) => [`${port}/tcp`, 'belt'] as const),
  [`${PORTS.SWARM_PORT}/tcp`, 'docker'],
  [`${PORTS.GOSSIP_PORT}/tcp`, 'docker'],
  [`${PORTS.GOSSIP_PORT}/udp`, 'docker'],
  [`${PORTS.DATA_PATH_PORT}/udp`, 'docker'],
]);

/** The holder of a port that belt knows without asking the node. */
export function reservedHolder({ kind, name }: OwnedClaim, sshPort: number | undefined): Holder | null {
  if (kind !== 'port') return null;
  const owner = name === `${sshPort}/tcp` ? 'ssh' : RESERVED.get(name);
  return owner === undefined ? null : { kind: owner, name: '' };
}

/** Whether a conflict blocks a new claim of `stack`. `published` has the ports of its deployed services. */
export function isObstacle({ claim, holder }: NodeConflict, stack: string, published: readonly string[]): boolean {
  // Swarm itself keeps the published ports of services apart.
  if (holder.kind === 'task' || holder.stack === stack) return false;
  if (holder.kind === 'docker' && published.includes(claim.name)) return false;
  return !claim.isExternal || holder.kind === 'network';
}

/** Whether a deployed service shares something. Docker listens on its ports, and may be the program without a name. */
export function isOngoing({ claim, holder }: NodeConflict): boolean {
  if (holder.kind === 'task') return false;
  if (holder.kind === 'docker') return RESERVED.has(claim.name);
  return holder.kind !== 'program' || holder.name !== '';
}

export type Override = '--allow-conflicts' | '--allow-data-loss';

/** The flag that deploys despite a conflict. Null if the deployment would fail anyway, or cut off the server. */
export function overrideOf({ claim, holder }: NodeConflict): Override | null {
  if (claim.kind === 'data') return '--allow-data-loss';
  return ['program', 'container', 'route'].includes(holder.kind) ? '--allow-conflicts' : null;
}

export function describeHolder({ kind, name, project, isStopped }: Holder): string {
  const ofProject = project === undefined ? '' : ` of Compose project ${project}`;
  switch (kind) {
    case 'ssh':
      return 'the SSH server';
    case 'belt':
      return 'belt';
    case 'docker':
      return name === '' ? 'Docker' : 'Docker, for its API or another service';
    case 'program':
      return name === '' ? 'another program' : name;
    case 'container':
    case 'task':
      return `container ${name}${ofProject}${isStopped ? ', which starts again at the next boot' : ''}`;
    case 'network':
      return `the local network ${name}${ofProject}`;
    case 'overlay':
      return `the swarm network ${name}`;
    case 'route':
      return `the route to ${name}`;
  }
}

function describeConflict({ claim, holder }: NodeConflict, nodes: string): string {
  const { kind, name, owner } = claim;
  const other = describeHolder(holder);
  if (kind === 'port') return `Service ${owner} publishes port ${name}, which is in use on ${nodes} by ${other}.`;
  if (kind === 'subnet') return `The subnet ${name} of network ${owner} overlaps on ${nodes} with ${other}.`;
  if (kind === 'data')
    return `Service ${owner} writes to ${describeData(name)}, which is in use on ${nodes} by ${other}. Two databases on the same files damage them.`;
  if (claim.isExternal)
    return `The external network ${name} exists only on ${nodes}, but services require an overlay network.`;
  return `The name of network ${name} is in use on ${nodes} by ${other}.`;
}

/** One sentence for each claim and holder, with all of its nodes. */
export function describeConflicts(conflicts: readonly NodeConflict[]): string[] {
  const groups = Map.groupBy(conflicts, (conflict) => describeConflict(conflict, ''));
  return [...groups.values()].map((same) =>
    describeConflict(same[0] as NodeConflict, compressNames([...new Set(same.map(({ node }) => node))])),
  );
}

/** The command that ends a conflict or shows more about it. */
export function remedyOf({ node, claim, holder }: NodeConflict): Command {
  const { kind, name } = holder;
  if (kind === 'container')
    return cmd`belt --host ${node} docker update --restart no ${name} && belt --host ${node} docker stop ${name}`;
  if (kind === 'network' || kind === 'overlay') return cmd`belt --host ${node} docker network inspect ${name}`;
  if (claim.kind === 'subnet') return cmd`belt exec ${node} -- ip route`;
  return claim.kind === 'data' ? cmd`belt exec ${node} -- ps -ef` : cmd`belt exec ${node} -- ss -ltunp`;
}

export function conflictRefusal(stack: string, conflicts: readonly NodeConflict[]): BeltError {
  const [first] = conflicts;
  const flags = [...new Set(conflicts.map(overrideOf))];
  const project = conflicts.map(({ holder }) => holder.project).find((name) => name !== undefined && name !== stack);

  const advice = ['Change the file, or stop the other user.'];
  if (project !== undefined)
    advice.push(`If this is project ${project}, deploy it under that name to move it to belt.`);
  if (!flags.includes(null)) advice.push(`To deploy anyway, pass ${flags.join(' and ')}.`);

  const reasons = describeConflicts(conflicts).slice(0, REASONS_MAX).join('\n  ');
  return new BeltError('refused', `Cannot deploy stack ${stack}:\n  ${reasons}\nNo service was changed.`, {
    machine: first?.node,
    hint: { commands: first === undefined ? [] : [remedyOf(first)], text: advice.join(' ') },
  });
}
