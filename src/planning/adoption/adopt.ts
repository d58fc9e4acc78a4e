/** Decides how a running swarm is adopted: machine names, steps, and the risks that Docker's state shows. Pure. */
import { counted } from '../../range/counted.ts';
import { nameProblem } from '../../range/names.ts';
import { type Step, StepList } from '../steps/step.ts';
import { satisfiesConstraint } from '../tasks/place.ts';
import type { DockerNode, Workload } from '../tasks/workload.ts';
import { quorumOf } from '../topology/quorum.ts';
import { listSome } from '../volumes/messages.ts';

/** A machine name for a Docker node: its short host name, with a part of the node ID if that name is `taken`. */
export function machineNameFor(hostname: string, nodeId: string, taken: ReadonlySet<string>): string {
  const short = /^[\d.]+$/.test(hostname) ? hostname : (hostname.split('.')[0] ?? '');
  const base =
    short
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, '-')
      .slice(0, 50)
      .replaceAll(/^-|-$/g, '') || 'node';
  const withId = `${base}-${nodeId.replaceAll(/[^a-z0-9]/g, '').slice(0, 6) || 'host'}`;
  for (let attempt = 0; ; attempt += 1) {
    const name = [base, withId][attempt] ?? `${withId}-${attempt}`;
    if (!taken.has(name) && nameProblem(name) === null) return name;
  }
}

/** The entries of workers that left and rejoined. Two hosts can share a name, so the address must match too. */
export function formerEntries(
  nodes: readonly DockerNode[],
  addresses: ReadonlyMap<string, string | null>,
): DockerNode[] {
  const hostOf = ({ id, hostname }: DockerNode): string => `${hostname} ${addresses.get(id) ?? id}`;
  const running = new Set(nodes.filter(({ ready }) => ready).map(hostOf));
  return nodes.filter((node) => !node.ready && !node.manages && running.has(hostOf(node)));
}

/** A reachable node, and how far an earlier run got with it. */
export interface AdoptedHost {
  readonly name: string;
  readonly role: 'manager' | 'worker';
  /** The cluster has a machine for it, which accepts the cluster's SSH key. */
  readonly isRecorded: boolean;
  readonly hasOtherAgent: boolean;
  /** Its agent is a node of the cluster and manages its engine. */
  readonly isDone: boolean;
}

/** `founder` becomes belt's first manager; null if there is one. `startsSwarm`: Docker has no swarm yet. */
export function adoptionSteps(hosts: readonly AdoptedHost[], founder: string | null, startsSwarm: boolean): Step[] {
  const named = (fits: (host: AdoptedHost) => boolean): string[] => hosts.filter(fits).map(({ name }) => name);
  const joining = (as: AdoptedHost['role']): string[] =>
    named(({ name, role, isDone }) => !isDone && role === as && name !== founder);
  const managers = named(({ role, isDone }) => isDone && role === 'manager');
  const first = founder === null ? [] : [founder];
  const why = 'connect the agents; the engines stay as they are';
  return new StepList(managers, managers)
    .add(
      'setup',
      named(({ isRecorded }) => !isRecorded),
      "authorize the cluster's SSH key and record the hosts",
    )
    .add(
      'clear',
      named(({ hasOtherAgent }) => hasOtherAgent),
      "uninstall another cluster's agents",
    )
    .add(
      'bootstrap',
      named(({ isDone }) => !isDone),
      startsSwarm ? 'install the agent, and Docker if it is missing' : 'install the agents',
    )
    .add('init', first, startsSwarm ? 'start a new swarm' : "create belt's state for the running swarm", {
      gains: first,
    })
    .add('join', joining('manager'), why, { as: 'manager', gains: joining('manager') })
    .add('join', joining('worker'), why, { as: 'worker' }).steps;
}

function quorumRisks(nodes: readonly DockerNode[], reached: number): string[] {
  const managers = nodes.filter(({ manages }) => manages);
  const { length } = managers;
  const up = managers.filter(({ ready }) => ready).length;
  const margin = up - quorumOf(length);
  const risks: string[] = [];
  if (length === 1)
    risks.push('The swarm has one manager. If that is lost, only a backup brings back services and secrets.');
  else if (margin <= 0 || up < length)
    risks.push(
      `${up} of ${length} managers are reachable, so the swarm tolerates ${counted(Math.max(0, margin), 'more manager failure')}.`,
    );
  if (length > 0 && length % 2 === 0)
    risks.push(`${length} managers tolerate no more failures than ${length - 1}. Use an odd number.`);
  if (reached < length)
    risks.push(`belt's own state will be on only ${reached} of the ${length} managers until you add the others.`);
  return risks;
}

/** Weak points of the swarm, as sentences. `reached` is the number of managers that get an agent. */
export function adoptionRisks({ nodes, services }: Workload, reached: number): string[] {
  const unpinned = services.flatMap(({ name, mode, mounts, disposable, constraints }) => {
    if (mode !== 'replicated' || disposable || mounts.length === 0) return [];
    const eligible = nodes.filter((node) =>
      constraints.every((constraint) => satisfiesConstraint(node, constraint)),
    ).length;
    const data = listSome(mounts.map(({ source }) => source));
    return eligible < 2
      ? []
      : `Service ${name} is not pinned to its data (${data}). It can run on ${eligible} nodes, and starts without the data if it moves.`;
  });
  return [...quorumRisks(nodes, reached), ...unpinned];
}
