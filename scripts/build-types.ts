/** Builds the library's type declarations, limited to those reachable from `src/library.ts`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';

/** Writes `dist/types` and removes the declarations that the library does not use. Throws if the compiler fails. */
export async function buildTypes(root: string): Promise<void> {
  const out = path.join(root, 'dist/types');
  const compiler = path.join(root, 'node_modules/typescript/bin/tsc');
  // `npm run check` checks the types, so an install need not.
  const args = [compiler, '--noCheck', '-p', path.join(root, 'tsconfig.types.json')];
  const [status] = await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit');
  if (status !== 0) throw new Error(`Failed to build types: tsc exited with ${status}`);
  const needed = new Set<string>();
  const visit = (file: string): void => {
    if (needed.has(file)) return;
    needed.add(file);
    for (const [, target = ''] of readFileSync(file, 'utf8').matchAll(/from '(\.[^']+)\.ts'/g))
      visit(path.resolve(path.dirname(file), `${target}.d.ts`));
  };
  visit(path.join(out, 'src/library.d.ts'));
  for (const name of readdirSync(out, { recursive: true, encoding: 'utf8' }))
    if (name.endsWith('.d.ts') && !needed.has(path.join(out, name))) rmSync(path.join(out, name));
}
