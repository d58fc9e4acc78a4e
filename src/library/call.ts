/** Defines library functions. Each checks all of its arguments before it opens a workspace. */
import { statSync } from 'node:fs';

import { BeltError, isBeltError } from '../errors.ts';
import { readSystemError } from '../workspace/hints/system-error.ts';
import { Workspace } from '../workspace/workspace.ts';
import type { Names, Workplace } from './workplace.ts';
import { runOperation } from '../operations/run/run-operation.ts';
import { DryRun } from '../workspace/propose.ts';
import type { Preview } from './preview.ts';
import { withKinds } from '../operations/run/with-kinds.ts';
import { checkedListener, checkPlace } from './check-place.ts';
import { type ArgumentsOf, type Parameter, readArguments } from './request.ts';
import { failureOf, requireSuccess } from './failed-result.ts';

type Operation<Args extends readonly unknown[], Result> = (workspace: Workspace, ...args: Args) => Promise<Result>;
type LibraryFunction<Result> = (place: Workplace, ...args: unknown[]) => Promise<Result>;

/**
 * Returns a function that runs `act` as the command `name`. `parameters` check the arguments that follow the place. The
 * function rejects with `usage` if any argument is invalid.
 */
export function libraryFunction<const List extends readonly Parameter[], Result>(
  name: string,
  parameters: List,
  act: Operation<ArgumentsOf<List>, Result>,
  { dryRun = false } = {},
): LibraryFunction<Result> {
  return async (place, ...given) => {
    checkPlace(place);
    const args = readArguments(parameters, given);
    const run = async (ws: Workspace): Promise<Result> => {
      const result = await act(ws, ...args);
      return requireSuccess(result, failureOf(result));
    };
    return await on(place, name, run, { dryRun });
  };
}

/** Like {@link libraryFunction} with `--dry-run`. The function returns the plan that `act` ends with. */
export function previewFunction<const List extends readonly Parameter[]>(
  name: string,
  parameters: List,
  act: Operation<ArgumentsOf<List>, unknown>,
): LibraryFunction<Preview> {
  const plan = async (ws: Workspace, ...args: ArgumentsOf<List>): Promise<Preview> => {
    try {
      await act(ws, ...args);
      return { steps: [], warnings: [], refused: false };
    } catch (error) {
      if (!(error instanceof DryRun)) throw error;
      const { steps, warnings = [], refused = false } = error.preview;
      return { steps, warnings, refused };
    }
  };
  return libraryFunction<List, Preview>(name, parameters, plan, { dryRun: true });
}

/** Runs `act` as the command `name`. An aborted signal rejects with `interrupted`, as Ctrl-C does for a command. */
export async function on<T>(
  place: Workplace,
  name: string,
  act: Operation<[], T>,
  { dryRun = false } = {},
): Promise<T> {
  const { folder, cluster, driver, env, listener, allowDataLoss, acceptUnpaused } = place;
  // belt would otherwise find the project of a parent directory, and act on that one's cluster.
  if (folder !== undefined && statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true)
    throw new BeltError('usage', `Folder ${folder} not found`);

  // Many calls can share the caller's signal. Listeners on a derived one do not count towards its limit.
  const signal = place.signal instanceof AbortSignal ? AbortSignal.any([place.signal]) : place.signal;
  const stop = new AbortController();
  const end = (): void => stop.abort(new BeltError('interrupted', 'interrupted', { cause: signal?.reason }));
  if (signal?.aborted === true) end();
  signal?.addEventListener('abort', end, { once: true });

  const ports = { cwd: folder ?? process.cwd(), env: env ?? process.env, now: Date.now, signal: stop.signal };
  try {
    stop.signal.throwIfAborted();
    const ws = new Workspace(
      withKinds(ports),
      checkedListener(listener),
      { cluster, driver, allowDataLoss, acceptUnpaused, dryRun },
      name,
    );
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
  const { withSelected } = await import('../operations/machines/select-names.ts');
  return (await withSelected(workspace, { ranges: listOf(names) })).ranges;
}
