/** `deferred.json`: this folder's copy of the work that waits for a region. It can be written without quorum. */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import * as v from 'valibot';

import { BeltError } from '../errors.ts';
import { replaceFileSync } from '../files/atomic-file.ts';
import { refuseNewerJson } from '../files/format-version.ts';
import { cmd } from '../hint.ts';
import { DeferredEntry } from './deferred-entry.ts';

const DeferredFile = v.object({ version: v.picklist([1, 2]), entries: v.array(DeferredEntry) });
const fileIn = (folder: string): string => path.join(folder, 'deferred.json');

/** Throws `state_damaged` and `state_newer`. */
export function readDeferredFile(folder: string): DeferredEntry[] {
  const file = fileIn(folder);
  if (!existsSync(file)) return [];

  const text = readFileSync(file, 'utf8');
  refuseNewerJson(text, 2, file);
  const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), DeferredFile), text);
  if (parsed.success) return parsed.output.entries;
  throw new BeltError('state_damaged', `${file}, which lists the lost machines, is corrupt`, {
    hint: cmd`rm ${file} && belt network apply`,
  });
}

export function encodeDeferred(entries: readonly DeferredEntry[]): string {
  const version = entries.some(({ kind }) => kind === 'node' || kind === 'mark') ? 2 : 1;
  return `${JSON.stringify({ version, entries })}\n`;
}

export function writeDeferredFile(folder: string, entries: readonly DeferredEntry[]): void {
  replaceFileSync(fileIn(folder), encodeDeferred(entries));
}
