/**
 * Stores a stack's variables and answers, encrypted, in a Docker config. A backup therefore contains them. A config's
 * content cannot change, so each revision is a new config.
 */
import { createHmac } from 'node:crypto';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import * as v from 'valibot';

import { BeltError, cmd } from '../../errors.ts';
import { filtered } from '../../planning/docker/objects.ts';
import { guardName, storeName, storeRevision, VARIABLES_LABEL } from '../../planning/tokens/variable-configs.ts';
import { EMPTY_STORE, hasValues, StackStore } from '../../planning/variables/store.ts';
import { GUARD_CONTENT, LABEL, StoredConfig } from '../../swarm-agent/protocol/releases.ts';
import { createSealer, type Sealer } from '../../swarm-agent/store/sealer.ts';
import { removeUnlessInUse, secretNamingKey } from './objects.ts';
import { type EngineApi, readList } from './read-stack.ts';

type Config = v.InferOutput<typeof StoredConfig>;

/** The configs with the variables of every stack that the caller may see. */
export type StoreIndex = readonly Config[];

/** Docker's limit for a config is 500 KB, and the encoding adds a third. */
const CONTENT_BYTES_MAX = 360 * 1024;
/** An imported file has each value twice, in its text and in its variable. Compression removes the repetition. */
const JSON_BYTES_MAX = 3 * CONTENT_BYTES_MAX;
const Envelope = v.pipe(v.string(), v.parseJson(), v.object({ version: v.picklist([1, 2]), content: v.string() }));

export const readStoreIndex = (swarm: EngineApi): Promise<StoreIndex> =>
  readList(swarm, filtered('/configs', { label: [VARIABLES_LABEL] }), StoredConfig);

/** The stack's configs, the oldest first. */
function revisionsOf(index: StoreIndex, stack: string): Config[] {
  const revisionOf = ({ Spec }: Config): number => storeRevision(stack, Spec.Name, Spec.Labels) ?? 0;
  return index.filter((config) => revisionOf(config) > 0).toSorted((a, b) => revisionOf(a) - revisionOf(b));
}

const guardOf = (index: StoreIndex, stack: string): Config | undefined =>
  index.find(({ Spec }) => Spec.Name === guardName(stack));

/** The stacks that have values, and not only answers. */
export const stacksWithValues = (index: StoreIndex): string[] =>
  index.flatMap(({ Spec }) => {
    const stack = Spec.Labels[VARIABLES_LABEL] ?? '';
    return Spec.Name === guardName(stack) ? stack : [];
  });

const sealerOf = (key: Buffer): Sealer => createSealer(createHmac('sha256', key).update('stack variables').digest());

/** Compresses the JSON if it is too large. Throws `usage` if the variables still exceed the size of a config. */
function encode(stack: string, store: StackStore): string {
  const json = JSON.stringify(store);
  const bytes = Buffer.byteLength(json);
  if (bytes <= CONTENT_BYTES_MAX) return json;

  const text = bytes <= JSON_BYTES_MAX ? brotliCompressSync(json).toString('base64') : null;
  if (text !== null && text.length <= CONTENT_BYTES_MAX) return text;
  throw new BeltError('usage', `The variables of stack ${stack} would exceed ${CONTENT_BYTES_MAX >> 10} KB`, {
    hint: 'Put large content into a config or a secret.',
  });
}

function decode(text: string): unknown {
  if (text.startsWith('{')) return JSON.parse(text);
  return JSON.parse(brotliDecompressSync(Buffer.from(text, 'base64'), { maxOutputLength: JSON_BYTES_MAX }).toString());
}

/** Throws `state_newer` if the stack has variables that cannot be read. */
export async function openStore(index: StoreIndex, stack: string, readKey: () => Promise<Buffer>): Promise<StackStore> {
  const config = revisionsOf(index, stack).at(-1);
  if (config === undefined && guardOf(index, stack) === undefined) return EMPTY_STORE;
  if (config === undefined)
    throw new BeltError('state_newer', `Stack ${stack} has stored variables, but the managers do not provide them`, {
      hint: {
        commands: [cmd`belt swarm upgrade`],
        text: `A deploy token requires current agents to read them. If their config was deleted, also delete ${guardName(stack)}.`,
      },
    });

  const sealer = sealerOf(await readKey());
  const { Name, Data } = config.Spec;
  try {
    const { content } = v.parse(Envelope, Buffer.from(Data, 'base64').toString());
    return v.parse(StackStore, decode(sealer.open(Name, content as ReturnType<Sealer['seal']>)));
  } catch {
    // The cause is left out, because a validation error can quote a value.
    throw new BeltError(
      'state_newer',
      `The variables in ${Name} are invalid or were written by a newer version of belt`,
      {
        hint: cmd`belt docker config inspect ${Name}`,
      },
    );
  }
}

export async function readStore(swarm: EngineApi, stack: string): Promise<{ index: StoreIndex; store: StackStore }> {
  const index = await readStoreIndex(swarm);
  return { index, store: await openStore(index, stack, () => secretNamingKey(swarm, false)) };
}

/** Throws `usage` if the variables exceed the size of a config. */
export function checkStoreSize(stack: string, store: StackStore): void {
  encode(stack, store);
}

/** Requires the lease. Writing an unchanged store completes an interrupted write. */
export async function writeStore(swarm: EngineApi, index: StoreIndex, stack: string, store: StackStore): Promise<void> {
  const create = (Name: string, Labels: object, content: Buffer): Promise<unknown> =>
    swarm.engine({ method: 'POST', path: '/configs/create', body: { Name, Labels, Data: content.toString('base64') } });
  const labels = { [VARIABLES_LABEL]: stack };
  const name = storeName(stack, store.revision);
  const existing = revisionsOf(index, stack);
  const guard = guardOf(index, stack);

  if (store.revision > 0 && !existing.some(({ Spec }) => Spec.Name === name)) {
    const text = encode(stack, store);
    const content = sealerOf(await secretNamingKey(swarm, true)).seal(name, text);
    await create(name, labels, Buffer.from(JSON.stringify({ version: 2, content })));
  }
  if (hasValues(store) && guard === undefined)
    await create(guardName(stack), { ...labels, [LABEL.stack]: stack }, GUARD_CONTENT);
  if (!hasValues(store) && guard !== undefined) await removeUnlessInUse(swarm, `/configs/${guard.ID}`);

  for (const { ID, Spec } of existing) if (Spec.Name !== name) await removeUnlessInUse(swarm, `/configs/${ID}`);
}
