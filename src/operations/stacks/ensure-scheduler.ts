/** The precondition of `belt.schedule` and `belt.autoscale`. */
import { extensionOf, type StackFile } from '../../planning/stacks/compose.ts';
import { readInstallation } from '../../swarm/controller/record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { validPolicy } from '../../planning/autoscaling/labels.ts';

/** Installs the controller, after asking, if the file has a scheduled job. Throws `protected` if that is declined. */
export async function ensureScheduler(ws: Workspace, file: StackFile, dryRun: boolean): Promise<void> {
  if (!Object.values(file.services).some((service) => extensionOf(service).role === 'scheduled'))
    return warnOfFixedReplicas(ws, file);
  if (ws.choice.grant !== undefined) {
    if ((await withSwarm(ws, ws.cluster(), readInstallation)) === null)
      ws.tell(
        'stack_warning',
        'Scheduled jobs do not run until an operator installs the controller: belt controller install --no-heal',
      );
  } else if (!dryRun)
    await (await import('../controller/ensure-controller.ts')).ensureController(ws, { purpose: 'run scheduled jobs' });
  else if ((await withSwarm(ws, ws.cluster(), readInstallation)) === null)
    ws.tell('stack_note', 'The deployment installs the controller on the managers to run scheduled jobs');
}

/** The operator chooses whether the controller also gets cloud credentials, and may run it elsewhere. */
async function warnOfFixedReplicas(ws: Workspace, { services }: StackFile): Promise<void> {
  if (Object.values(services).every(({ deploy }) => validPolicy(deploy.labels) === null)) return;
  if ((await withSwarm(ws, ws.cluster(), readInstallation)) === null)
    ws.tell(
      'stack_warning',
      'Services scale only while a controller runs. To install one, run belt controller install.',
    );
}
