/**
 * Many calls with at most so many under way: a sliding window, so that one slow call holds up itself alone. Results
 * come out as they are ready. A caller that stops early, or a call that throws, lets what is under way finish before it
 * goes on: nothing is left running unseen.
 */
import { type BeltError, failureIn } from '../errors.ts';

/**
 * Runs `run` for each item, `limit` (at least 1) at once, and yields what each gives, in the order of finishing. The
 * first throw ends it.
 */
export async function* fanOut<I, O>(
  items: Iterable<I>,
  limit: number,
  run: (item: I) => Promise<readonly O[]>,
): AsyncGenerator<O> {
  const source = items[Symbol.iterator]();
  const underWay = new Map<
    number,
    Promise<{ key: number; outputs: readonly O[] } | { key: number; thrown: unknown }>
  >();
  let nextKey = 0;
  const start = (): void => {
    while (underWay.size < Math.max(1, limit)) {
      const next = source.next();
      if (next.done === true) return;
      const key = nextKey++;
      underWay.set(
        key,
        run(next.value).then(
          (outputs) => ({ key, outputs }),
          (thrown: unknown) => ({ key, thrown }),
        ),
      );
    }
  };
  try {
    for (start(); underWay.size > 0; start()) {
      const settled = await Promise.race(underWay.values());
      underWay.delete(settled.key);
      if ('thrown' in settled) throw settled.thrown;
      yield* settled.outputs;
    }
  } finally {
    await Promise.all(underWay.values());
  }
}

/** Runs `act` for each item, `limit` at a time. A failure skips the remaining items, and throws after the running ones. */
export async function forEach<T>(items: Iterable<T>, limit: number, act: (item: T) => Promise<unknown>): Promise<void> {
  for await (const _ of fanOut(items, limit, (item) => act(item).then(() => [])));
}

/** Acts on each item, a few at once, whatever becomes of the others, and throws the first failure at the end. */
export async function eachOf<T>(items: readonly T[], act: (item: T) => Promise<unknown>, atOnce = 16): Promise<void> {
  const run = async (item: T): Promise<BeltError[]> => {
    try {
      await act(item);
      return [];
    } catch (error) {
      return [failureIn(error)];
    }
  };
  const failures: BeltError[] = [];
  for await (const failure of fanOut(items, atOnce, run)) failures.push(failure);
  const [first] = failures;
  if (first !== undefined) throw first;
}

/** What places answered, and why others did not. */
export interface Answers<T> {
  readonly found: readonly T[];
  readonly down: ReadonlyMap<string, BeltError>;
}

/** Asks each place, so many at once; throws only when interrupted, and what is no single place's matter. */
export async function askEach<T>(
  names: Iterable<string>,
  atOnce: number,
  question: (name: string) => Promise<readonly T[]>,
  concernsAll: (error: BeltError) => boolean = () => false,
): Promise<Answers<T>> {
  const found: T[] = [];
  const down = new Map<string, BeltError>();
  const run = async (name: string): Promise<readonly T[]> => {
    try {
      return await question(name);
    } catch (thrown) {
      const error = failureIn(thrown);
      if (concernsAll(error)) throw error;
      down.set(name, error);
      return [];
    }
  };
  for await (const one of fanOut(new Set(names), atOnce, run)) found.push(one);
  return { found, down };
}

/** The outputs of {@link fanOut} in the order of the items. */
export async function gather<I, O>(
  items: readonly I[],
  limit: number,
  run: (item: I) => Promise<readonly O[]>,
): Promise<O[]> {
  const outputs: (readonly O[])[] = [];
  for await (const [at, own] of fanOut(items.entries(), limit, async ([at, item]) => [[at, await run(item)] as const]))
    outputs[at] = own;
  return outputs.flat();
}
