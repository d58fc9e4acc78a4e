/** The keys of a destination, which are all derived from the backup key. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { refuseNewerJson } from '../../files/format-version.ts';
import { recipientsOf } from '../recovery/backup-keys.ts';

/** What a writer requires. The managers get this, and not the backup key, so they cannot decrypt the age files. */
export interface WriterKeys {
  readonly secret: string;
  /** The public half of the backup key. */
  readonly recipient: string;
}

export async function writerKeysOf(identity: string): Promise<WriterKeys> {
  const [recipient = ''] = await recipientsOf({ file: '', keys: [identity] });
  return { secret: derive(identity, 'belt backup'), recipient };
}

const derive = (secret: string, purpose: string): string => createHmac('sha256', secret).update(purpose).digest('hex');

/** Identifies a key without revealing its public half, with which anyone could encrypt a forged file. */
export const keyIdOf = ({ secret }: WriterKeys): string => derive(secret, 'key id').slice(0, 16);

/** A node only learns the passwords of the data that it holds. */
export const repositoryPassword = ({ secret }: WriterKeys, repository: string): string =>
  derive(secret, `password ${repository}`);

const signatureOf = ({ secret }: WriterKeys, name: string, content: unknown): string =>
  derive(secret, `signature ${name} ${JSON.stringify(content)}`);

/** The signature covers the file's name, so that a renamed file is invalid. */
export const signDocument = (keys: WriterKeys, name: string, content: unknown, version: 1 | 2 = 1): Buffer =>
  Buffer.from(`${JSON.stringify({ version, content, signature: signatureOf(keys, name, content) })}\n`);

const Signed = v.object({
  version: v.picklist([1, 2]),
  content: v.unknown(),
  signature: v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/)),
});

/** Throws `state_damaged` and `state_newer`. */
export function readDocument<T>(keys: WriterKeys, name: string, text: string, schema: v.GenericSchema<unknown, T>): T {
  refuseNewerJson(text, 2, name);
  const signed = v.safeParse(v.pipe(v.string(), v.parseJson(), Signed), text);
  if (!signed.success) throw new BeltError('state_damaged', `${name} is damaged`);
  const { content, signature } = signed.output;
  if (!timingSafeEqual(Buffer.from(signature), Buffer.from(signatureOf(keys, name, content))))
    throw new BeltError('state_damaged', `${name} was modified or renamed after it was signed`);
  const parsed = v.safeParse(schema, content);
  if (!parsed.success) throw new BeltError('state_damaged', `${name} is invalid: ${parsed.issues[0].message}`);
  return parsed.output;
}
