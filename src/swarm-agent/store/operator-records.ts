/** Reads the records that operators keep in the replicated state (swarm/records/). */
import { inflateRawSync } from 'node:zlib';
import * as v from 'valibot';

import type { ReplicatedState } from './state.ts';

const RECORD_BYTES_MAX = 32 * 1024 * 1024;
export const PageIndex = v.object({ pages: v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(256)) });

/** Reads the part of an operator's record that `schema` describes. Null if it is missing or invalid. */
export function readRecord<T>(
  { tables }: ReplicatedState,
  name: string,
  schema: v.GenericSchema<unknown, T>,
): T | null {
  return parseRecord(tables.settings.get(`note/${name}`)?.value ?? '', schema);
}

/** Like {@link readRecord}, for a record's text. */
export function parseRecord<T>(text: string, schema: v.GenericSchema<unknown, T>): T | null {
  try {
    const options = { maxOutputLength: RECORD_BYTES_MAX };
    const json = text.startsWith('~') ? inflateRawSync(Buffer.from(text.slice(1), 'base64'), options) : text;
    return v.parse(schema, JSON.parse(json.toString()));
  } catch {
    return null;
  }
}

/** The entries of a paged record. Null if it is missing or invalid. An interrupted writer can leave a page out. */
export function readPagedRecord<T>(
  state: ReplicatedState,
  name: string,
  entry: v.GenericSchema<unknown, T>,
): T[] | null {
  const index = readRecord(state, name, PageIndex);
  if (index === null) return null;
  const pages = Array.from({ length: index.pages }, (_, at) => `${name}-${at}`)
    .filter((page) => state.tables.settings.has(`note/${page}`))
    .map((page) => readRecord(state, page, v.array(entry)));
  return pages.includes(null) ? null : pages.flatMap((page) => page ?? []);
}

/** The revision of the last change to a record or its pages, or 0 if it does not exist. */
export function revisionOf({ tables: { settings } }: ReplicatedState, name: string): number {
  let revision = settings.get(`note/${name}`)?.revision ?? 0;
  for (let at = 0; settings.has(`note/${name}-${at}`); at += 1)
    revision = Math.max(revision, settings.get(`note/${name}-${at}`)?.revision ?? 0);
  return revision;
}
