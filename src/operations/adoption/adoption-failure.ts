import { BeltError } from '../../errors.ts';
import type { Adopted } from './adopt-swarm.ts';

/** The error for the nodes that an adoption has left out, or null. */
export function adoptionFailure({ skipped, lockOut }: Adopted): BeltError | null {
  if (skipped.length === 0) return null;

  const reasons = skipped.map(({ name, reason }) => `  ${name}: ${reason}`).join('\n');
  const otherLogin = 'with --node NODE=USER@HOST if they need another login';
  if (lockOut !== undefined)
    return new BeltError('partly', `The folder was recreated, but these machines lack its SSH key:\n${reasons}`, {
      hint: { rerun: true, text: `Rerun the command when they are reachable, ${otherLogin}.` },
    });

  return new BeltError('partly', `Not adopted:\n${reasons}`, {
    hint: { rerun: true, text: `They stay in the swarm. Rerun the command to add them, ${otherLogin}.` },
  });
}
