/** Keeps a release from starting services on data whose restore has not finished. */
import { BeltError } from '../../errors.ts';
import type { StackFile } from '../../planning/stacks/compose.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { dataUses } from '../../planning/stacks/pins.ts';
import { knownRestores } from '../../workspace/unfinished-restore.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { unfinishedRestores, restoreRefusal } from '../../planning/recovery/unfinished.ts';

/** Throws `refused`, unless an operator allows data loss. Returns the data whose restore the release then ends. */
export async function checkRestores(
  ws: Workspace,
  swarm: Swarm,
  { stack, file }: { readonly stack: string; readonly file: StackFile },
): Promise<string[]> {
  const names = dataUses(file, stack).flatMap((use) => use.names);
  const [unfinished] = unfinishedRestores(await knownRestores(ws, swarm), names);
  if (unfinished === undefined) return [];
  if (ws.choice.grant !== undefined)
    throw new BeltError('refused', unfinished.message, { hint: 'Ask an operator to finish the restore.' });
  if (ws.choice.allowDataLoss !== true)
    throw restoreRefusal(unfinished, 'To deploy without the restored data, pass --allow-data-loss.');

  if (names.length > 0)
    ws.tell(
      'stack_warning',
      `${unfinished.message}. The services start with what their nodes have in ${listSome(names)}.`,
    );
  return names;
}
