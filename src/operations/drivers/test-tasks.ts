/**
 * Runs one task on each node of `belt driver test`, and has each fetch a page from the other over an overlay network.
 * The tasks run the agent's Node.js, so the test depends on no registry.
 */
import * as v from 'valibot';

import { within } from '../../concurrency/clock.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { BeltError, failureIn } from '../../errors.ts';
import { readTemplate } from '../../files/template.ts';
import { HOST_IMAGE, importHostImage } from '../../swarm/adoption/run-on-host.ts';
import { IN_USE, NOT_FOUND } from '../../swarm/client/engine-call.ts';
import { retryConflicts } from '../../swarm/client/conflicts.ts';
import type { NodeRow } from '../../swarm/client/nodes.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { demultiplex, openEngineStream } from '../../swarm/services/engine-stream.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** `none`: the tasks have no volumes. `write` leaves services and volumes for a backup, and `read` expects both. */
export type TaskData = 'none' | 'write' | 'read';

const NETWORK = 'belt-test';
const WAIT = { forMs: 120_000, everyMs: 2_000 } as const;
const LOG = { ms: 15_000, characters: 2_000 } as const;

const Versioned = v.object({ Version: v.object({ Index: v.number() }) });
const Tasks = v.array(
  v.object({
    CreatedAt: v.string(),
    Status: v.object({
      State: v.string(),
      Err: v.optional(v.string()),
      ContainerStatus: v.optional(v.object({ ContainerID: v.optional(v.string()) })),
    }),
  }),
);

const serviceOf = ({ name }: NodeRow): string => `${NETWORK}-${name}`;

/** A stopped service does not mount the host, which a backup would otherwise consider. */
function specOf(node: NodeRow, env: readonly string[], data: TaskData, { isRunning }: { isRunning: boolean }): object {
  const Mounts: object[] = [];
  if (isRunning) Mounts.push({ Type: 'bind', Source: '/', Target: '/host', ReadOnly: true });
  if (data !== 'none') Mounts.push({ Type: 'volume', Source: serviceOf(node), Target: '/data' });

  return {
    Name: serviceOf(node),
    Mode: { Replicated: { Replicas: isRunning ? 1 : 0 } },
    EndpointSpec: { Mode: 'dnsrr' },
    TaskTemplate: {
      ContainerSpec: {
        Image: HOST_IMAGE,
        Command: ['/opt/belt/node', '--input-type=module', '-e', readTemplate('driver-test/task.mjs')],
        Env: env,
        Mounts,
        Privileges: { SELinuxContext: { Disable: true } },
      },
      LogDriver: { Name: 'json-file' },
      Networks: [{ Target: NETWORK }],
      Placement: { Constraints: [`node.id==${node.dockerId}`] },
    },
  };
}

async function updateService(swarm: Swarm, node: NodeRow, body: object): Promise<void> {
  const path = `/services/${serviceOf(node)}`;
  await retryConflicts(async () => {
    const { Version } = v.parse(Versioned, await swarm.engine({ method: 'GET', path }));
    await swarm.engine({ method: 'POST', path: `${path}/update?version=${Version.Index}`, body });
  });
}

/** The newest first. */
async function tasksOf(swarm: Swarm, node: NodeRow): Promise<v.InferOutput<typeof Tasks>> {
  const filters = encodeURIComponent(JSON.stringify({ service: [serviceOf(node)] }));
  const tasks = v.parse(Tasks, await swarm.engine({ method: 'GET', path: `/tasks?filters=${filters}` }));
  return tasks.toSorted((a, b) => b.CreatedAt.localeCompare(a.CreatedAt));
}

async function readLog(ws: Workspace, swarm: Swarm, { name }: NodeRow, container: string): Promise<string> {
  const path = `/containers/${encodeURIComponent(container)}/logs?stdout=1&stderr=1&tail=20`;
  const stream = await openEngineStream(swarm, name, path, { signal: within(LOG.ms, ws.signal), idleMs: LOG.ms });
  let text = '';
  for await (const [, piece] of demultiplex(stream, false)) text = (text + piece).slice(-LOG.characters);
  return text.trim();
}

/** Why the node's task has not reached its peer yet, or null. */
async function problemOn(ws: Workspace, swarm: Swarm, node: NodeRow): Promise<string | null> {
  const tasks = await tasksOf(swarm, node);
  const task = tasks.find(({ Status }) => Status.State === 'running' || Status.Err) ?? tasks[0];
  if (task === undefined) return 'Docker has created no task';

  const { State, Err = '', ContainerStatus } = task.Status;
  const id = ContainerStatus?.ContainerID;
  const log = id ? await readLog(ws, swarm, node, id).catch((error: unknown) => failureIn(error).message) : '';
  if (State !== 'running') return `the task is ${State}. ${Err} ${log}`;

  const last = log.split('\n').at(-1);
  return last === 'reached' ? null : last || 'the task has printed nothing';
}

async function awaitTraffic(ws: Workspace, swarm: Swarm, nodes: readonly NodeRow[]): Promise<void> {
  const read = async (): Promise<string[]> => {
    const found: string[] = [];
    for (const node of nodes) {
      const problem = await problemOn(ws, swarm, node);
      if (problem !== null) found.push(`${node.name}: ${problem}`);
    }
    return found;
  };
  const problems = await pollUntil(read, ({ length }) => length === 0, WAIT, ws.signal);
  if (problems.length > 0) throw new BeltError('failed', `The tasks did not reach each other. ${problems.join('; ')}`);
}

async function awaitStopped(ws: Workspace, swarm: Swarm, node: NodeRow): Promise<void> {
  const isStopped = async (): Promise<boolean> =>
    (await tasksOf(swarm, node)).every(({ Status }) => Status.State !== 'running');
  if (!(await pollUntil(isStopped, Boolean, WAIT, ws.signal)))
    throw new BeltError('timeout', `Timed out waiting for the task on ${node.name} to stop`, { machine: node.name });
}

/** Stops the tasks again, unless the check fails. */
export function exchangePages(ws: Workspace, data: TaskData): Promise<void> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const envOf = (node: NodeRow): string[] => [
      `PEER=${serviceOf(nodes.find((other) => other !== node) ?? node)}`,
      `MARK=${ws.cluster().tag.clusterId}`,
      `WRITE=${data !== 'read'}`,
    ];

    if (data !== 'read')
      await swarm.engine({ method: 'POST', path: '/networks/create', body: { Name: NETWORK, Driver: 'overlay' } });
    for (const node of nodes) {
      await importHostImage(swarm, node.name, ws.signal);
      const body = specOf(node, envOf(node), data, { isRunning: true });
      if (data === 'read') await updateService(swarm, node, body);
      else await swarm.engine({ method: 'POST', path: '/services/create', body });
    }

    await ws.during('check', 'waiting for the tasks to reach each other', null, () => awaitTraffic(ws, swarm, nodes));

    for (const node of nodes) await updateService(swarm, node, specOf(node, envOf(node), data, { isRunning: false }));
    for (const node of nodes) {
      await awaitStopped(ws, swarm, node);
      if (data !== 'write') await swarm.engine({ method: 'DELETE', path: `/services/${serviceOf(node)}` });
      const removal = { method: 'DELETE', path: `/images/${HOST_IMAGE}?force=true` } as const;
      await swarm.engineOn(swarm.endpoint(node.name), removal).catch((error: unknown) => {
        const { message, reason } = failureIn(error);
        // The stopped task of a service that the next phase reuses still has its container.
        if (reason !== NOT_FOUND && reason !== IN_USE)
          ws.tell('left_behind', `Failed to remove the image ${HOST_IMAGE} from ${node.name}: ${message}`);
      });
    }
  });
}
