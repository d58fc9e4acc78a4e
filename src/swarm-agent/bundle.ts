/**
 * The agent as one file, `dist/belt-agent.mjs`: built from the sources when they are here and newer, as published
 * otherwise. Operator's side only.
 */
import { hash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { chmod, mkdir, readFile, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

import { BeltError, cmd } from '../errors.ts';
import { replaceFile } from '../files/atomic-file.ts';
import { buildCommit } from '../files/build-commit.ts';
import type { BundleMetadata } from '../files/third-party.ts';

/** The Node.js line of the CLI and of servers. */
export const AGENT_NODE = 26;
export const AGENT_TARGET = `node${AGENT_NODE}`;

export interface AgentBundle {
  readonly path: string;
  /** Lower-case hex: what a machine compares before it replaces its agent. */
  readonly sha256: string;
  /** `VERSION+COMMIT`, as the agent reports it. */
  readonly version: string;
}

/**
 * What stands for `require` in the bundle, an ES module: it loads a module of Node.js when the first function of it is
 * asked for. A worker needs half of them.
 */
const LAZY_REQUIRE = `const module={},require=(known=>name=>known[name]??=(of=>new Proxy({},{
get:(_,key)=>(of??=process.getBuiltinModule(name))[key]}))())({});`;

const here = dirname(fileURLToPath(import.meta.url));
let known: Promise<AgentBundle> | null = null;

/**
 * The bundle, built when it is missing or older than a source. Once per process. Throws `BeltError('failed')` where it
 * cannot be built.
 */
export function agentBundle(): Promise<AgentBundle> {
  known ??= produce();
  return known;
}

async function produce(): Promise<AgentBundle> {
  const root = packageRoot();
  // Tests build clusters of agents of an earlier release.
  const given = process.env['BELT_TEST_AGENT'] || null;
  const path = given ?? join(root, 'dist/belt-agent.mjs');
  const version = buildVersion();
  const fromSources = import.meta.url.endsWith('.ts');
  if (given === null && fromSources && (await isStale(path, root, version))) {
    await build(root, path, version);
    // No secret is in it, and other users of the computer run belt from this folder too.
    await chmod(path, 0o644);
  }
  if (!existsSync(path)) throw new BeltError('failed', `${path} is missing`, { hint: cmd`npm run build` });
  return {
    path,
    sha256: hash('sha256', await readFile(path)),
    version,
  };
}

/** Returns `VERSION+COMMIT` of this belt and of the agent it installs, or `VERSION` when the commit is unknown. */
export function buildVersion(): string {
  const { version } = JSON.parse(readFileSync(join(packageRoot(), 'package.json'), 'utf8')) as { version: string };
  const commit = buildCommit();
  return commit === null ? version : `${version}+${commit}`;
}

const firstLine = (version: string): string => `// belt-agent ${version}\n`;

/** Upwards to the folder with belt's package.json: the clone's, or the installed package's. */
export function packageRoot(): string {
  for (let folder = here; folder !== dirname(folder); folder = dirname(folder)) {
    const file = join(folder, 'package.json');
    if (existsSync(file) && (JSON.parse(readFileSync(file, 'utf8')) as { name?: string }).name === 'swarmbelt')
      return folder;
  }
  throw new BeltError('failed', `belt's package.json not found in ${here} or its parents`);
}

async function isStale(path: string, root: string, version: string): Promise<boolean> {
  if (!existsSync(path)) return true;
  if (!(await readFile(path, 'latin1')).startsWith(firstLine(version))) return true;
  const built = (await stat(path)).mtimeMs;
  const sources = ['package-lock.json', 'src/errors.ts'].map((file) => join(root, file));
  for (const folder of ['src/swarm-agent', 'src/certs', 'src/files', 'src/http', 'src/net', 'src/planning']) {
    if (!existsSync(join(root, folder))) continue;
    for (const name of await readdir(join(root, folder), { recursive: true }))
      if (name.endsWith('.ts')) sources.push(join(root, folder, name));
  }
  for (const source of sources) if ((await stat(source)).mtimeMs > built) return true;
  return false;
}

async function build(root: string, path: string, version: string): Promise<void> {
  const program = await bundled(join(root, 'src/swarm-agent/main.ts'), version);
  await mkdir(dirname(path), { recursive: true });
  // Two belts may build at once: each writes its own file and renames it, the last one wins with the same bytes.
  await replaceFile(path, program);
}

/** A program of the agent’s code as one file, as agents are. Throws `BeltError('failed')` where none can be built. */
export async function bundled(entry: string, version: string): Promise<Uint8Array> {
  return (await bundleWithNotices(entry, version)).program;
}

/** Like {@link bundled}, and also returns esbuild's metafile. The program ends with its notices and SBOM. */
export async function bundleWithNotices(
  entry: string,
  version: string,
): Promise<{ program: Uint8Array; metafile: BundleMetadata }> {
  const esbuild = await import('esbuild').catch((error: unknown) => {
    throw new BeltError('failed', 'The agent bundle is not built, and esbuild is not installed', {
      cause: error,
      hint: cmd`npm ci`,
    });
  });
  const result = await esbuild.build({
    entryPoints: [resolve(entry)],
    absWorkingDir: packageRoot(),
    metafile: true,
    bundle: true,
    write: false,
    platform: 'node',
    target: AGENT_TARGET,
    format: 'cjs',
    // Of packages that come in both forms the one of which only what is used is taken: 135 KB less.
    mainFields: ['module', 'main'],
    minify: true,
    // Or valibot's pattern for emoji, which nothing uses, becomes a call that stays and runs at each start.
    supported: { 'regexp-unicode-property-escapes': true },
    legalComments: 'none',
    define: {
      BELT_VERSION: JSON.stringify(version),
    },
    logLevel: 'silent',
    banner: { js: firstLine(version) + LAZY_REQUIRE },
  });
  const [output] = result.outputFiles;
  if (output === undefined) throw new BeltError('failed', 'esbuild produced no output');
  const { bundledComponents, notices, sbom } = await import('../files/third-party.ts');
  const components = bundledComponents(packageRoot(), [result.metafile]);
  const legal = `${notices('belt-agent', components)}\nSBOM: ${JSON.stringify(sbom('belt-agent', version, components))}`;
  // One character beyond Latin-1 would make V8 store the whole source in two bytes per character.
  const comment = legal.replace(/[^\n -~]/gu, (letter) => (/\s/.test(letter) ? ' ' : '?')).replace(/^/gm, '// ');
  return { program: Buffer.from(`${output.text}${comment}\n`), metafile: result.metafile };
}
