/** The names and colors of the states of nodes and services. */
import { commandOfAction } from '../src/schemas/journal-actions.ts';
import { number } from './format.ts';
import type { NodeState, NodeView, Release, ReleaseView, ServiceView } from './model.ts';

/** A color variable of `styles/colors.css`. Class `tone-NAME` selects it. */
export type Tone = 'ok' | 'responding' | 'warning' | 'critical' | 'notice' | 'unknown' | 'idle';

/** In the order in which lists show them. */
export const NODE_STATES: Readonly<Record<NodeState, Tone>> = {
  down: 'critical',
  unknown: 'unknown',
  drained: 'notice',
  paused: 'notice',
  responding: 'responding',
  ready: 'ok',
  unjoined: 'unknown',
};

export const SERVICE_STATES: Readonly<Record<ServiceView['state'], Tone>> = {
  failed: 'critical',
  degraded: 'warning',
  recovering: 'warning',
  updating: 'notice',
  healthy: 'ok',
  completed: 'ok',
  stopped: 'unknown',
  unknown: 'unknown',
};

export const JOURNAL_STATES = { begun: 'running', done: 'done', failed: 'failed', interrupted: 'interrupted' } as const;

/** The journal's entry `backup` covers only the first step of a backup, which can still fail afterwards. */
export const actionTitle = (action: string): string =>
  commandOfAction(action) === 'backup' ? 'copy Swarm state for a backup from' : commandOfAction(action);

export const isUnhealthy = ({ state }: ServiceView): boolean => ['failed', 'degraded', 'recovering'].includes(state);

export const isUp = ({ state }: NodeView): boolean => !['down', 'unknown', 'unjoined'].includes(state);

export function roleOf({ role, isLeader }: NodeView): string {
  if (isLeader) return 'leader';
  return role === 'unknown' ? 'unknown role' : role;
}

export interface NodeCounts {
  readonly up: number;
  readonly unknown: number;
  readonly total: number;
}

/** Machines outside the swarm are not counted. */
export function countNodes(nodes: readonly NodeView[]): NodeCounts {
  const members = nodes.filter(({ state }) => state !== 'unjoined');
  const unknown = members.filter(({ state }) => state === 'unknown').length;
  return { up: members.filter(isUp).length, unknown, total: members.length };
}

/** A figure and its unit, such as `6` and `of 9 up`. While some nodes are unread, no share is stated. */
export function describeCounts({ up, unknown, total }: NodeCounts): readonly [value: string, unit: string] {
  if (unknown === 0) return [number(up), `of ${number(total)} up`];
  if (unknown === total) return ['Unknown', ''];

  const down = total - up - unknown;
  return [number(up), `up, ${down > 0 ? `${number(down)} down, ` : ''}${number(unknown)} unknown`];
}

/** What filters and the search match. */
export const nodeTexts = (node: NodeView): (string | null)[] => [
  ...[node.name, node.role, roleOf(node), node.state, node.datacenter, node.group, node.address],
  ...node.labels,
];

/** What the links to a group or datacenter match. */
export const nodeValues = ({ group, datacenter }: NodeView): string[] => [
  `group=${group ?? ''}`,
  `datacenter=${datacenter}`,
];

export const serviceTexts = ({ name, stack, state, image, mode }: ServiceView): (string | null)[] => [
  name,
  stack,
  state,
  image.split('@')[0] ?? '',
  mode,
];

/** Groups items by a key, with the keys sorted. */
export function sortedGroups<T>(items: readonly T[], keyOf: (item: T) => string): [string, T[]][] {
  return [...Map.groupBy(items, keyOf)].toSorted(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }));
}

/** The last release that succeeded. */
export const liveRelease = (stack: ReleaseView): Release | undefined =>
  [stack, ...stack.earlier].find(({ status }) => status === 'deployed');

/** Servers that belt did not create have no cloud, and often no region. */
export const datacenterTitle = (name: string): string =>
  name === 'generic:generic' ? 'Own servers' : name.replace(/^generic:/, 'Own servers in ');

export const releaseTone = (status: string): Tone =>
  status === 'deployed' ? 'ok' : status === 'deploying' ? 'notice' : 'warning';
