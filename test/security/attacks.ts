/**
 * Sizes the attacks in this folder: a sample in `npm run test:slow`, and the full set in `npm run suite -- security`
 * (BELT_ATTACKS=long). BELT_SEED sets the random seed.
 */
export const isLong = process.env['BELT_ATTACKS'] === 'long';
export const seed = Number(process.env['BELT_SEED'] ?? (isLong ? Date.now() % 1_000_000 : 11));

/** Selects the number of cases for the full run or the sample. */
export const cases = (long: number, sample: number): number => (isLong ? long : sample);

/** Mulberry32: uniform in [0, 1), the same for the same seed. */
export function seededRandom(from: number): () => number {
  let state = from >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}

/** Runs `action` for 0 to `count` - 1 with limited concurrency. */
export async function runConcurrently(
  count: number,
  concurrency: number,
  action: (index: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await action(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}
