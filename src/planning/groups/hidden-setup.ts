/** A group's files and scripts may be secret, so a reader only gets their digests. Pure. */
import { hash } from 'node:crypto';

import type { SetupEntry } from './setup-specification.ts';

const DIGEST = /^sha256:[0-9a-f]{64}$/;

const hidden = (text: string): string => (DIGEST.test(text) ? text : `sha256:${hash('sha256', text)}`);

/** The entry with a digest in place of each content. A second call changes nothing. */
export function withHiddenSetup<Entry extends SetupEntry>(entry: Entry): Entry {
  const files = Object.entries(entry.files ?? {}).map(([path, file]) => [
    path,
    typeof file === 'string' || file.content === undefined ? file : { ...file, content: hidden(file.content) },
  ]);
  return {
    ...entry,
    files: entry.files && Object.fromEntries(files),
    setup: entry.setup?.map((script) => (typeof script === 'string' ? script : { ...script, run: hidden(script.run) })),
  };
}
