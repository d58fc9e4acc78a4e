import type { StatefulTasks } from './at-risk.ts';
import type { DataItem } from './model.ts';
import { formatBytes } from '../../range/bytes.ts';

const LISTED_MAX = 5;

/** `a, b, c, d, e and 3 more`. */
export function listSome(parts: readonly string[], omitted = 0, separator = ', '): string {
  const more = Math.max(0, parts.length - LISTED_MAX) + omitted;
  return `${parts.slice(0, LISTED_MAX).join(separator)}${more > 0 ? ` and ${more} more` : ''}`;
}

export const spotProblem = ({ name }: { readonly name: string }): string =>
  `${name} is a spot machine, whose disk the cloud can delete at any time.`;

function itemName({ kind, name }: DataItem): string {
  if (kind === 'anonymous') return `anonymous volume ${name.slice(0, 12)}`;
  return kind === 'bind' ? `bind mount ${name}` : `volume ${name}`;
}

export function describeItem(item: DataItem): string {
  const users = item.users.map(({ name }) => name);
  const details = [
    ...(item.bytes === null ? [] : [formatBytes(item.bytes)]),
    ...(users.length === 0 ? [] : [`used by ${listSome(users)}`]),
  ];
  return details.length === 0 ? itemName(item) : `${itemName(item)} (${details.join(', ')})`;
}

/** The warning for tasks that Swarm will reschedule away from their data. */
export function describeMove(node: string, { service, items }: StatefulTasks): string {
  const names = listSome(items.map(({ kind, name }) => (kind === 'anonymous' ? name.slice(0, 12) : name)));
  if (service.pinned)
    return `Service ${service.name} will stop until ${node} is available again, because its data (${names}) stays on ${node}.`;
  const stays = items.every(({ kind }) => kind === 'anonymous') ? 'is lost with the task on' : 'stays on';
  return `Service ${service.name} will restart on another node with an empty volume. Its data (${names}) ${stays} ${node}.`;
}
