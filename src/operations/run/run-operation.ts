/** The wrapper around every operation that the CLI or the library starts. It loads only the modules that one requires. */
import { isBeltError, NO_SWARM } from '../../errors.ts';
import { withCommandJournal } from '../../workspace/command-journal.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { definitionOf } from './definitions.ts';

const noticeSwarm = () => import('../hosts/notice-swarm.ts');

export const usesToken = ({ command, ports }: Workspace): boolean =>
  definitionOf(command).takesToken === true && Boolean(ports.env['BELT_TOKEN']);

/** Runs `act` as the operation `ws.command`, by its definition. A dry run can reject with `DryRun`. */
export async function runOperation<T>(ws: Workspace, act: (ws: Workspace) => Promise<T>): Promise<T> {
  // CI systems pass a missing secret as an empty value.
  if (ws.ports.env['BELT_TOKEN'] === '' && definitionOf(ws.command).takesToken)
    ws.tell('stack_warning', 'BELT_TOKEN is set but empty, so it is ignored. Check that this job can read the secret.');

  if (!usesToken(ws)) return runOnCluster(ws, act);
  const { withToken } = await import('../tokens/use-token.ts');
  return withToken(ws, ({ env }, choice) => runOnCluster(ws.with(choice, { env }), act));
}

async function runOnCluster<T>(ws: Workspace, act: (ws: Workspace) => Promise<T>): Promise<T> {
  const { inventory, precedesSwarm, movesContext } = definitionOf(ws.command);
  if (inventory !== 'cached')
    await (await import('../../workspace/inventory/refresh.ts')).refreshBeforeCommand(ws, inventory);

  const result = await withCommandJournal(ws, () => act(ws)).catch(async (error: unknown) => {
    if (isBeltError(error) && error.reason === NO_SWARM) throw await (await noticeSwarm()).pointToAdoption(ws, error);
    if (isBeltError(error, 'no_quorum')) throw (await noticeSwarm()).pointToDetach(ws, error);
    throw error;
  });

  if (precedesSwarm) await (await noticeSwarm()).warnOfUnmanagedSwarm(ws);
  if (movesContext && !ws.choice.dryRun) await (await import('../docker/docker-context.ts')).refreshContext(ws);
  return result;
}
