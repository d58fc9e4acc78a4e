/** Creates a stack's configs and secrets, and removes those that no release needs. */
import { randomBytes } from 'node:crypto';
import * as v from 'valibot';
import { chunk } from 'es-toolkit/array';

import { forEach } from '../../concurrency/fan-out.ts';
import { BeltError, isBeltError } from '../../errors.ts';
import type { ObjectKind, StackObject } from '../../planning/stacks/convert.ts';
import { type EngineApi, readList } from './read-stack.ts';
import { keptReleases, isRestorable, type Release, StoredConfig } from '../../swarm-agent/protocol/releases.ts';
import { STACK_LABEL, filtered } from '../../planning/docker/objects.ts';
import { canonical, type LiveSpec, referencesOf } from '../../planning/stacks/live.ts';
import { withContainer } from '../../planning/stacks/specification.ts';
import { IN_USE, NOT_FOUND } from '../client/engine-call.ts';
import { secretHasData } from '../client/read-back.ts';

/** Marks what belt created for a stack. Nothing else is ever removed. */
const OWNER_LABEL = 'belt.stack';
const KEY_CONFIG = 'belt-secret-naming-key';
const NAMES_PER_REQUEST = 50;
const CONCURRENCY = 16;

interface OwnedObjects {
  readonly kind: ObjectKind;
  readonly objects: readonly v.InferOutput<typeof StoredConfig>[];
}

async function readKey(swarm: EngineApi, name: string): Promise<Buffer | null> {
  const configs = await readList(swarm, filtered('/configs', { name: [name] }), StoredConfig);
  const stored = configs.find(({ Spec }) => Spec.Name === name);
  return stored === undefined ? null : Buffer.from(stored.Spec.Data, 'base64');
}

/** A key in a config, so that it is shared and restored. Without `create`, a missing key is random. */
export async function sharedKey(swarm: EngineApi, name: string, create: boolean): Promise<Buffer> {
  const stored = await readKey(swarm, name);
  if (stored !== null) return stored;

  const key = randomBytes(32);
  if (!create) return key;

  try {
    await swarm.engine({ method: 'POST', path: '/configs/create', body: { Name: name, Data: key.toString('base64') } });
    return key;
  } catch (error) {
    // The controller needs no lease for the proxy's key, so it may have created the config since the read.
    const created = isBeltError(error, 'engine') ? await readKey(swarm, name) : null;
    if (created === null) throw error;
    return created;
  }
}

/** The key for the names of secrets. */
export const secretNamingKey = (swarm: EngineApi, create: boolean): Promise<Buffer> =>
  sharedKey(swarm, KEY_CONFIG, create);

const listOwned = (swarm: EngineApi, kind: ObjectKind, stack: string) =>
  readList(swarm, filtered(`/${kind}s`, { label: [`${OWNER_LABEL}=${stack}`] }), StoredConfig);

async function readOwned(swarm: EngineApi, kind: ObjectKind, stack: string): Promise<OwnedObjects> {
  return { kind, objects: await listOwned(swarm, kind, stack) };
}

export const readOwnedObjects = (swarm: EngineApi, stack: string): Promise<OwnedObjects[]> =>
  Promise.all([readOwned(swarm, 'config', stack), readOwned(swarm, 'secret', stack)]);

/** Creates the objects that do not exist, and updates the labels of the others. An existing name has the same content. */
export async function createObjects(swarm: EngineApi, stack: string, objects: readonly StackObject[]): Promise<void> {
  for (const [kind, wanted] of Map.groupBy(objects, (object) => object.kind)) {
    const existing = await listOwned(swarm, kind, stack);
    await forEach(
      new Map(wanted.map((one) => [one.name, one])).values(),
      CONCURRENCY,
      async ({ name, content, labels, templateDriver }) => {
        const body = {
          Name: name,
          Labels: { ...labels, [STACK_LABEL]: stack, [OWNER_LABEL]: stack },
          Data: Buffer.from(content).toString('base64'),
          ...(templateDriver !== null && { Templating: { Name: templateDriver } }),
        };
        const stored = existing.find(({ Spec }) => Spec.Name === name);
        const path = stored === undefined ? 'create' : `${stored.ID}/update?version=${stored.Version.Index}`;
        if (canonical(stored?.Spec.Labels) !== canonical(body.Labels))
          await swarm.engine({ method: 'POST', path: `/${kind}s/${path}`, body });
      },
    );
  }
}

/** Whether the config or secret `name` has the object's content. */
export async function hasContent(swarm: EngineApi, name: string, object: StackObject): Promise<boolean> {
  const path = `/${object.kind}s/${encodeURIComponent(name)}`;
  const { Spec } = v.parse(StoredConfig, await swarm.engine({ method: 'GET', path }));
  const Data = Buffer.from(object.content).toString('base64');
  if (((Spec['Templating'] as { Name?: string } | undefined)?.Name ?? null) !== object.templateDriver) return false;
  if (object.kind === 'config') return Spec.Data === Data;
  return secretHasData((request) => swarm.engine(request), path, { ...Spec, Data });
}

/** Fills in the IDs of the configs and secrets that the specifications name. Throws `failed` for a missing one. */
export async function withObjectIds(swarm: EngineApi, specs: readonly LiveSpec[]): Promise<LiveSpec[]> {
  const ids = new Map<string, string>();
  for (const [kind, uses] of Map.groupBy(specs.flatMap(referencesOf), (use) => use.kind)) {
    const names = [...new Set(uses.map(({ name }) => name))];
    for (const batch of chunk(names, NAMES_PER_REQUEST)) {
      const path = filtered(`/${kind}s`, { name: batch });
      for (const { ID, Spec } of await readList(swarm, path, StoredConfig)) ids.set(`${kind} ${Spec.Name}`, ID);
    }
    const missing = names.filter((name) => !ids.has(`${kind} ${name}`));
    if (missing.length > 0) throw new BeltError('failed', `The ${kind} ${missing.join(', ')} does not exist`);
  }
  return specs.map((spec) => {
    const bound = (field: string): unknown =>
      (spec.TaskTemplate.ContainerSpec[`${field}s`] as Record<string, unknown>[] | undefined)?.map((use) => ({
        ...use,
        [`${field}ID`]: ids.get(`${field.toLowerCase()} ${use[`${field}Name`]}`),
      }));
    return withContainer(spec, { Configs: bound('Config'), Secrets: bound('Secret') });
  });
}

/** Resolves with false if the object is in use, or already gone. Any other failure is thrown, because it then stays. */
export async function removeUnlessInUse(swarm: EngineApi, path: string): Promise<boolean> {
  try {
    await swarm.engine({ method: 'DELETE', path });
    return true;
  } catch (error) {
    if (isBeltError(error, 'engine') && (error.reason === IN_USE || error.reason === NOT_FOUND)) return false;
    throw error;
  }
}

/** Removes old releases, or all of them, and then the configs and secrets that the others do not need. */
export async function pruneReleases(
  swarm: EngineApi,
  stack: string,
  releases: readonly Release[],
  all = false,
): Promise<void> {
  const kept = all ? [] : keptReleases(releases);
  const owned = await readOwnedObjects(swarm, stack);
  const remove = (path: string): Promise<boolean> => removeUnlessInUse(swarm, path);

  const old = releases.filter((release) => !kept.includes(release)).map(({ id }) => `/configs/${id}`);
  await forEach(old, CONCURRENCY, remove);

  const unneeded = owned.flatMap(({ kind, objects }) => {
    const needed = new Set(
      kept.filter(isRestorable).flatMap(({ file }) => Object.values(file[`${kind}s`]).map(({ name }) => name)),
    );
    return objects.filter(({ Spec }) => !needed.has(Spec.Name)).map(({ ID }) => `/${kind}s/${ID}`);
  });
  await forEach(unneeded, CONCURRENCY, remove);
}
