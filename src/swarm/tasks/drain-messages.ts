/** Progress messages and errors of a drain. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import type { DrainProgress, Shortfall } from '../../planning/tasks/drain.ts';
import { quoteMachine } from '../client/agent-errors.ts';

/** Describes what a drain is waiting for. */
export function describeDrainWait({ undrained, left, ending, shortfalls }: DrainProgress): string {
  if (undrained > 0) return 'waiting for Docker to start the drain';
  if (left > 0) return `waiting for ${tasksOf(left, ending)} to stop`;
  return progressOf(shortfalls);
}

function tasksOf(count: number, owners: readonly string[]): string {
  return `${count} ${count === 1 ? 'task' : 'tasks'}${owners.length === 0 ? '' : ` of ${listSome(owners)}`}`;
}

export function progressOf(shortfalls: readonly Shortfall[]): string {
  return shortfalls.map(({ service, running, wanted }) => `${service} ${running}/${wanted} running`).join(', ');
}

/** Describes why services lack tasks. A task's error can come from an untrusted worker, so it is quoted. */
function reasons(shortfalls: readonly Shortfall[]): string {
  return shortfalls
    .map(
      (one) =>
        `service ${one.service} has ${one.running}/${one.wanted} tasks running${one.why === '' ? '' : ` (${quoteMachine('Docker', one.why)})`}`,
    )
    .join('; ');
}

/** The error for drained nodes whose tasks fit on no other node. */
export function unplacedError(names: readonly string[], shortfalls: readonly Shortfall[]): BeltError {
  const are = names.length === 1 ? 'is' : 'are';
  return new BeltError('unplaced', `${compressNames(names)} ${are} drained, but ${reasons(shortfalls)}`, {
    hint: cmd`belt swarm activate ${compressNames(names)}`,
  });
}

export function drainTimeout(
  names: readonly string[],
  { left, ending, shortfalls }: DrainProgress,
  timeoutMs: number,
): BeltError {
  const running = left > 0 ? [`${tasksOf(left, ending)} ${left === 1 ? 'is' : 'are'} still running`] : [];
  const what =
    [...running, ...(shortfalls.length > 0 ? [reasons(shortfalls)] : [])].join('; ') ||
    'Docker has not started the drain';
  const seconds = Math.round(timeoutMs / 1000);
  return new BeltError('timeout', `Timed out draining ${compressNames(names)} after ${seconds}s: ${what}`, {
    hint: cmd`belt swarm drain ${compressNames(names)}`,
  });
}

/** The error for a surge that failed before any task was stopped. */
export function surgeError(names: readonly string[], why: string): BeltError {
  return new BeltError('unplaced', `Cannot drain ${compressNames(names)} without losing capacity: ${why}`, {
    hint: cmd`belt swarm drain ${compressNames(names)}`,
  });
}

export function surgeTimeoutError(names: readonly string[], shortfalls: readonly Shortfall[]): BeltError {
  return surgeError(names, `${reasons(shortfalls)}. No task was stopped, and the replica counts are unchanged.`);
}

/** The nodes are drained, and the services are back at their replica counts. */
export function replacementTimeoutError(names: readonly string[], services: readonly string[]): BeltError {
  const message = `${compressNames(names)}: timed out waiting for the replacement tasks of ${services.join(', ')}`;
  return new BeltError('timeout', message, { hint: cmd`belt swarm drain ${compressNames(names)}` });
}
