/** Reads where a routed service's task on this node listens. */
import { readFile } from 'node:fs/promises';
import * as v from 'valibot';

import { filtered, STACK_LABEL } from '../../planning/docker/objects.ts';
import { PROXY } from '../../planning/domains/label.ts';
import { LISTENERS_MAX, listeningSockets, type TaskListeners } from '../../planning/domains/listeners.ts';
import { askEngine } from '../engine/call.ts';

const ENGINE_MS = 10_000;

const Containers = v.array(v.object({ Id: v.string() }));
const Inspected = v.object({
  State: v.object({ Pid: v.pipe(v.number(), v.minValue(1)) }),
  NetworkSettings: v.object({ Networks: v.record(v.string(), v.object({ IPAddress: v.string() })) }),
});

/** Of the newest task. Null if none runs, or if its sockets cannot be read. */
export async function taskListeners(
  socketPath: string,
  { stack, service }: { readonly stack: string; readonly service: string },
): Promise<TaskListeners | null> {
  const signal = AbortSignal.timeout(ENGINE_MS);
  const get = (path: string): Promise<unknown> =>
    askEngine(socketPath, { method: 'GET', path }, signal).catch(() => null);

  const label = [`${STACK_LABEL}=${stack}`, `com.docker.swarm.service.name=${service}`];
  const listed = await get(filtered('/containers/json', { label }));
  const id = v.is(Containers, listed) ? listed[0]?.Id : undefined;
  const container = id === undefined ? null : await get(`/containers/${encodeURIComponent(id)}/json`);
  if (!v.is(Inspected, container)) return null;

  const read = (table: string) => readFile(`/proc/${container.State.Pid}/net/${table}`, 'utf8').catch(() => null);
  const [four, six] = await Promise.all([read('tcp'), read('tcp6')]);
  if (four === null) return null;

  const sockets = listeningSockets(four + (six ?? '')).slice(0, LISTENERS_MAX);
  return { sockets, proxied: container.NetworkSettings.Networks[PROXY]?.IPAddress || null };
}
