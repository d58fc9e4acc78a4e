/** Validates integer flag values. */
import { BeltError } from '../errors.ts';

/** Returns `value` if it is an integer from 1 to `max`, else throws `usage`. `fallback` is the flag's default. */
export function integerFlag(value: number, flag: string, max: number, fallback: number): number {
  if (Number.isInteger(value) && value >= 1 && value <= max) return value;
  throw new BeltError('usage', `Invalid --${flag} ${value}: must be 1 to ${max} (default: ${fallback})`);
}
