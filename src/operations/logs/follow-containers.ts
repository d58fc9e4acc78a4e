/** Follows the logs of a service's current and future containers. */
import { asBeltError, isBeltError } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { findContainers, hasExited, type ServiceContainer } from '../engines/find-service.ts';
import { readContainerLog } from './container-log.ts';
import { type LogQuery, matches } from './log-query.ts';
import type { OnLines } from './merge-logs.ts';
import { pausePoll } from '../../concurrency/poll.ts';

export const FOLLOWED_MAX = 200;
/** How often new tasks are looked for. */
const RESCAN_MS = 2_000;

interface FollowRequest {
  readonly target: string;
  readonly query: LogQuery;
  readonly containers: readonly ServiceContainer[];
  /** The time of the last line that was read, by task ID. */
  readonly positions: Map<string, string>;
}

/** Ends only with an error. The caller has already read the logs of the `containers` that have exited. */
export async function followContainers(
  ws: WorkspaceView,
  swarm: Swarm,
  { target, query, containers: initial, positions }: FollowRequest,
  onLines: OnLines,
): Promise<never> {
  const following = new Set<string>();
  const ended = new Set(initial.filter(hasExited).map(({ task }) => task.ID));

  const follow = async (container: ServiceContainer): Promise<void> => {
    const { name, task } = container;
    const position = positions.get(task.ID);
    const since = position ?? query.since;
    const tail = position === undefined && initial.some((one) => one.task.ID === task.ID) ? query.lines : null;
    following.add(task.ID);
    try {
      for await (const batch of readContainerLog(swarm, container, { since, tail, follow: true, signal: ws.signal })) {
        const lines = batch.filter(({ time }) => time > since);
        const last = lines.at(-1);
        if (last !== undefined) positions.set(task.ID, last.time);
        await onLines(lines.filter((line) => matches(query, line)));
      }
      if (hasExited(container)) ended.add(task.ID);
    } catch (error) {
      if (task.DesiredState !== 'running') ended.add(task.ID);
      else if (!ws.signal.aborted)
        ws.tell('agent_problem', `Failed to read the log of ${name}, retrying: ${asBeltError(error).message}`);
    } finally {
      following.delete(task.ID);
    }
  };

  for (let containers = initial; ;) {
    for (const container of containers.toReversed()) {
      if (ended.has(container.task.ID) || following.has(container.task.ID)) continue;
      if (following.size < FOLLOWED_MAX) void follow(container);
      else ws.tell('not_needed', `Following only ${FOLLOWED_MAX} tasks. Select one with SERVICE.SLOT.`);
    }
    await pausePoll(RESCAN_MS, ws.signal);

    // Running streams continue while the managers do not answer.
    containers = (await findContainers(swarm, target).catch(() => requireAccess(swarm)))?.containers ?? containers;
    const current = new Set(containers.map(({ task }) => task.ID));
    for (const known of [ended, positions]) for (const id of known.keys()) if (!current.has(id)) known.delete(id);
  }
}

/** Throws `certificate` if the managers reject this caller, for example because its deploy token was revoked. */
async function requireAccess(swarm: Swarm): Promise<null> {
  await swarm.recount().catch((error: unknown) => {
    if (isBeltError(error, 'certificate')) throw error;
  });
  return null;
}
