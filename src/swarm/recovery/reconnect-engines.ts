/**
 * Repairs a worker that Docker lists as down although its engine runs. If a node registers just as its former session
 * expires, SwarmKit marks it as down and keeps the new session. Only another registration corrects that.
 */
import { eachOf } from '../../concurrency/fan-out.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import type { SwarmAccess } from '../client/access.ts';
import type { NodeRow } from '../client/nodes.ts';
import { readFleet } from '../nodes/read-fleet.ts';
import { controlEngine } from './docker-raft.ts';

/** Restarts Docker on such workers among `names`, if they are drained. The caller checks the result. */
export async function reconnectEngines(
  access: SwarmAccess,
  names: readonly string[],
  progress: (note: string) => void,
): Promise<void> {
  const { swarm } = access;
  const view = await readFleet(swarm).catch(failureIn);
  if (isBeltError(view)) return;

  const down = new Set(view.workload?.nodes.filter(({ ready }) => !ready).map(({ id }) => id));
  const isStuck = (row: NodeRow): boolean =>
    names.includes(row.name) &&
    row.role === 'worker' &&
    row.availability === 'drain' &&
    isAgentReady(row) &&
    down.has(row.dockerId ?? '');

  await eachOf(view.rows.filter(isStuck), async ({ name }) => {
    // An engine that does not answer may still be starting.
    if (isBeltError(await swarm.engineOn(swarm.endpoint(name), { method: 'GET', path: '/info' }).catch(failureIn)))
      return;
    progress(`restarting Docker on ${name}, which the managers still list as down`);
    await controlEngine(access, name, 'restart');
  });
}
