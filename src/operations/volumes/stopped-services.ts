/** What happens to the services that a move or restore has stopped, when the command fails. */
import { withConsequence } from '../../errors.ts';
import { type Command, formatCommand } from '../../hint.ts';
import type { Service } from '../../planning/tasks/workload.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { tryUndo } from './volume-access.ts';

export interface StoppedServices {
  readonly services: readonly Service[];
  /** The command that completes the work, and starts the services. */
  readonly resume: Command;
  /** Starts the services. Resolves with a sentence that reports it, or with null if that would endanger the data. */
  readonly restart: (swarm: Swarm, signal: AbortSignal) => Promise<string | null>;
}

export const startingOn = (node: string): string => `The data is in place on ${node}, and its services are starting.`;

/** Starts the services if that is safe, also after Ctrl-C. Returns the error to throw, which says if they stay stopped. */
export async function restartAfter(
  ws: Workspace,
  error: unknown,
  { services, resume, restart }: StoppedServices,
): Promise<unknown> {
  let report = null as string | null;
  const hasRun = await tryUndo(ws, async (swarm, signal) => {
    report = await restart(swarm, signal);
  });

  const names = services.flatMap(({ name, mode }) => (mode === 'job' ? [] : name)).join(', ');
  if (names === '') return error;
  if (report !== null) {
    ws.tell('work_moves', report);
    return error;
  }

  const state = hasRun ? `To protect the data, belt leaves ${names} stopped` : `Failed to start ${names} again`;
  return withConsequence(error, `${state}. To resume, run: ${formatCommand(resume)}`);
}
