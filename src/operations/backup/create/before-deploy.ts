/** `belt deploy --backup`. */
import { cmd, BeltError } from '../../../errors.ts';
import { coverDeployment, type DeployCoverage, pathsToSave } from '../../../planning/backups/deploy-coverage.ts';
import type { StackFile } from '../../../planning/stacks/compose.ts';
import { listSome } from '../../../planning/volumes/messages.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { takeFullBackup } from './create-backup.ts';

/**
 * Takes a backup, and throws `failed` unless it has all data that the stack mounts now or with `file`. Other stacks'
 * failures only warn.
 */
export async function backUpBeforeDeploy(ws: Workspace, stack: string, file: StackFile): Promise<void> {
  const { entry, to, view } = await takeFullBackup(ws.with({ journal: undefined }), {
    recipients: [],
    full: false,
    cold: false,
    paths: pathsToSave(file),
  });
  const { id, missing, warnings } = entry.manifest;

  const { saved, exempt, failures }: DeployCoverage =
    view === null
      ? { saved: [], exempt: [], failures: missing.map(({ why }) => why) }
      : coverDeployment(stack, file, entry, view);
  if (failures.length > 0)
    throw new BeltError(
      'failed',
      `Stack ${stack} was not deployed, because its backup failed.\n${listSome(failures, 0, '\n')}`,
      { hint: cmd`belt backup show ${id}` },
    );

  for (const warning of [...missing.map(({ why }) => why), ...warnings]) ws.tell('stack_warning', warning);

  const content = saved.length === 0 ? `no data of stack ${stack}` : `${listSome(saved)} from before this deployment`;
  ws.tell('backup_note', `Backup ${id} in ${to} has ${content}`);
  for (const [why, own] of Map.groupBy(exempt, (one) => one.why))
    ws.tell('backup_note', `Not in the backup (${why}): ${own.map(({ name }) => name).join(', ')}`);
}
