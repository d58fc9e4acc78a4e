/**
 * The access that was taken away, as a destination stores it beside the backups. A restore of any backup applies it.
 *
 * Each revocation is a file of its own, so concurrent writers lose nothing, and the listing alone names them all.
 */
import { eachOf } from '../../concurrency/fan-out.ts';
import { isBeltError } from '../../errors.ts';
import { isNotFound, readWhole } from '../../files/file-store.ts';
import { accessFacts, type Facts, isSameValue, newestFacts } from '../../planning/facts/fact.ts';
import { StoredFacts } from '../../swarm-agent/protocol/facts.ts';
import { type Revoked, revokedNode } from '../../schemas/revoked.ts';
import type { Destination } from './catalog.ts';
import { readDocument, signDocument } from './keys.ts';

const FOLDER = 'revoked';
const REVOCATION = /^(?:revoked\/)?((?:node-)?[0-9a-f]{1,40})-(\d{1,15})\.json$/;
export const ACCESS_FILE = 'access.json';
const ACCESS_BYTES_MAX = 4 * 1024 * 1024;

interface RevokedCertificate {
  readonly serial: string;
  readonly role: string | null;
  /** A node's certificate has its ID. */
  readonly name: string | null;
  readonly notAfter: number;
}

/** What a restore must not undo: the revocations of operators, readers and tokens, and the removals of nodes. */
export function lastingRevocations(revoked: readonly RevokedCertificate[], isNode: (id: string) => boolean): Revoked[] {
  const entries = revoked
    .toSorted((a, b) => a.notAfter - b.notAfter)
    .flatMap(({ serial, role, name, notAfter }): Revoked[] => {
      if (role === null || role === 'operator') return [[serial, notAfter]];
      const isRemoved = (role === 'worker' || role === 'manager') && name !== null && !isNode(name);
      return isRemoved ? [[revokedNode(name), notAfter]] : [];
    });
  return [...new Map(entries)];
}

/** The revocations among the names of a destination's files. */
export function revocationsIn(files: Iterable<string>): Revoked[] {
  return [...files].flatMap((file): Revoked[] => {
    const [, serial, notAfter] = REVOCATION.exec(file) ?? [];
    return serial === undefined ? [] : [[serial.replace('-', ':'), Number(notAfter)]];
  });
}

/** Adds the revocations that the destination lacks. */
export async function storeRevocations({ store, keys }: Destination, revoked: readonly Revoked[]): Promise<void> {
  const stored = new Set(revocationsIn((await store.list(FOLDER)).map(({ name }) => name)).map(([serial]) => serial));
  await eachOf(
    revoked.filter(([serial]) => !stored.has(serial)),
    ([serial, notAfter]) => {
      const file = `${FOLDER}/${serial.replace(':', '-')}-${notAfter}.json`;
      return store.put(file, signDocument(keys, file, { serial, notAfter }));
    },
  );
}

/** Empty if there is no file. Throws `state_damaged` and `state_newer`. */
export async function readAccessFacts({ store, keys }: Destination): Promise<Facts> {
  try {
    const text = String(await readWhole(store, ACCESS_FILE, ACCESS_BYTES_MAX));
    return accessFacts(readDocument(keys, ACCESS_FILE, text, StoredFacts));
  } catch (error) {
    if (isNotFound(error)) return {};
    throw error;
  }
}

/** Stores those of `facts` that decide about access, unless the destination has newer ones. Replaces a damaged file. */
export async function storeAccessFacts(destination: Destination, facts: Facts): Promise<void> {
  const stored = await readAccessFacts(destination).catch((error: unknown) => {
    if (isBeltError(error, 'state_damaged')) return {};
    throw error;
  });
  const merged = newestFacts(accessFacts(facts), stored);
  if (isSameValue(merged, stored)) return;
  await destination.store.put(ACCESS_FILE, signDocument(destination.keys, ACCESS_FILE, merged));
}
