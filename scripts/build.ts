/**
 * `npm run build`: what is published, which needs no other package. `dist/belt.cjs` is the
 * CLI's start; `command-line.ts` makes the two files of all the rest of it. Clouds' SDKs and other large packages are
 * files beside them. `dist/lib/host.cjs` is the host process of the local driver, `dist/lib/library.js`
 * belt for programs; `dist/belt-agent.mjs` the agent and `dist/belt-exporter.mjs` the exporter.
 * `dist/dashboard` is the dashboard's page.
 */
import { chmod, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

import { build, type BuildOptions, type Plugin } from 'esbuild';

import { lockedRuntimes } from '../src/bootstrap/runtime-program.ts';
import { buildCommit } from '../src/files/build-commit.ts';
import { type BundleMetadata, bundledComponents, notices, sbom } from '../src/files/third-party.ts';
import { bundlePage } from '../src/operations/dashboard/http/page.ts';
import { AGENT_TARGET, buildVersion, bundleWithNotices } from '../src/swarm-agent/bundle.ts';
import { buildTypes } from './build-types.ts';
import { buildProgram, COMMAND_LINE, LIBRARY } from './command-line.ts';
import { manPage } from './reference.ts';

const root = fileURLToPath(new URL('..', import.meta.url));
/** With this argument, only the command line is built, into that directory: `belt controller install` ships it. */
const [, , elsewhere] = process.argv;
const at = (name: string): string => path.join(name.startsWith('dist') ? (elsewhere ?? root) : root, name);

/**
 * yargs measures its help with tables of all of Unicode, whose regular expressions cost a third of a start; belt's help
 * is plain text.
 */
const plainWidth: Plugin = {
  name: 'plain-width',
  setup(builder) {
    const ofHelp = ({ importer, namespace }: { importer: string; namespace: string }): boolean =>
      namespace === 'plain-wrap' || /node_modules\/(yargs|cliui)\//.test(importer);
    builder.onResolve({ filter: /^string-width$/ }, (from) =>
      ofHelp(from) ? { path: 'string-width', namespace: 'plain-width' } : undefined,
    );
    builder.onLoad({ filter: /.*/, namespace: 'plain-width' }, () => ({
      contents: 'export default (text) => text.length;',
      loader: 'js',
    }));
    // What wraps the help measures too; what else wraps (listr2) keeps its own.
    builder.onResolve({ filter: /^wrap-ansi$/ }, async (from) => {
      if (!ofHelp(from) || from.pluginData === plainWidth) return undefined;
      const { path: file } = await builder.resolve(from.path, {
        kind: from.kind,
        resolveDir: from.resolveDir,
        importer: from.importer,
        pluginData: plainWidth,
      });
      return { path: file, namespace: 'plain-wrap' };
    });
    builder.onLoad({ filter: /.*/, namespace: 'plain-wrap' }, async ({ path: file }) => ({
      contents: await readFile(file, 'utf8'),
      resolveDir: path.dirname(file),
      loader: 'js',
    }));
  },
};

/**
 * Large packages that few lines need, each a file of its own beside `dist/lib/belt.cjs`: what is not opened need not be
 * compiled, and of the clouds' SDKs only that of the driver in use is.
 */
const APART = [
  ...['do-wrapper', 'dockerode', 'ssh2'],
  ...['@azure/arm-compute', '@azure/arm-network', '@azure/arm-resources', '@azure/identity'],
  ...['yaml', 'listr2', 'age-encryption', 'modern-tar'],
];
const fileOf = (name: string): string => name.replace('@', '').replaceAll('/', '-');
const packagesApart: Plugin = {
  name: 'packages-apart',
  setup: (builder) =>
    builder.onResolve({ filter: new RegExp(`^(${APART.join('|')})$`) }, ({ path: name, kind }) =>
      kind === 'entry-point' ? undefined : { path: `./${fileOf(name)}.cjs`, external: true },
    ),
};

/** The SDKs of EC2 and its load balancers. They share one file, because most of their code is the same. */
const ec2SdkApart: Plugin = {
  name: 'ec2-sdk-apart',
  setup: (builder) =>
    builder.onResolve({ filter: /^\.\/(elb-)?sdk\.ts$/ }, () => ({ path: './ec2-sdk.cjs', external: true })),
};
/**
 * Its schemas have constants for keys. esbuild takes those for calls, and leaves out what nobody uses only where they
 * are words.
 */
const schemasOfWords: Plugin = {
  name: 'schemas-of-words',
  setup: (builder) =>
    builder.onLoad({ filter: /client-ec2\/dist-es\/schemas\/schemas_0\.js$/ }, async ({ path: file }) => {
      const text = await readFile(file, 'utf8');
      const words = new Map([...text.matchAll(/^const (_\w+) = (".*");$/gm)].map(([, name, word]) => [name, word]));
      return {
        contents: text.replace(/\[(_\w+)\]:/g, (key, name: string) => `${words.get(name) ?? key}:`),
        loader: 'js',
      };
    }),
};

/** A module that loads `file` when one of its exports is first read. */
function loadedWhenUsed(file: string, names: readonly string[]): string {
  const getters = names.map((one) => `get ${one}(){return load().${one}}`);
  return `let it;const load=()=>it??=require('${file}');module.exports={${getters.join()}}`;
}

/**
 * Parts of Node.js that few lines need and that cost more than all of belt's own start (`crypto` alone a tenth of it),
 * each loaded when something of it is used.
 */
const BUILTINS = ['child_process', 'crypto', 'fs/promises', 'http', 'https', 'net', 'os', 'tls', 'v8', 'zlib'];
const builtinsWhenUsed: Plugin = {
  name: 'builtins-when-used',
  setup: (builder) => {
    builder.onResolve({ filter: new RegExp(`^node:(${BUILTINS.join('|')})$`) }, ({ path: name, namespace }) =>
      namespace === 'when-used' ? { path: name, external: true } : { path: name, namespace: 'when-used' },
    );
    builder.onLoad({ filter: /.*/, namespace: 'when-used' }, async ({ path: name }) => {
      const names = Object.keys((await import(name)) as object).filter((one) => one !== 'default');
      return { contents: loadedWhenUsed(name, names), loader: 'js' };
    });
  },
};

/** Many commands can reach SSH, and few of their runs do. The package takes as long to load as all of `belt ls`. */
const sshWhenUsed: Plugin = {
  name: 'ssh-when-used',
  setup: (builder) => {
    const namespace = 'ssh-when-used';
    builder.onResolve({ filter: /^ssh2$/ }, ({ path: name }) => ({ path: name, namespace }));
    builder.onResolve({ filter: /.*/, namespace }, ({ path: file }) => ({ path: file, external: true }));
    builder.onLoad({ filter: /.*/, namespace }, async () => ({
      contents: loadedWhenUsed('./ssh2.cjs', Object.keys((await import('ssh2')).default)),
      loader: 'js',
    }));
  },
};

/**
 * Letters beyond ASCII as escapes, also in regular expressions, where esbuild leaves them: one of them makes V8 keep,
 * and compile, the whole file in two bytes a letter.
 */
const plainLetters: Plugin = {
  name: 'plain-letters',
  setup: (builder) =>
    builder.onLoad({ filter: /\.ts$/ }, async ({ path: file }) => ({
      contents: (await readFile(file, 'utf8')).replace(
        /[^\0-\x7f]/g,
        (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`,
      ),
      loader: 'ts',
    })),
};

/** dockerode loads what only builds of images need. */
const noImageBuilds: Plugin = {
  name: 'no-image-builds',
  setup: (builder) => {
    builder.onResolve({ filter: /^(@grpc\/.*|protobufjs)$/ }, () => ({ path: 'nothing', namespace: 'nothing' }));
    builder.onLoad({ filter: /.*/, namespace: 'nothing' }, () => ({ contents: 'module.exports = {};', loader: 'js' }));
  },
};

const common: BuildOptions = {
  absWorkingDir: root,
  bundle: true,
  platform: 'node',
  target: AGENT_TARGET,
  format: 'cjs',
  outExtension: { '.js': '.cjs' },
  minify: true,
  metafile: true,
  legalComments: 'none',
  logLevel: 'warning',
  // Native parts are a gain that npm may build for a clone; without them ssh2 does the same in JavaScript.
  external: ['esbuild', '*.node'],
  define: {
    'import.meta.url': '__beltUrl',
    BELT_RUNTIMES: JSON.stringify(lockedRuntimes(root)),
    BELT_COMMIT: JSON.stringify(buildCommit()),
  },
};
const strict = "'use strict';const __beltUrl=require('node:url').pathToFileURL(__filename).href;";

/** A recovery may install the controller on a manager that still has the runtime of belt 0.9.0. */
const TOO_OLD =
  "if(parseInt(process.versions.node)<26&&process.argv[2]!=='--controller'){" +
  'console.error(`belt requires Node.js 26, but this is ${process.version}.`);process.exit(1)}';
const own: BuildOptions = { ...common, sourcemap: 'linked', sourcesContent: false, banner: { js: strict } };
const inner: BuildOptions = {
  plugins: [plainWidth, sshWhenUsed, packagesApart, ec2SdkApart, builtinsWhenUsed, plainLetters],
};

/** Turns each function that the library exports into one that loads its module when it is called. All are async. */
const functionsWhenCalled: Plugin = {
  name: 'functions-when-called',
  setup: (builder) =>
    builder.onLoad({ filter: /\/src\/library\.ts$/ }, async ({ path: file }) => {
      const lazy = (_line: string, names: string, from: string): string =>
        (names.match(/\w+/g) ?? [])
          .map((name) => `export const ${name} = async (...args) => (await import('${from}')).${name}(...args);`)
          .join('');
      const text = await readFile(file, 'utf8');
      return { contents: text.replace(/^export \{([^}]+)\} from '(\.\/library\/[^']+)';$/gm, lazy), loader: 'ts' };
    }),
};

async function buildLibrary(): ReturnType<typeof buildProgram> {
  const plugins = [functionsWhenCalled, ...(inner.plugins ?? [])];
  const result = await buildProgram(LIBRARY, at('dist/lib'), { ...own, ...inner, plugins });

  const main = Object.values(result.metafile?.outputs ?? {}).find((one) => one.entryPoint === LIBRARY.entryPoint);
  const exported = `export const { ${main?.exports.join(', ')} } = library;`;
  await writeFile(at('dist/lib/library.js'), `import library from './${LIBRARY.first}';\n${exported}\n`);
  return result;
}

// esbuild and tsc are Go programs, which spend much of a short run collecting garbage.
process.env['GOGC'] ??= '300';
await rm(at('dist'), { recursive: true, force: true });
await mkdir(at('dist/lib'), { recursive: true });
const types = elsewhere === undefined ? buildTypes(root) : null;
const results = await Promise.all([
  build({
    ...own,
    // An older Node.js must be able to read what tells it so.
    target: 'node12',
    banner: { js: `#!/usr/bin/env node\n${strict}${TOO_OLD}` },
    // The cache must be there before what comes out of it; where stack traces are asked for they name the sources.
    stdin: {
      contents: `import { enableCompileCache } from './src/files/user-folders.ts';
        enableCompileCache();
        if (process.argv.includes('--debug')) process.setSourceMapsEnabled(true);
        require('./lib/belt.cjs');`,
      resolveDir: root,
    },
    external: ['./lib/belt.cjs'],
    outfile: at('dist/belt.cjs'),
    sourcemap: false,
    plugins: [builtinsWhenUsed],
  }),
  buildProgram(COMMAND_LINE, at('dist/lib'), { ...own, ...inner }),
  ...(elsewhere === undefined ? [buildLibrary()] : []),
  build({
    ...own,
    ...inner,
    entryPoints: { host: 'drivers/local/host.ts' },
    outdir: at('dist/lib'),
  }),
  build({
    ...common,
    entryPoints: Object.fromEntries(APART.filter((name) => name !== 'ssh2').map((name) => [fileOf(name), name])),
    outdir: at('dist/lib'),
    plugins: [packagesApart, noImageBuilds],
  }),
  // ssh2's server recognizes a session by the name of its class.
  build({
    ...common,
    entryPoints: { ssh2: 'ssh2' },
    outdir: at('dist/lib'),
    keepNames: true,
  }),
  build({
    ...common,
    stdin: { contents: "export * from './sdk.ts'; export * from './elb-sdk.ts';", resolveDir: at('drivers/ec2') },
    outfile: at('dist/lib/ec2-sdk.cjs'),
    mainFields: ['module', 'main'],
    plugins: [schemasOfWords],
  }),
]);
const exporter = await bundleWithNotices(at('src/swarm/metrics/exporter-main.ts'), buildVersion());
await writeFile(at('dist/belt-exporter.mjs'), exporter.program);
if (elsewhere !== undefined) process.exit(0);
const agent = await bundleWithNotices(at('src/swarm-agent/main.ts'), buildVersion());
const page = await bundlePage();
await mkdir(at('dist/dashboard'));
for (const [name, content] of page.files) await writeFile(at(`dist/dashboard/${name}`), content);
const metafiles = [...results, agent, exporter, page].map(({ metafile }) => metafile as BundleMetadata);
const components = bundledComponents(root, metafiles);
await writeFile(at('dist/THIRD-PARTY-NOTICES.txt'), notices('belt', components));
await writeFile(
  at('dist/sbom.cdx.json'),
  `${JSON.stringify(sbom('swarmbelt', buildVersion(), components), null, 2)}\n`,
);
await chmod(at('dist/belt.cjs'), 0o755);
await types;
await writeFile(at('dist/belt-agent.mjs'), agent.program);
// A package that root installs is read by every user.
await chmod(at('dist/belt-agent.mjs'), 0o644);
const { version } = JSON.parse(await readFile(at('package.json'), 'utf8')) as { version: string };
await writeFile(at('dist/belt.1'), await manPage(version));
console.log(`built dist (agent: ${Math.round(Buffer.byteLength(agent.program) / 1000)} kB)`);
