/** The restore of `belt driver test`: a backup, the loss of every machine, and `belt backup restore --create`. */
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError } from '../../errors.ts';
import { throwFailure } from '../../machines/outcome-error.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { takeFullBackup } from '../backup/create/create-backup.ts';
import { restoreFromBackup } from '../recovery/restore/restore-cluster.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';

const POLL_MS = 3_000;

/** The machines' records stay, as after a deletion in the cloud's console. */
async function loseMachines(ws: Workspace, { driver: { name }, timeoutMs }: ResolvedRequest): Promise<void> {
  const driver = await ws.driver(name);
  const { tag, state } = ws.cluster();
  const ids = Object.values(state.machines).map(({ id }) => id);
  throwFailure(await driver.destroy(ids, ws.signal));

  const areGone = async (): Promise<boolean> => (await driver.list(tag, ws.signal)).length === 0;
  if (!(await pollUntil(areGone, Boolean, { forMs: timeoutMs, everyMs: POLL_MS }, ws.signal)))
    throw new BeltError('timeout', `${name} still lists the destroyed machines`);
}

export async function loseAndRestore(ws: Workspace, asked: ResolvedRequest): Promise<void> {
  const { entry } = await takeFullBackup(ws, { recipients: [], full: false, cold: false });
  const { id, missing } = entry.manifest;
  if (missing.length > 0)
    throw new BeltError('failed', `The backup is incomplete: ${missing.map(({ why }) => why).join('; ')}`);

  await ws.during('remove', 'destroying the machines', null, () => loseMachines(ws, asked));

  const request = { id, force: false, create: true, managers: [], withoutServices: false, timeoutMs: asked.timeoutMs };
  const { failure } = await restoreFromBackup(ws.with({}), request);
  if (failure !== null) throw failure;
}
