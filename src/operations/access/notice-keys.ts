import { failureIn } from '../../errors.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** Records which keys Docker uses. A failure is no reason to fail the caller, because the next look repeats it. */
export async function noticeDockerKeys(ws: Workspace): Promise<void> {
  const [{ noticeReplacedKeys }, { WITHDRAWALS }] = await Promise.all([
    import('./retire-keys.ts'),
    import('./ways.ts'),
  ]);
  await noticeReplacedKeys(ws, WITHDRAWALS).catch(failureIn);
}
