/** Finds the anonymous volumes that a service's tasks have, or that its image would give them. */
import * as v from 'valibot';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { keptVolume, mountsOf } from '../../planning/stacks/anonymous.ts';
import { type LiveService, type LiveTask, shortName } from '../../planning/stacks/live.ts';
import { replacedName } from '../../planning/volumes/restore.ts';
import { cleanPath } from '../../planning/volumes/storage-kinds.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { ImageVolumes } from '../engines/local-image.ts';
import type { VolumeAccess } from './volume-access.ts';
import { pullOn } from '../engines/docker-stack.ts';
import { readLostNodes } from '../../swarm/nodes/read-liveness.ts';
import { isAgentDown } from '../../planning/nodes/liveness.ts';

/** An anonymous volume of a running task, and the named volume that takes its data. */
export interface Carry {
  readonly service: string;
  readonly node: string;
  readonly target: string;
  readonly anonymous: string;
  readonly volume: string;
}

const Container = v.object({
  Mounts: v.nullish(
    v.array(v.object({ Type: v.string(), Name: v.optional(v.string(), ''), Destination: v.string() })),
    [],
  ),
});

const get = (swarm: Swarm, node: string, path: string): Promise<unknown> =>
  swarm.engineOn(swarm.endpoint(node), { method: 'GET', path });

function whyUnanswered(node: NodeRow | undefined, answer: unknown): string {
  if (isAgentDown(node)) return "belt's agent is down, but Docker still lists the task";
  return isBeltError(answer) ? answer.message : 'Docker returned an invalid response';
}

/** Throws `refused` if a node does not answer, unless Docker has lost it too. With `sample`, only one task is inspected. */
export async function findAnonymous(
  swarm: Swarm,
  { ID, Spec }: LiveService,
  {
    tasks,
    nodes,
    sample,
  }: { readonly tasks: readonly LiveTask[]; readonly nodes: readonly NodeRow[]; readonly sample: boolean },
): Promise<Carry[]> {
  const named = mountsOf(Spec).map(({ Source }) => Source);
  const carries: Carry[] = [];
  // Another task can often answer for one whose agent is down.
  const silent = new Set(nodes.filter(isAgentDown).map(({ dockerId }) => dockerId));
  const ordered = tasks.toSorted((a, b) => Number(silent.has(a.NodeID)) - Number(silent.has(b.NodeID)));

  for (const { ServiceID, NodeID, DesiredState, Status } of ordered) {
    const id = Status.ContainerStatus?.ContainerID;
    if (ServiceID !== ID || DesiredState !== 'running' || !id) continue;
    const rows = nodes.filter(({ dockerId }) => dockerId === NodeID);
    const node = rows[0]?.name;
    if (!sample && Status.State === 'running' && node === undefined)
      throw new BeltError(
        'refused',
        `Cannot check whether service ${Spec.Name} has data in a volume, because belt does not manage its node (${NodeID})`,
        {
          hint: {
            commands: [cmd`belt swarm adopt --help`],
            text: 'Adopt the node, label the service belt.data=disposable, or pass --allow-data-loss.',
          },
        },
      );
    if (node === undefined || (await readLostNodes(swarm, rows)).has(NodeID)) continue;
    const answer = await get(swarm, node, `/containers/${encodeURIComponent(id)}/json`).catch(failureIn);
    // The container has been removed since the tasks were listed.
    if (isBeltError(answer, 'engine') && !answer.retryable) continue;
    const container = v.safeParse(Container, isBeltError(answer) ? null : answer);
    if (!container.success)
      throw new BeltError(
        'refused',
        `Cannot check whether service ${Spec.Name} has data in an anonymous volume on ${node}: ${whyUnanswered(rows[0], answer)}`,
        {
          machine: node,
          cause: answer,
          hint: { commands: [cmd`belt doctor`], text: 'To continue without that data, pass --allow-data-loss.' },
        },
      );
    for (const { Type, Name, Destination } of container.output.Mounts)
      if (Type === 'volume' && /^[0-9a-f]{64}$/.test(Name) && !named.includes(Name))
        carries.push({
          service: shortName(Spec),
          node,
          target: cleanPath(Destination),
          anonymous: Name,
          volume: keptVolume(Spec.Name, Destination),
        });
    // The tasks of a service have the same mounts.
    if (sample || carries.length === 0) break;
  }
  return carries;
}

/** How many nodes are asked about an image. A node that has just failed is still listed as ready. */
const INSPECTIONS_MAX = 5;

/**
 * The `VOLUME` paths of a registry's image, read on the first of `nodes` that has or can pull it. Empty if none can. The
 * tasks then fail, or the release finds their volumes after its rollout. Throws `refused` if no node answers.
 */
export async function imageVolumesOn(
  ws: Workspace,
  swarm: Swarm,
  nodes: readonly string[],
  image: string,
  pull: boolean,
): Promise<string[]> {
  const inspect = async (node: string): Promise<string[] | 'missing' | 'unknown'> => {
    const answer = await get(swarm, node, `/images/${encodeURI(image)}/json`).catch(failureIn);
    if (isBeltError(answer)) return answer.code === 'engine' && !answer.retryable ? 'missing' : 'unknown';
    const parsed = v.safeParse(v.object({ Config: ImageVolumes }), answer);
    return parsed.success ? parsed.output.Config : 'unknown';
  };
  let isMissing = false;
  for (const node of nodes.slice(0, INSPECTIONS_MAX)) {
    let found = await inspect(node);
    if (found === 'missing' && pull && !isMissing) {
      await ws.during('copy', `pulling ${image} on ${node}`, null, () => pullOn(ws, swarm, node, image));
      found = await inspect(node);
    }
    if (Array.isArray(found)) return found;
    isMissing ||= found === 'missing';
  }
  if (isMissing || !pull || nodes.length === 0 || ws.choice.allowDataLoss) return [];
  throw new BeltError('refused', `Cannot check whether image ${image} declares a volume, because no node answered`, {
    hint: { commands: [cmd`belt swarm nodes`], text: 'To deploy without that check, pass --allow-data-loss.' },
  });
}

/** Throws `refused` before anything is pinned, because {@link carryData} requires SSH. */
export function refuseCarriesOfToken({ choice }: Workspace, [first]: readonly Carry[]): void {
  if (first === undefined || choice.grant === undefined || choice.allowDataLoss) return;
  throw new BeltError(
    'refused',
    `A deploy token cannot keep the anonymous volume of service ${first.service} on ${first.node}`,
    {
      machine: first.node,
      hint: {
        commands: [cmd`belt stack token --help`],
        text: "Run this command once with the cluster's folder, or pass --allow-data-loss.",
      },
    },
  );
}

/** Renames each anonymous volume's data into its named volume. The tasks keep running. */
export async function carryData(ws: Workspace, access: VolumeAccess, carries: readonly Carry[]): Promise<void> {
  for (const [name, own] of Map.groupBy(carries, ({ node }) => node)) {
    // An operator without the SSH key can deploy, but cannot rename volumes.
    await using node = await access.open(name).catch((cause: unknown) => {
      const message = `Failed to keep the anonymous volumes on ${name}: ${failureIn(cause).message}`;
      if (ws.choice.allowDataLoss) return void ws.tell('stack_warning', message);
      throw new BeltError('refused', message, {
        machine: name,
        cause,
        hint: 'To continue without that data, pass --allow-data-loss.',
      });
    });
    if (node === undefined) continue;
    for (const { anonymous, volume } of own) {
      const keepAs = await node.freeName(replacedName(volume));
      await node.carry(anonymous, volume, keepAs);
      if ((await node.describe(keepAs)).hasData)
        ws.tell('stack_warning', `Volume ${volume} on ${name} already had data, which is kept in ${keepAs}`);
    }
  }
}
