/** Validates integer flag values. */
import { BeltError } from '../errors.ts';

/** Returns `value` if it is an integer from 1 to `most`, else throws `usage`. `otherwise` is the flag's default. */
export function typedNumber(value: number, flag: string, most: number, otherwise: number): number {
  if (Number.isInteger(value) && value >= 1 && value <= most) return value;
  throw new BeltError('usage', `Invalid --${flag} ${value}: must be 1 to ${most} (default: ${otherwise})`);
}
