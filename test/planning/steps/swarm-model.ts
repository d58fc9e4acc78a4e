/**
 * A swarm model small enough to test every interruption point. It defines each step's effects, the invariants and the
 * required final state, and is independent of the planners and the checker.
 */
import type { Step } from '../../../src/planning/steps/step.ts';

export interface Node {
  readonly name: string;
  readonly datacenter: string;
  role: 'manager' | 'worker' | 'machine';
  up: boolean;
  drained: boolean;
  upgraded: boolean;
  /** The node has its original machine, no machine, or a new one with the same name. */
  machine: 'old' | 'none' | 'new';
}

export interface Model {
  readonly nodes: Map<string, Node>;
  leader: string;
  /** Whether engines are downgraded. An older engine must not read a newer one's manager state. */
  readonly isDowngrade: boolean;
}

export function copy({ nodes, ...rest }: Model): Model {
  return { ...rest, nodes: new Map([...nodes].map(([name, node]) => [name, { ...node }])) };
}

export const managersOf = ({ nodes }: Model): Node[] => [...nodes.values()].filter(({ role }) => role === 'manager');

/** Returns why the managers have no quorum, or null. The listed managers are temporarily unavailable. */
function quorumProblem(model: Model, unavailable: readonly string[] = []): string | null {
  const managers = managersOf(model);
  const available = managers.filter(({ name, up }) => up && !unavailable.includes(name)).length;
  return available * 2 > managers.length ? null : `${available} of ${managers.length} managers are available`;
}

/** Applies a step to the first `max` of its nodes. Returns the violation, or null. */
export function applyStep(model: Model, step: Step, max: number = step.on.length): string | null {
  const nodes = step.on.slice(0, max).map((name) => model.nodes.get(name));
  if (nodes.includes(undefined)) return `${step.do} of an unknown machine`;
  const unavailable = nodes.filter((node): node is Node => node?.role === 'manager').map(({ name }) => name);
  const takesOffline = ['upgrade', 'reboot', 'resize', 'stop'].includes(step.do);
  if (takesOffline && unavailable.length > 1) return 'two managers are offline at once';
  if (takesOffline && unavailable.length > 0 && quorumProblem(model, unavailable) !== null)
    return `${step.do}: ${quorumProblem(model, unavailable)}`;
  if (takesOffline && unavailable.includes(model.leader))
    return 'the leader goes offline without a leadership transfer';
  for (const node of nodes as Node[]) {
    const violation = applyToNode(model, node, step) ?? quorumProblem(model);
    if (violation !== null) return `${step.do} ${node.name}: ${violation}`;
  }
  return null;
}

function applyToNode(model: Model, node: Node, step: Step): string | null {
  // Bootstrap recovers a dead agent if its machine is still reachable.
  const mustBeUp = !['forget', 'leave', 'bootstrap', 'destroy', 'create'].includes(step.do);
  if (mustBeUp && !node.up) return 'it is down';
  switch (step.do) {
    case 'promote':
      if (node.role !== 'worker') return `it is a ${node.role}`;
      node.role = 'manager';
      return null;
    case 'demote':
    case 'leave':
    case 'forget': {
      if (node.role === 'machine') return 'it is not a node';
      if (step.do === 'forget' && node.up) return 'it is force-removed while healthy';
      if (step.do === 'leave' && node.up && !node.drained) return 'it leaves without a drain';
      if (node.name === model.leader) return 'it is the leader';
      node.role = step.do === 'demote' ? 'worker' : 'machine';
      return null;
    }
    case 'join':
      if (node.role !== 'machine') return `it is a ${node.role}`;
      Object.assign(node, { role: step.as ?? 'worker', drained: false });
      return null;
    case 'lead':
      if (node.role !== 'manager') return 'it is not a manager';
      model.leader = node.name;
      return null;
    case 'drain':
      node.drained = true;
      return null;
    case 'activate':
      node.drained = false;
      return null;
    case 'destroy':
      if (node.role !== 'machine') return 'it is still a node';
      Object.assign(node, { machine: 'none', up: false });
      return null;
    case 'create':
      if (node.machine !== 'none') return 'a machine with that name exists';
      Object.assign(node, { machine: 'new', up: true, upgraded: true });
      return null;
    case 'upgrade':
    case 'reboot':
    case 'resize':
      if (!node.drained) return 'it goes offline without a drain';
      if (model.isDowngrade && node.role === 'manager') return 'its older engine cannot read its manager state';
      node.upgraded = true;
      return null;
    case 'bootstrap':
      node.up = true;
      return null;
    case 'pause':
    case 'label':
      return null;
    default:
      return `unknown step ${step.do}`;
  }
}
