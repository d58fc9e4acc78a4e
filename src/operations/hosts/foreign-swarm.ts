/** Protects a swarm that belt did not create. Uninstalling belt from its last manager would erase it. */
import * as v from 'valibot';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { listSome } from '../../planning/volumes/messages.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import { nonDestroyingDrivers } from '../../workspace/machines.ts';
import { agentCache, engineSpec, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { Machine } from '../../machines/machine.ts';
import { readAdoption } from '../../state/adoption.ts';

export interface DissolveChoice {
  /** Accept that a swarm which belt did not create is erased. */
  readonly dissolve?: boolean | undefined;
  /** Continue if the managers do not answer, unless this directory or the hosts show that the swarm is foreign. */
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
  if (!managers.every(({ name }) => names.includes(name))) return;
  const { isForeign } = readAdoption(cluster.files);
  if (!isForeign && (await nonDestroyingDrivers(ws, managers)).size === 0) return;
  if ((await engineSpec(ws)).kind !== 'docker') return;
  const lost = await withSwarm(ws, cluster, (swarm) => foreignContents(swarm, cluster.state.cluster.createdAt)).catch(
    failureIn,
  );
  if (lost === null) return;
  // An interrupted adoption may have a manager that this directory has not heard of.
  const suspects = managers.length > 0 ? managers : names.flatMap((name) => cluster.state.machines[name] ?? []);
  const isKnown = !isBeltError(lost) || (isForeign && managers.length > 0) || (await predatesBelt(ws, suspects));
  if (!isKnown && (force || dissolve || managers.length === 0)) return;
  const contents = isBeltError(lost) ? ', with its services, secrets and configs' : lost;
  const message =
    isBeltError(lost) && !isKnown
      ? `Cannot check whether belt created this swarm, which would be erased: ${lost.message}`
      : `belt did not create this swarm. Removing its managers stops every task and erases the swarm${contents}.`;
  if (dissolve) return ws.tell('work_ends', message);
  throw new BeltError('refused', message, {
    hint: {
      commands: [cmd`belt cluster detach ${cluster.name} --dry-run`],
      text: 'To keep the swarm running, detach the cluster. To erase it, pass --dissolve.',
    },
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
    const objects = await readList(swarm, `/${kind}`, Named).catch(failureIn);
    if (isBeltError(objects)) contents += `, any ${kind} that it has`;
    else if (objects.length > 0) contents += `, its ${kind} (${listSome(objects.map(({ Spec }) => Spec.Name))})`;
  }
  return contents;
}

/** Asks the hosts over SSH, for when their agents do not answer. A host that is unreachable cannot be erased either. */
async function predatesBelt(ws: WorkspaceView, hosts: readonly Machine[]): Promise<boolean> {
  const { inspectAll } = await import('./host-shells.ts');
  return (await inspectAll(ws, hosts)).some((one) => one.ok && one.value.predatesBelt);
}
