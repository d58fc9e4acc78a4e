/** Commands that run until Ctrl-C. */
import { BeltError, type HintInput } from '../errors.ts';
import type { Context } from './command-context.ts';

/** Throws `usage` if `--json` is combined with `flag`. */
export function refuseJsonWith({ ui }: Context, flag: string, hint: HintInput): void {
  if (ui.json) throw new BeltError('usage', `--json prints one document and cannot be used with ${flag}`, { hint });
}
