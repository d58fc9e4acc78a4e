/** Reads one engine's containers and networks through a function that the caller supplies. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import {
  hasTaskLabel,
  LISTS,
  LocalContainer,
  type LocalNetwork,
  type LocalVolume,
} from '../../planning/servers/engine.ts';

/** Sends a GET request to an engine. Resolves with null if the object does not exist. */
export type EngineReader = (path: string) => Promise<unknown>;

const CONTAINERS_MAX = 2_000;

function parse<S extends v.GenericSchema>(schema: S, answer: unknown, what: string): v.InferOutput<S> {
  const parsed = v.safeParse(schema, answer);
  if (!parsed.success) throw new BeltError('engine', `Docker returned an invalid ${what}`);
  return parsed.output;
}

/** Null if the container has been removed. */
export async function readContainer(get: EngineReader, id: string): Promise<LocalContainer | null> {
  const answer = await get(`/containers/${encodeURIComponent(id)}/json`);
  return answer === null ? null : parse(LocalContainer, answer, 'container');
}

export const listContainers = async (get: EngineReader): Promise<v.InferOutput<typeof LISTS.containers>> =>
  parse(LISTS.containers, await get('/containers/json?all=1'), 'list of containers');

/** All standalone containers, and the running tasks if `withTasks` is set. The list lacks their restart policies. */
export async function readContainers(
  get: EngineReader,
  { withTasks }: { withTasks: boolean },
): Promise<LocalContainer[]> {
  const listed = await listContainers(get);
  const wanted = listed.filter(({ Labels, State }) => !hasTaskLabel(Labels) || (withTasks && State === 'running'));
  if (wanted.length > CONTAINERS_MAX)
    throw new BeltError('engine', `Docker has more than ${CONTAINERS_MAX} containers`);

  const containers: LocalContainer[] = [];
  for (const { Id } of wanted) {
    const container = await readContainer(get, Id);
    if (container !== null) containers.push(container);
  }
  return containers;
}

export const readNetworks = async (get: EngineReader): Promise<LocalNetwork[]> =>
  parse(LISTS.networks, await get('/networks'), 'list of networks');

export const readVolumes = async (get: EngineReader): Promise<LocalVolume[]> =>
  parse(LISTS.volumes, await get('/volumes'), 'list of volumes').Volumes;
