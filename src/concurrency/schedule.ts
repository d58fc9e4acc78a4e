/** Runs a list of tasks, each as soon as the tasks that it waits for have ended. */
import { assert, BeltError } from '../errors.ts';

export interface Scheduled {
  readonly id: string;
  /** The IDs of the earlier tasks that it waits for. Default: all of them. */
  readonly after?: readonly string[] | undefined;
  /** False if it has nothing to do. Its successors then wait for what it would have waited for. */
  readonly isNeeded?: boolean | undefined;
}

interface Node<T> {
  readonly task: T;
  readonly index: number;
  readonly successors: Node<T>[];
  /** How many of its predecessors have not ended. */
  pending: number;
}

/** A task can only name earlier ones, so there is no cycle. */
function graphOf<T extends Scheduled>(tasks: readonly T[]): Node<T>[] {
  const nodes = new Map<string, Node<T>>();
  // Waiting for these is the same as waiting for every task so far.
  let frontier: Node<T>[] = [];

  for (const [index, task] of tasks.entries()) {
    assert(!nodes.has(task.id), () => `the ID '${task.id}' is used once`);
    const named = task.after?.map((id) => {
      const earlier = nodes.get(id);
      assert(earlier !== undefined, () => `'${task.id}' comes after '${id}'`);
      return earlier;
    });

    const predecessors = new Set(named ?? frontier);
    const node: Node<T> = { task, index, successors: [], pending: predecessors.size };
    for (const one of predecessors) one.successors.push(node);
    nodes.set(task.id, node);

    if (named === undefined) frontier = [];
    frontier.push(node);
  }
  return [...nodes.values()];
}

/** Marks `node` as ended, and returns the tasks that can start now. Those with nothing to do end at once. */
function release<T extends Scheduled>(node: Node<T>): Node<T>[] {
  const ready: Node<T>[] = [];
  const ended = [node];
  for (const one of ended)
    for (const next of one.successors) {
      next.pending -= 1;
      if (next.pending === 0) (next.task.isNeeded === false ? ended : ready).push(next);
    }
  return ready;
}

/**
 * Tasks that become ready together start in the order of the list. After the first failure, no further task starts, and
 * the signal of the running ones is aborted. The call rejects with that failure once they have all ended.
 */
export async function runWhenReady<T extends Scheduled>(
  tasks: readonly T[],
  run: (task: T, signal: AbortSignal) => Promise<unknown>,
  outer: AbortSignal,
): Promise<void> {
  const cancel = new AbortController();
  const signal = AbortSignal.any([outer, cancel.signal]);
  const failures: unknown[] = [];
  const running: Promise<void>[] = [];

  const execute = async (node: Node<T>): Promise<void> => {
    try {
      await run(node.task, signal);
    } catch (error) {
      failures.push(error);
      cancel.abort(new BeltError('interrupted', 'Cancelled, because another step failed'));
    }
    start(release(node));
  };
  const start = (ready: readonly Node<T>[]): void => {
    for (const node of ready.toSorted((a, b) => a.index - b.index))
      if (failures.length === 0) running.push(execute(node));
  };

  const roots = graphOf(tasks).filter(({ pending }) => pending === 0);
  start(roots.flatMap((node) => (node.task.isNeeded === false ? release(node) : node)));

  // A task appends its successors before it resolves, so this loop also waits for them.
  for (const one of running) await one;
  if (failures.length > 0) throw failures[0];
}
