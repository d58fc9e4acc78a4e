/** Runs on a manager before the controller is installed there, to find what would make it fail later. */
import { BeltError } from '../../errors.ts';
import { hookClaims } from '../../workspace/hooks.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { ownSetup } from './controller-secret.ts';

/** Throws if the shipped credentials, plugin or hooks do not work on this machine. */
export async function verifyAccess(ws: Workspace): Promise<void> {
  hookClaims(ws.home);
  await ws.settings();
  if (ownSetup(ws)?.heals === false) return;
  const driver = await ws.driver();
  const problems = await driver.validate(ws.signal);
  if (problems.length > 0)
    throw new BeltError('config', problems.map(({ key, message }) => `${key}: ${message}`).join('; '));
  const { tag } = ws.cluster();
  const machine = (await driver.list(tag, ws.signal)).find(({ status }) => status === 'active');
  if (machine !== undefined) await driver.verifyWrite?.(machine, tag, ws.signal);
}
