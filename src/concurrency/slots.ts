/** Runs a task once a slot is free. Tasks get their slots in the order in which they asked. */
export type Slots = <T>(task: () => Promise<T>) => Promise<T>;

/** With a `limit` of 1, the tasks run one at a time. */
export function createSlots(limit: number): Slots {
  const waiting: (() => void)[] = [];
  let free = limit;

  return async (task) => {
    if (free > 0) free -= 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));

    try {
      return await task();
    } finally {
      const next = waiting.shift();
      if (next === undefined) free += 1;
      else next();
    }
  };
}
