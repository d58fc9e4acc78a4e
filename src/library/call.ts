/** Runs one library call: its workspace, its cancellation and its errors. */
import { BeltError, isBeltError } from '../errors.ts';
import { withSelected } from '../operations/machines/select-names.ts';
import { completeListener } from '../workspace/listener.ts';
import { readSystemError } from '../workspace/hints/system-error.ts';
import { Workspace } from '../workspace/workspace.ts';
import type { Names, Workplace } from './workplace.ts';
import { runOperation } from '../operations/run/run-operation.ts';

/** Runs `act` as the command `name`. An aborted signal rejects with `interrupted`, as Ctrl-C does for a command. */
export async function on<T>(place: Workplace, name: string, act: (workspace: Workspace) => Promise<T>): Promise<T> {
  const { folder, cluster, driver, env, signal, listener, allowDataLoss } = place;
  const stop = new AbortController();
  const end = (): void => stop.abort(new BeltError('interrupted', 'interrupted', { cause: signal?.reason }));
  if (signal?.aborted === true) end();
  signal?.addEventListener('abort', end, { once: true });
  const ports = { cwd: folder ?? process.cwd(), env: env ?? process.env, now: Date.now, signal: stop.signal };
  try {
    stop.signal.throwIfAborted();
    const ws = new Workspace(ports, completeListener(listener), { cluster, driver, allowDataLoss, proposed: [] }, name);
    return await runOperation(ws, act);
  } catch (error) {
    throw stop.signal.aborted && !isBeltError(error) ? stop.signal.reason : readSystemError(error);
  } finally {
    signal?.removeEventListener('abort', end);
  }
}

export const listOf = (names: Names): readonly string[] => (typeof names === 'string' ? [names] : names);

/** The ranges in `names`, with selectors such as `@role=worker` resolved. */
export async function rangesOf(workspace: Workspace, names: Names): Promise<readonly string[]> {
  return (await withSelected(workspace, { ranges: listOf(names) })).ranges;
}
