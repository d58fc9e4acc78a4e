/** The part of the command line of Node.js that belt's scripts use, for machines whose runtime is the single binary. */
import { builtinModules, createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { constants, Script } from 'node:vm';

const AS_MODULE = '--input-type=module';

/** Runs `node --version`, `node [FLAG…] FILE [ARG…]` or `node [--input-type=module] -e SCRIPT [--] [ARG…]`. */
export async function actAsNode(args: readonly string[]): Promise<void> {
  if (args[0] === '--version') return console.log(process.version);

  const at = args.findIndex((arg) => !arg.startsWith('-'));
  const flags = args.slice(0, at);
  const [source = '', ...rest] = args.slice(at);
  if (!flags.includes('-e')) {
    for (const flag of flags) setFlagsFromString(flag);
    process.argv = [process.execPath, path.resolve(source), ...rest];
    return load(pathToFileURL(path.resolve(source)).href);
  }

  process.argv = [process.execPath, ...(rest[0] === '--' ? rest.slice(1) : rest)];
  exposeBuiltins();
  if (flags.includes(AS_MODULE)) return load(`data:text/javascript,${encodeURIComponent(source)}`);
  Object.assign(globalThis, { require: createRequire(process.execPath) });
  new Script(source).runInThisContext();
}

/** A script of `node -e` can use a built-in module without importing it. */
function exposeBuiltins(): void {
  for (const name of builtinModules.filter((one) => !(one in globalThis)))
    Object.defineProperty(globalThis, name, { configurable: true, get: () => process.getBuiltinModule(name) });
}

/** A single-executable application has no module loader of its own, so this uses the default Node.js loader. */
async function load(url: string): Promise<void> {
  const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
  await new Script(`import(${JSON.stringify(url)})`, { importModuleDynamically }).runInThisContext();
}
