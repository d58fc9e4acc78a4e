/**
 * `belt completion SHELL`: the script to put into the shell's start-up file. It asks `belt completion words -- WORD…`,
 * which answers from what is remembered here.
 */
import { BeltError, cmd } from '../../errors.ts';
import type { CommandEntry } from '../args/command.ts';
import { type Command, defineCommand } from '../command.ts';
import { completionsFor } from '../args/completion.ts';
import { type CompletionPorts, knownNames } from '../../operations/cluster/completion-names.ts';
import { COMPLETION_SCRIPTS, SHELLS, type Shell } from '../args/completion-scripts.ts';

/** What a shell is answered with: an offer a line, a tab between the word and what it is. */
export const answer = async (
  typed: readonly string[],
  entries: readonly CommandEntry[],
  here: CompletionPorts,
): Promise<string> =>
  (await completionsFor(typed, entries, knownNames(here))).map(({ word, summary }) => `${word}\t${summary}\n`).join('');

/** The command over the list of all of them, itself among them. */
export const completionOf = (entries: readonly CommandEntry[]): Command =>
  defineCommand({
    positionals: { shell: 'one' },
    examples: ['eval "$(belt completion bash)"', 'eval "$(belt completion zsh)"', 'belt completion fish | source'],
    async run(ctx, args) {
      if (args.shell === 'words') return ctx.ui.raw('stdout', await answer(args.rest, entries, ctx.ports));
      if (!SHELLS.includes(args.shell as Shell))
        throw new BeltError('usage', `Unsupported shell '${args.shell}': must be one of ${SHELLS.join(', ')}`, {
          hint: cmd`belt completion bash`,
        });
      ctx.ui.raw('stdout', COMPLETION_SCRIPTS[args.shell as Shell]);
    },
  });
