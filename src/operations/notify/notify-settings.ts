/** Reads `notify` from this computer's configuration, and gives it to the controller. */
import * as v from 'valibot';

import { configError } from '../../config/config-problem.ts';
import { type Notify, SecretUrl } from '../../config/notify-keys.ts';
import { variableName } from '../../config/variables.ts';
import { failureIn } from '../../errors.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { SecretChange } from '../controller/setup.ts';
import { NOTIFY_SECRETS } from './channel.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import { noticesRecord } from '../../swarm/notify/record.ts';
import { CONFLICTS, type RecordClient } from '../../swarm/records/cluster-record.ts';
import { whileFailing } from '../../concurrency/poll.ts';

export const NOTIFY_PURPOSE = 'send notifications';

/** The settings that this computer has. The managers keep the others, because a colleague may not have the URLs. */
export async function notifySecrets(ws: WorkspaceView): Promise<SecretChange[]> {
  const notify = ((await ws.settings()).top.notify?.value ?? {}) as Notify;
  return (['webhook', 'heartbeat'] as const).flatMap((key) => {
    const variable = variableName(key, 'notify');
    const value = ws.ports.env[variable] || notify[key];
    if (value === undefined) return [];
    if (!v.is(SecretUrl, value))
      throw configError([{ place: `$${variable}`, message: 'must be an http or https URL' }]);
    const label = `The ${key} URL (at ${new URL(value).host})`;
    // The controller redacts every stored value, so the format is not stored as a common word.
    const format = {
      name: NOTIFY_SECRETS.format,
      value: notify.format === undefined ? null : `format=${notify.format}`,
      label,
    };
    return [{ name: NOTIFY_SECRETS[key], value, label }, ...(key === 'webhook' ? [format] : [])];
  });
}

/** For `belt apply`, which has already changed the cluster, so that a failure is only a warning. */
export async function applyNotifySettings(ws: Workspace): Promise<void> {
  try {
    const secrets = await notifySecrets(ws);
    if (secrets.length === 0) return;
    const { ensureController } = await import('../controller/ensure-controller.ts');
    await ensureController(ws, { purpose: NOTIFY_PURPOSE, secrets });
    await withSwarm(ws, ws.cluster(), (swarm) => setEnabled(ws, swarm, true));
  } catch (error) {
    ws.tell(
      'controller_problem',
      `Failed to set up notifications: ${failureIn(error).message} Run: belt notify enable`,
    );
  }
}

export async function setEnabled(ws: WorkspaceView, swarm: RecordClient, isEnabled: boolean): Promise<void> {
  const update = (): Promise<unknown> =>
    noticesRecord.update(swarm, (record) => ({ ...record, isEnabled, problems: isEnabled ? record.problems : [] }));
  await whileFailing('refused', update, CONFLICTS, ws.signal);
}
