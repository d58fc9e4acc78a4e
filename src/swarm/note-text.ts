/** What operators keep in the cluster grows with its machines, and a note has one size. Pure. */
import { deflateRawSync, inflateRawSync } from 'node:zlib';

/** Characters of a note. */
export const NOTE_MAX = 60_000;
/** Begins a note that is packed, as no JSON does. */
const PACKED = '~';
/** Bytes that one may open to. */
const OPEN_MAX = 32 * 1024 * 1024;

/** JSON as a note: as it is where that fits, else packed. */
export function toNote(json: string): string {
  return json.length <= NOTE_MAX ? json : PACKED + deflateRawSync(json).toString('base64');
}

/** The JSON of a note. Throws where it is packed and cannot be opened. */
export function fromNote(text: string): string {
  if (!text.startsWith(PACKED)) return text;
  return inflateRawSync(Buffer.from(text.slice(1), 'base64'), { maxOutputLength: OPEN_MAX }).toString('utf8');
}
