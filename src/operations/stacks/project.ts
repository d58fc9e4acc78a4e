/** What commands take from the Compose project in the working directory. */
import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { readLiveServices } from '../../swarm/stacks/read-stack.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { AMBIGUOUS_SERVICE } from '../engines/find-service.ts';
import { requireEngines, withEngines } from '../engines/require-engines.ts';
import { requireGranted } from './require-granted.ts';

/** The stack that `belt deploy` would deploy here. Throws `usage`, which names the `missing` argument, if there is none. */
export async function projectStack(ws: WorkspaceView, missing = 'STACK'): Promise<string> {
  requireEngines(ws);
  const loaded = await (await import('./load-project.ts')).projectName(ws).catch(failureIn);
  if (!isBeltError(loaded)) return loaded;

  throw new BeltError('usage', `Missing ${missing}, which is optional only in a Compose project. ${loaded.message}`, {
    cause: loaded,
    hint: cmd`belt ${missing === 'SERVICE' ? 'service' : 'stack'} ls`,
  });
}

/** The full names of the project's services. Throws `failed` if none is deployed. */
export async function projectServices(ws: WorkspaceView): Promise<string[]> {
  const stack = await projectStack(ws, 'SERVICE');
  requireGranted(ws, stack);
  const services = await withEngines(ws, (swarm) => readLiveServices(swarm, stack));
  if (services.length === 0)
    throw new BeltError('failed', `Stack ${stack} has no services`, { hint: cmd`belt stack ls` });
  return services.map(({ Spec }) => Spec.Name).toSorted();
}

/** Runs `act` on `SERVICE` or `SERVICE.SLOT`. If several stacks have that service, the project's is used. */
export async function onService<T>(ws: WorkspaceView, target: string, act: (target: string) => Promise<T>): Promise<T> {
  try {
    return await act(target);
  } catch (error) {
    if (!isBeltError(error) || error.reason !== AMBIGUOUS_SERVICE) throw error;
    const stack = await projectStack(ws).catch(failureIn);
    if (isBeltError(stack)) throw error;

    ws.tell('not_needed', `Using ${stack}_${target} of this project`);
    return act(`${stack}_${target}`);
  }
}
