/** Runs one library call: its workspace, its cancellation and its errors. */
import { BeltError, isBeltError } from '../errors.ts';
import { refreshContext } from '../operations/docker/docker-context.ts';
import { withSelected } from '../operations/machines/select-names.ts';
import { completeListener } from '../workspace/listener.ts';
import { readSystemError } from '../workspace/hints/system-error.ts';
import { Workspace } from '../workspace/workspace.ts';
import type { Names, Workplace } from './workplace.ts';
import { withCommandJournal } from '../workspace/command-journal.ts';
import { refreshBeforeCommand } from '../workspace/inventory/refresh.ts';

/** Runs `act` in the workplace. An aborted signal rejects with `interrupted`, as Ctrl-C does for a command. */
export async function on<T>(place: Workplace, act: (workspace: Workspace) => Promise<T>): Promise<T> {
  const { folder, cluster, driver, env, signal, listener, allowDataLoss } = place;
  const stop = new AbortController();
  const end = (): void => stop.abort(new BeltError('interrupted', 'interrupted', { cause: signal?.reason }));
  if (signal?.aborted === true) end();
  signal?.addEventListener('abort', end, { once: true });
  const ports = { cwd: folder ?? process.cwd(), env: env ?? process.env, now: Date.now, signal: stop.signal };
  try {
    stop.signal.throwIfAborted();
    const ws = new Workspace(
      ports,
      completeListener(listener),
      { cluster, driver, allowDataLoss, proposed: [] },
      'program',
    );
    await refreshBeforeCommand(ws, 'current');
    return await withCommandJournal(ws, () => act(ws));
  } catch (error) {
    throw stop.signal.aborted && !isBeltError(error) ? stop.signal.reason : readSystemError(error);
  } finally {
    signal?.removeEventListener('abort', end);
  }
}

/** Like {@link on}, for a call that can change the leader. Updates the cluster's Docker context afterwards. */
export function changing<T>(place: Workplace, act: (workspace: Workspace) => Promise<T>): Promise<T> {
  return on(place, async (workspace) => {
    const result = await act(workspace);
    await refreshContext(workspace);
    return result;
  });
}

export const listOf = (names: Names): readonly string[] => (typeof names === 'string' ? [names] : names);

/** The ranges in `names`, with selectors such as `@role=worker` resolved. */
export async function rangesOf(workspace: Workspace, names: Names): Promise<readonly string[]> {
  return (await withSelected(workspace, { ranges: listOf(names) })).ranges;
}
