/**
 * `npm run check:audit` runs `npm audit` on the packages in the last build's SBOM. A user's audit cannot see them, because
 * they are bundled. In this repository, they are development dependencies among tools that never ship.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

interface Bundled {
  readonly name: string;
  readonly version: string;
}

/** Writes a project that depends on exactly these packages. Aliases allow several versions of one. */
function writeProject(folder: string, components: readonly Bundled[]): void {
  const dependencies: Record<string, string> = {};
  const packages: Record<string, object> = { '': { dependencies } };
  for (const { name, version } of components) {
    const alias = name in dependencies ? `${name}-${version}` : name;
    dependencies[alias] = alias === name ? version : `npm:${name}@${version}`;
    packages[`node_modules/${alias}`] = { name, version };
  }

  writeFileSync(path.join(folder, 'package.json'), JSON.stringify({ dependencies }));
  writeFileSync(path.join(folder, 'package-lock.json'), JSON.stringify({ lockfileVersion: 3, packages }));
}

const { components } = JSON.parse(readFileSync('dist/sbom.cdx.json', 'utf8')) as { components: Bundled[] };
const folder = mkdtempSync(path.join(tmpdir(), 'belt-audit-'));
try {
  writeProject(folder, components);
  console.log(`Auditing ${components.length} bundled packages`);
  process.exitCode = spawnSync('npm', ['audit', '--prefix', folder], { stdio: 'inherit' }).status ?? 1;
} finally {
  rmSync(folder, { recursive: true });
}
