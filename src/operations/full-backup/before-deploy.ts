/** `belt deploy --backup`. */
import { cmd, BeltError } from '../../errors.ts';
import { contentFile, type MissingPart } from '../../planning/backups/manifest.ts';
import { STACK_LABEL } from '../../planning/docker/objects.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import { readWorkload } from '../../swarm/tasks/read-workload.ts';
import { stacksUsing } from '../../planning/backups/migrations.ts';
import { takeFullBackup } from './create-backup.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';

/** Takes a backup, and throws `failed` unless it has all data of the stack. Other stacks' failures only warn. */
export async function backUpBeforeDeploy(ws: Workspace, stack: string): Promise<void> {
  const { entry, to } = await takeFullBackup(ws.with({ proposed: undefined }), {
    recipients: [],
    full: false,
    cold: false,
  });
  const { id, missing, data } = entry.manifest;

  const workload = await withSwarm(ws, ws.cluster(), readWorkload);
  const services = new Set(workload.services.flatMap(({ id, labels }) => (labels[STACK_LABEL] === stack ? id : [])));
  const nodes = workload.nodes.filter((node) =>
    workload.tasks.some((task) => task.node === node.id && services.has(task.service)),
  );
  const isOwn = ({ part, name, node }: MissingPart): boolean => {
    if (part === 'node') return node === null || nodes.some(({ hostname }) => hostname === node);
    // Data that no service names may be the stack's anonymous volume, or a volume that it is about to mount.
    const users = stacksUsing(name ?? '', workload);
    return part === 'data' && (users.length === 0 || users.includes(stack));
  };
  const failures = [
    ...missing.filter(isOwn).map(({ why }) => why),
    ...data.flatMap(({ content }) => entry.damage.get(contentFile(content)) ?? []),
  ];
  if (failures.length > 0)
    throw new BeltError(
      'failed',
      `Stack ${stack} was not deployed, because its backup failed.\n${listSome(failures, 0, '\n')}`,
      {
        hint: cmd`belt backup show ${id}`,
      },
    );

  for (const { why } of missing) ws.tell('stack_warning', why);
  ws.tell('backup_note', `Backup ${id} in ${to} has the data from before this deployment`);
}
