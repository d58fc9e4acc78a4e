/** Compares this computer's clock with the machines', which are the ones that judge a certificate's dates. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import { compressNames } from '../../range/compress.ts';
import { spanOf } from '../../range/counted.ts';
import { CLOCK_SKEW_MAX_MS } from '../../certs/profiles.ts';

/** How far each machine's clock is ahead of this computer's, in ms. */
export type ClockOffsets = ReadonlyMap<string, number>;

/** The offset that most machines have, or 0 without any. This computer's clock decides a tie. */
export function commonOffset(offsets: ClockOffsets): number {
  const sorted = [...offsets.values()].sort((a, b) => a - b);
  const middle = sorted.slice((sorted.length - 1) >> 1, (sorted.length >> 1) + 1);
  return middle.sort((a, b) => Math.abs(a) - Math.abs(b))[0] ?? 0;
}

/** How this computer's clock differs from most machines', or null if it is within `toleranceMs`. */
export function describeOwnSkew(offsets: ClockOffsets, toleranceMs = CLOCK_SKEW_MAX_MS): string | null {
  const offsetMs = commonOffset(offsets);
  if (Math.abs(offsetMs) <= toleranceMs) return null;

  const agreeing = [...offsets].flatMap(([name, own]) => (Math.abs(own - offsetMs) <= toleranceMs ? name : []));
  const direction = offsetMs < 0 ? 'ahead of' : 'behind';
  return `This computer's clock is ${spanOf(Math.abs(offsetMs))} ${direction} that of ${compressNames(agreeing)}`;
}

/** Throws `refused` if most machines would reject a certificate that this computer dates. */
export function requireSameTime(offsets: ClockOffsets): void {
  const skew = describeOwnSkew(offsets);
  if (skew === null) return;

  const [name = ''] = offsets.keys();
  const text =
    offsets.size > 1
      ? "Correct this computer's clock, and rerun the command."
      : 'Correct the clock that is wrong, and rerun the command.';
  throw new BeltError('refused', `${skew}, so belt cannot sign a certificate`, {
    hint: { commands: [cmd`date -u`, cmd`belt exec ${name} -- date -u`], text, verbatim: true },
  });
}
