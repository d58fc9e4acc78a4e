/** Reads and checks a cluster file for `plan` and `apply`. */
import { type Conflict, type Edit, readDeclared } from '../declaration/declared.ts';
import { KINDS } from '../resources/kinds.ts';
import { type EarlyRead, readAhead, recordReads } from '../../workspace/read-ahead.ts';
import { followSettings } from '../../workspace/inventory/follow-settings.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { type GroupContext, openFileContext } from '../groups/context.ts';
import { refuseLostRegions } from './lost-regions.ts';
import { refuseUndoneRecoveries } from './undone-recoveries.ts';

/** What a plan reads from the managers, and the lease that follows it. */
const PLANNING_READS: readonly EarlyRead[] = [
  ...recordReads('groups', 'restores', 'load-balancers', 'proxy', 'backups', 'facts', 'lease'),
  ...recordReads('machines', 'hosts', 'controller', 'machine-settings'),
  (reader) => reader.cluster('cluster.nodes', {}),
];

/** Throws `config` or `usage` with all errors of the file, `no_quorum`, and driver errors. */
export async function openContext(ws: Workspace, file?: string, edit?: Edit): Promise<GroupContext> {
  const declared = await readDeclared(ws, file, edit);
  const settings = await declared.ws.settings();
  // The file may change the login on a bastion, through which the managers are read.
  await followSettings(declared.ws);
  await readAhead(declared.ws, PLANNING_READS);

  const conflicts: Conflict[] = [];
  for (const { schema } of KINDS) conflicts.push(...((await schema?.conflicts?.(declared, settings)) ?? []));
  const context = await openFileContext(declared, conflicts);
  await refuseLostRegions(context);
  const reverted = await refuseUndoneRecoveries(context, declared);
  return { ...context, facts: { ...context.facts, ...reverted } };
}
