/** How a backup of belt's state is sent to and from an agent. */
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { Epoch, ShortText } from '../../schemas/shapes.ts';
import { Backup } from '../../schemas/backup-state.ts';

/** Characters of a packed backup that a request carries: its frame holds 4 MiB, an answer's eight times as much. */
export const PACKED_MAX = 3_500_000;
export const Packed = v.pipe(v.string(), v.maxLength(PACKED_MAX));

export const RestoreParams = v.object({
  backup: Packed,
  /** Above every one there was. */
  epoch: v.pipe(Epoch, v.minValue(1)),
  /** Docker's ids of its swarm's nodes, where this machine's engine manages it again as it was; null: it is lost. */
  docker: v.optional(v.nullable(v.object({ nodes: v.pipe(v.array(ShortText), v.maxLength(50_000)) })), null),
});

/** Bytes of JSON that a packed backup may open to: 50,000 nodes. */
const OPEN_BYTES_MAX = 64 * 1024 * 1024;

/** For the wire: 5,000 nodes with their certificates are about 3 MB. */
export async function packBackup(backup: Backup): Promise<string> {
  return (await promisify(gzip)(JSON.stringify(backup))).toString('base64');
}

/** Throws `bad_request` where it is no backup. */
export async function unpackBackup(text: string): Promise<Backup> {
  try {
    const json = await promisify(gunzip)(Buffer.from(text, 'base64'), { maxOutputLength: OPEN_BYTES_MAX });
    return v.parse(Backup, JSON.parse(json.toString('utf8')));
  } catch (error) {
    throw new BeltError('bad_request', `Invalid cluster backup: ${(error as Error).message}`, { cause: error });
  }
}
