/** Keeps a release from starting services on data whose restore has not finished. */
import { BeltError } from '../../errors.ts';
import type { StackFile } from '../../planning/stacks/compose.ts';
import type { Restores } from '../../schemas/restores.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { dataUses } from '../../planning/stacks/pins.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { unfinishedRestores, restoreRefusal } from '../../planning/recovery/unfinished.ts';

/** The volumes and host paths that the file's services mount. */
export const dataNames = (file: StackFile, stack: string): string[] =>
  dataUses(file, stack).flatMap((use) => use.names);

/** Throws `refused`, unless an operator allows data loss. Returns those of `names` whose restore the release then ends. */
export function checkRestores(ws: Workspace, restores: Restores, names: readonly string[]): readonly string[] {
  const [unfinished] = unfinishedRestores(restores, names);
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
