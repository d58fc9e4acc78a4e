/**
 * Fails if any file imports a module, package or named export that does not exist. The type check leaves out tests and
 * benchmarks, and CI never loads some of them. Type-only imports and the names that packages export are not checked.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'esbuild';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));
const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '*.ts', '*.tsx', '*.mts', '*.mjs'];
const files = execFileSync('git', list, { encoding: 'utf8' })
  .split('\0')
  .filter((file) => existsSync(file) && !file.endsWith('.d.ts'));

/** Checks that a package resolves, without reading its code. */
const packages: Plugin = {
  name: 'packages',
  setup: (bundler) =>
    bundler.onResolve({ filter: /^[^./]/ }, ({ path }) => ({ path: import.meta.resolve(path), external: true })),
};

try {
  await build({
    stdin: { contents: files.map((file) => `import ${JSON.stringify(`./${file}`)};`).join('\n'), resolveDir: '.' },
    bundle: true,
    write: false,
    platform: 'node',
    format: 'esm',
    loader: { '.css': 'empty' },
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    plugins: [packages],
    logLevel: 'error',
    logLimit: 0,
    logOverride: { 'import-is-undefined': 'error', 'ignored-dynamic-import': 'error' },
  });
  console.log(`The imports of ${files.length} files resolve.`);
} catch {
  // esbuild has printed the errors.
  process.exitCode = 1;
}
