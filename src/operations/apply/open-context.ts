/** Reads and checks a cluster file for `plan` and `apply`. */
import { type Conflict, type Edit, readDeclared } from '../declaration/declared.ts';
import { KINDS } from '../resources/kinds.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type GroupContext, openFileContext } from '../groups/context.ts';

/** Throws `config` or `usage` with all errors of the file, `no_quorum`, and driver errors. */
export async function openContext(ws: Workspace, file?: string, edit?: Edit): Promise<GroupContext> {
  const declared = await readDeclared(ws, file, edit);
  const settings = await declared.ws.settings();

  const conflicts: Conflict[] = [];
  for (const { schema } of KINDS) conflicts.push(...((await schema?.conflicts?.(declared, settings)) ?? []));
  return openFileContext(declared, conflicts);
}
