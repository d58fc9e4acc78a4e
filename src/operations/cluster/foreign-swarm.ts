/** Protects a swarm that belt did not create. Uninstalling belt from its last manager would erase it. */
import * as v from 'valibot';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import { forgettingDrivers } from '../../workspace/machines.ts';
import { agentCache, engineSpec, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

export interface DissolveChoice {
  /** Accept that a swarm which belt did not create is erased. */
  readonly dissolve?: boolean | undefined;
  /** Continue if the managers cannot report who created the swarm. */
  readonly force: boolean;
}

const Created = v.object({ CreatedAt: v.string() });
const Named = v.object({ Spec: v.object({ Name: v.string() }) });

/** Throws `refused` if `names` are all the managers of such a swarm. With `dissolve`, warns about what is lost. */
export async function guardForeignSwarm(
  ws: WorkspaceView,
  names: readonly string[],
  { dissolve, force }: DissolveChoice,
): Promise<void> {
  const cluster = ws.cluster();
  const managers = agentCache(cluster.files).managers.flatMap(({ name }) => cluster.state.machines[name] ?? []);
  if (!managers.every(({ name }) => names.includes(name)) || (await forgettingDrivers(ws, managers)).size === 0) return;
  if ((await engineSpec(ws)).kind !== 'docker') return;
  const lost = await withSwarm(ws, cluster, (swarm) => foreignContents(swarm, cluster.state.cluster.createdAt)).catch(
    failureIn,
  );
  if (lost === null || (isBeltError(lost) && (force || dissolve))) return;
  const message = isBeltError(lost)
    ? `Cannot check whether belt created this swarm, which would be erased: ${lost.message}`
    : `belt did not create this swarm. Removing its managers stops every task and erases the swarm${lost}.`;
  if (dissolve) return ws.tell('work_ends', message);
  throw new BeltError('refused', message, {
    hint: { commands: [cmd`belt swarm status`], text: 'To erase the swarm, pass --dissolve.' },
  });
}

/** What the swarm contains, as the end of a sentence. Null if belt created it. */
async function foreignContents(swarm: Swarm, clusterCreatedAt: string): Promise<string | null> {
  const { engines, adopted } = await swarm.cluster('cluster.status', {});
  if (engines === null || adopted === false) return null;
  if (adopted === undefined) {
    const found = await swarm.engine({ method: 'GET', path: '/swarm' });
    if (v.is(Created, found) && Date.parse(found.CreatedAt) >= Date.parse(clusterCreatedAt)) return null;
  }
  let contents = '';
  for (const kind of ['services', 'secrets', 'configs']) {
    const objects = await readList(swarm, `/${kind}`, Named).catch(() => []);
    if (objects.length > 0) contents += `, its ${kind} (${listSome(objects.map(({ Spec }) => Spec.Name))})`;
  }
  return contents;
}
