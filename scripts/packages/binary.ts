/** Builds the standalone binary for one architecture, as a Node.js single-executable application. */
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { machine } from 'node:os';
import path from 'node:path';

import { build } from 'esbuild';

import { runtimeProgram } from '../../src/bootstrap/runtime-program.ts';
import { AGENT_TARGET } from '../../src/swarm-agent/bundle.ts';

/** Writes `file`, the Node.js `runtime` with the npm tarball `archive` embedded. `folder` holds intermediate files. */
export async function buildBinary(file: string, runtime: string, archive: string, folder: string): Promise<void> {
  const at = (name: string): string => path.join(folder, name);
  const sha256 = hash('sha256', readFileSync(archive));
  await build({
    entryPoints: [path.join(import.meta.dirname, 'binary-start.ts')],
    outfile: at('start.cjs'),
    bundle: true,
    platform: 'node',
    target: AGENT_TARGET,
    format: 'cjs',
    minify: true,
    external: ['esbuild'],
    define: { BELT_PACKAGE: JSON.stringify(sha256.slice(0, 16)), 'import.meta.url': '"file:///"', BELT_RUNTIMES: '[]' },
  });
  const config = {
    main: at('start.cjs'),
    executable: runtime,
    output: file,
    disableExperimentalSEAWarning: true,
    assets: { package: archive },
  };
  writeFileSync(at('sea.json'), JSON.stringify(config));
  // The embedded data's format depends on the release, and the runtime of another architecture does not run here.
  run(await runtimeProgram(machine()), '--build-sea', at('sea.json'));
  chmodSync(file, 0o755);
}

function run(node: string, ...args: string[]): void {
  const { status } = spawnSync(node, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  if (status !== 0) throw new Error(`node ${args.join(' ')} exited with ${status}`);
}
