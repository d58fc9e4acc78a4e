/** Refuses a stack that the deploy token does not cover. The agents hide such a stack, so it would look absent. */
import { BeltError, cmd } from '../../errors.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** Throws `forbidden`. An operator may use every stack. */
export function requireGranted({ choice: { grant } }: WorkspaceView, stack: string): void {
  if (grant === undefined || grant.stacks.includes(stack)) return;
  throw new BeltError('forbidden', `The deploy token does not allow stack ${stack}`, {
    hint: { commands: [cmd`belt stack ls`], text: `Specify one of its stacks: ${grant.stacks.join(', ')}.` },
  });
}
