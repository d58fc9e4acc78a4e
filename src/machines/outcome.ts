/** Constructors for the per-machine outcomes that drivers return. Pure. */
import type { BeltError, Outcome } from '../errors.ts';

export const done = (name: string, note?: string): Outcome => ({ name, ok: true, value: undefined, note });
export const failed = (name: string, error: BeltError): Outcome<never> => ({ name, ok: false, error });
