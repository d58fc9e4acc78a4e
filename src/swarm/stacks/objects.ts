/** Creates a stack's configs and secrets, and removes those that no release needs. */
import { randomBytes } from 'node:crypto';
import * as v from 'valibot';

import { isBeltError } from '../../errors.ts';
import type { ObjectKind, StackObject } from '../../planning/stacks/convert.ts';
import { type EngineApi, readList } from './read-stack.ts';
import { isRestorable, type Release, StoredConfig } from './releases.ts';
import { STACK_LABEL, filtered } from '../../planning/docker/objects.ts';

/** Marks what belt created for a stack. Nothing else is ever removed. */
const OWNER_LABEL = 'belt.stack';
const KEY_CONFIG = 'belt-secret-naming-key';
const KINDS = ['config', 'secret'] as const;
const KEPT = { deployed: 10, others: 5 } as const;

const Listed = v.object({ ID: v.string(), Spec: v.object({ Name: v.string() }) });

/** The key for the names of secrets. It is a config, so that it is shared and restored. Without `create`, a missing key is random. */
export async function secretNamingKey(swarm: EngineApi, create: boolean): Promise<Buffer> {
  const configs = await readList(swarm, filtered('/configs', { name: [KEY_CONFIG] }), StoredConfig);
  const stored = configs.find(({ Spec }) => Spec.Name === KEY_CONFIG);
  if (stored !== undefined) return Buffer.from(stored.Spec.Data, 'base64');
  const key = randomBytes(32);
  if (create)
    await swarm.engine({
      method: 'POST',
      path: '/configs/create',
      body: { Name: KEY_CONFIG, Data: key.toString('base64') },
    });
  return key;
}

const listOwned = (swarm: EngineApi, kind: ObjectKind, stack: string) =>
  readList(swarm, filtered(`/${kind}s`, { label: [`${OWNER_LABEL}=${stack}`] }), Listed);

/** Creates the objects that do not exist. An existing name has the same content. */
export async function createObjects(swarm: EngineApi, stack: string, objects: readonly StackObject[]): Promise<void> {
  for (const [kind, wanted] of Map.groupBy(objects, (object) => object.kind)) {
    const existing = new Set((await listOwned(swarm, kind, stack)).map(({ Spec }) => Spec.Name));
    for (const { name, content, labels, templateDriver } of wanted.filter((object) => !existing.has(object.name))) {
      const body = {
        Name: name,
        Labels: { ...labels, [STACK_LABEL]: stack, [OWNER_LABEL]: stack },
        Data: Buffer.from(content).toString('base64'),
        ...(templateDriver !== null && { Templating: { Name: templateDriver } }),
      };
      await swarm.engine({ method: 'POST', path: `/${kind}s/create`, body });
    }
  }
}

/** Resolves with false if Docker refuses, which it does for anything that a service still uses. */
export async function removeUnlessInUse(swarm: EngineApi, path: string): Promise<boolean> {
  try {
    await swarm.engine({ method: 'DELETE', path });
    return true;
  } catch (error) {
    if (isBeltError(error, 'engine')) return false;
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
  const kept = all
    ? []
    : [
        ...releases.filter(isRestorable).slice(-KEPT.deployed),
        ...releases.filter((one) => !isRestorable(one)).slice(-KEPT.others),
      ];
  for (const { id } of releases.filter((release) => !kept.includes(release)))
    await removeUnlessInUse(swarm, `/configs/${id}`);
  for (const kind of KINDS) {
    const needed = new Set(
      kept.filter(isRestorable).flatMap(({ file }) => Object.values(file[`${kind}s`]).map(({ name }) => name)),
    );
    for (const { ID, Spec } of await listOwned(swarm, kind, stack))
      if (!needed.has(Spec.Name)) await removeUnlessInUse(swarm, `/${kind}s/${ID}`);
  }
}
