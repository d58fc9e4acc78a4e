/** Inspects the tasks of a routed service on this node. */
import { readFile } from 'node:fs/promises';
import * as v from 'valibot';

import { filtered, STACK_LABEL } from '../../planning/docker/objects.ts';
import { PROXY } from '../../planning/domains/label.ts';
import { LISTENERS_MAX, listeningSockets, type TaskListeners } from '../../planning/domains/listeners.ts';
import type { ProxyRoute } from '../../planning/domains/routes.ts';
import { askEngine } from '../engine/call.ts';

const ENGINE_MS = 5_000;

const Containers = v.array(v.object({ Id: v.string() }));
const Inspected = v.object({
  State: v.object({ Pid: v.pipe(v.number(), v.minValue(1)) }),
  NetworkSettings: v.object({ Networks: v.record(v.string(), v.object({ IPAddress: v.string() })) }),
});

type Service = Pick<ProxyRoute, 'stack' | 'service'>;

/** Null if the engine fails. */
const get = (socketPath: string, path: string): Promise<unknown> =>
  askEngine(socketPath, { method: 'GET', path }, AbortSignal.timeout(ENGINE_MS)).catch(() => null);

async function newestContainer(
  socketPath: string,
  { stack, service }: Service,
  filters: Record<string, string[]> = {},
): Promise<string | undefined> {
  const label = [`${STACK_LABEL}=${stack}`, `com.docker.swarm.service.name=${service}`];
  const listed = await get(socketPath, filtered('/containers/json', { label, ...filters }));
  return v.is(Containers, listed) ? listed[0]?.Id : undefined;
}

/** Whether a task passes a health check. Only its container shows one that the image defines. */
export const hasHealthyTask = async (socketPath: string, service: Service): Promise<boolean> =>
  (await newestContainer(socketPath, service, { health: ['healthy'] })) !== undefined;

/** Of the newest task. Null if none runs, or if its sockets cannot be read. */
export async function taskListeners(socketPath: string, service: Service): Promise<TaskListeners | null> {
  const id = await newestContainer(socketPath, service);
  const container = id === undefined ? null : await get(socketPath, `/containers/${encodeURIComponent(id)}/json`);
  if (!v.is(Inspected, container)) return null;

  const read = (table: string) => readFile(`/proc/${container.State.Pid}/net/${table}`, 'utf8').catch(() => null);
  const [four, six] = await Promise.all([read('tcp'), read('tcp6')]);
  if (four === null) return null;

  const sockets = listeningSockets(four + (six ?? '')).slice(0, LISTENERS_MAX);
  return { sockets, proxied: container.NetworkSettings.Networks[PROXY]?.IPAddress || null };
}
