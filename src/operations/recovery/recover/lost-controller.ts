/** Installs the controller again after the last managers that had it were lost, together with its secrets. */
import { failureIn, isBeltError } from '../../../errors.ts';
import { readHealth, readInstallation } from '../../../swarm/controller/record.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { scheduleSecrets } from '../../backup-schedules/resume-schedules.ts';
import type { DestinationChoice } from '../../backup-store/destination.ts';
import { findBackup } from '../../backup-store/list-backups.ts';
import { openState } from '../../backup/inspect-backups.ts';
import { installController } from '../../controller/install-controller.ts';
import { type ControllerSetup, DEFAULT_SETUP, parseSetup } from '../../controller/setup.ts';

/** Whether the controller is installed, but none of the current managers has it. Requires quorum. */
export async function isControllerLost(swarm: Swarm): Promise<boolean> {
  const installation = await readInstallation(swarm);
  if (installation === null) return false;

  const { voters } = await swarm.survey();
  return !voters.some(({ name, id }) => installation.managers[name] === id);
}

/** Only a backup still has the controller's hook, variables and notification URLs. */
async function savedSetup(ws: Workspace, backups: DestinationChoice): Promise<ControllerSetup | null> {
  const read = async (): Promise<unknown> => {
    const found = await findBackup(ws, { ...backups, id: 'latest', purpose: 'open' });
    return found.format === 'backup' ? (await openState(ws, found, false)).setup.controller : null;
  };
  const saved = await read().catch(failureIn);
  if (saved != null && !isBeltError(saved)) return parseSetup(saved);

  ws.tell(
    'controller_problem',
    "No backup has the controller's setup. Set its hook, variables and notifications again.",
  );
  return null;
}

export async function reinstallController(ws: Workspace, backups: DestinationChoice): Promise<void> {
  const recorded = await withSwarm(ws, ws.cluster(), async (swarm) => {
    const installation = await readInstallation(swarm);
    return installation && { ...installation, heals: (await readHealth(swarm, installation)).heals };
  });
  if (recorded === null) return;

  const { heals, everyMs, drainMs } = recorded;
  const base = (await savedSetup(ws, backups)) ?? DEFAULT_SETUP;
  const secrets = await scheduleSecrets(ws, backups);
  await installController(ws, { base, heals, everyMs, drainMs, secrets, confirmed: true });
}
