/** Changes belt's modules while they load, so that the sources need no hooks for the simulator. */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

import { clock } from './clock.ts';

const REPOSITORY = new URL('../../../', import.meta.url).href;
const SOURCES = `${REPOSITORY}src/`;

/**
 * `wrappers` maps a file in `src/` to `{ functionName: (real) => replacement }`. `patches` is a list of
 * `{ file, from, to }`. Throws if a function or a text no longer exists.
 */
export function installLoader(wrappers, patches) {
  const read = (file) => readFileSync(new URL(file, SOURCES), 'utf8');
  for (const [file, functions] of Object.entries(wrappers))
    for (const name of Object.keys(functions))
      if (!new RegExp(`function\\*? ${name}\\b`).test(read(file)))
        throw new Error(`src/${file} has no function ${name}`);
  for (const { file, from } of patches)
    if (!read(file).includes(from)) throw new Error(`src/${file} no longer contains: ${from}`);

  const imports = new Map();
  const importOnce = (key, load) => imports.get(key) ?? imports.set(key, clock.hold(load())).get(key);
  globalThis.simulator = { wrappers, importOnce };
  registerHooks({
    load(url, context, next) {
      if (!url.startsWith(SOURCES) && !url.startsWith(`${REPOSITORY}drivers/`)) return next(url, context);
      const file = url.slice(SOURCES.length);
      let text = read(url);
      for (const patch of patches) if (patch.file === file) text = text.replace(patch.from, () => patch.to);
      for (const name of Object.keys(wrappers[file] ?? {}))
        text += `\n${name} = simulator.wrappers['${file}'].${name}(${name});`;
      // `typeof import(...)` and `import(...).Name` are types.
      const dynamicImport = /(?<!typeof )\bimport\(\s*'([^']+)'\s*\)(?!\.[A-Z])/g;
      const source = text.replace(
        dynamicImport,
        (call, name) => `simulator.importOnce('${url} ${name}', () => ${call})`,
      );
      return { format: 'module-typescript', source, shortCircuit: true };
    },
  });
}
