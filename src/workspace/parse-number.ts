/** Validates integer flag values. */
import { BeltError } from '../errors.ts';

/** Returns `value` if it is an integer from `min` to `max`, else throws `usage`. `fallback` is the flag's default. */
export function integerFlag(value: number, flag: string, max: number, fallback: number, min = 1): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new BeltError('usage', `Invalid --${flag} ${value}: must be ${min} to ${max} (default: ${fallback})`);
}
