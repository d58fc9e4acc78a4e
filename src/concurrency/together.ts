/** Concurrent work that must not outlive its caller. */

/** Like `Promise.all`, but waits for both even if one fails. If both fail, rejects with the error of `first`. */
export async function together<A, B>(first: A, second: B): Promise<[Awaited<A>, Awaited<B>]> {
  await Promise.allSettled([first, second]);
  return await Promise.all([first, second]);
}
