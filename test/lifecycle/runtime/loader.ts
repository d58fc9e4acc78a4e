/** Loads modules synchronously, so that no virtual time passes during an `import()`. */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

import { memoize } from './memoize.ts';

const SOURCES = new URL('../../../src/', import.meta.url).href;
const AGE = new URL('age.ts', import.meta.url).href;

/** `patches` is the `{ file, from, to }` list of a planted fault. Throws if a text no longer exists. */
export function installLoader(patches) {
  const planted = new Map();
  for (const { file, from, to } of patches) {
    const text = planted.get(SOURCES + file) ?? readFileSync(new URL(file, SOURCES), 'utf8');
    if (!text.includes(from)) throw new Error(`src/${file} no longer contains: ${from}`);
    planted.set(
      SOURCES + file,
      text.replace(from, () => to),
    );
  }

  registerHooks({
    resolve: memoize(
      (name, context, next) => ({ ...next(name === 'age-encryption' ? AGE : name, context), shortCircuit: true }),
      (name, { parentURL }) => `${parentURL} ${name}`,
    ),
    load: (url, context, next) =>
      planted.has(url)
        ? { format: 'module-typescript', source: planted.get(url), shortCircuit: true }
        : next(url, context),
  });
}
