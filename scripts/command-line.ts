/**
 * Builds the published CLI and library. esbuild splits the code into chunks at dynamic imports. This script wraps the chunks as
 * functions in two files, because startup time grows with the files opened and bytes read. `dist/lib/belt.cjs` has the
 * chunks for frequent commands, and `dist/lib/rest.cjs` has the others. Its first line is an index, by which a command
 * compiles only the chunks that it uses. The library has two such files of its own.
 */
import { writeFile } from 'node:fs/promises';
import path from 'node:path';

import { build, type BuildOptions, type Metafile, transform } from 'esbuild';

import { AGENT_TARGET } from '../src/swarm-agent/bundle.ts';

/** Entry points for the first file: help, shell completion, and `ls` with its dependencies. */
const FREQUENT_ENTRY_POINTS = [
  /^src\/cli\/(main|process|commands|command-context|views\/list|commands\/(ls|completion))\.ts$/,
  /^src\/(cli\/args\/parse|config\/(settings|variables)|workspace\/(consent|driver-options))\.ts$/,
  /^drivers\/(local\/driver|[a-z0-9]+\/options)\.ts$/,
];

export interface Program {
  readonly entryPoint: string;
  /** The names of its two files. */
  readonly first: string;
  readonly rest: string;
  /** The entry points whose chunks go into the first file. */
  readonly frequent: readonly RegExp[];
}

export const COMMAND_LINE: Program = {
  entryPoint: 'src/cli/main.ts',
  first: 'belt.cjs',
  rest: 'rest.cjs',
  frequent: FREQUENT_ENTRY_POINTS,
};

export const LIBRARY: Program = {
  entryPoint: 'src/library.ts',
  first: 'library.cjs',
  rest: 'library-rest.cjs',
  frequent: [/^src\/library\.ts$/],
};

/**
 * One shared version of the CommonJS helpers that esbuild adds to each chunk. A chunk's exports are used directly, and
 * Node.js modules are copied only on first import. With 70 chunks, copying took a tenth of the startup time.
 */
const HELPERS = `const own=new Set,copies=[new Map,new Map];
const __export=(to,all)=>{for(const name in all)Object.defineProperty(to,name,{get:all[name],enumerable:true})};
const __toCommonJS=(part)=>(own.add(part),part);
const __toESM=(from,inNode)=>{if(from==null||own.has(from))return from??{};
const known=copies[inNode?1:0];let to=known.get(from);if(to)return to;
known.set(from,to=Object.create(Object.getPrototypeOf(from)));
if(inNode||!from.__esModule)Object.defineProperty(to,'default',{value:from,enumerable:true});
for(const key of Object.getOwnPropertyNames(from))if(!Object.hasOwn(to,key))
Object.defineProperty(to,key,{get:()=>from[key],enumerable:Object.prototype.propertyIsEnumerable.call(from,key)});
return to};`;
const HELPER =
  /^var __(?:create|defProp|getOwn\w+|getProtoOf|hasOwnProp|export|copyProps|toESM|toCommonJS) = (?:.*;|[\s\S]*?\n(?:\};|\)\);))$/gm;

/**
 * The chunk loader. It reads and evaluates each chunk on first use. The second file stays open, so a running command
 * keeps its own release when an upgrade replaces that file. Source maps only apply to a file that Node.js has loaded
 * itself.
 */
const loaderFor = (rest: string, indexBytes: number): string => `const made={};let parts,rest;
const openRest=()=>{if(process.sourceMapsEnabled){
const all=require('./${rest}')(__export,__toESM,__toCommonJS);return(id)=>all[id]}
const filename=__dirname+'/${rest}',fs=require('node:fs'),file=fs.openSync(filename,'r'),opened=fs.fstatSync(file);
const read=(at,length)=>{const bytes=Buffer.allocUnsafe(length),count=fs.readSync(file,bytes,0,length,at);
if(count!==length||fs.fstatSync(file).mtimeMs!==opened.mtimeMs)
throw new Error(filename+' was overwritten while belt was running. Rerun the command.');
return bytes.toString()};
const start=${indexBytes},index=JSON.parse(read(2,start-2)),{compileFunction}=require('node:vm');
const names=['module','exports','require','__beltUrl','__export','__toESM','__toCommonJS','__filename','__dirname'];
return(id)=>{if(!index[id])return;const[at,length,lineOffset]=index[id];
const code="'use strict';"+read(start+at,length);
const run=compileFunction(code,names,{filename,lineOffset,columnOffset:-13});
return(...args)=>run(...args,__export,__toESM,__toCommonJS,filename,__dirname)}};
const load=(id)=>{if(made[id])return made[id].exports;
const run=parts[id]??(/^\\.\\/[^/]+\\.js$/.test(id)?(rest??=openRest())(id):undefined);
if(!run)return require(id);
const part=made[id]={exports:{}};run(part,part.exports,load,__beltUrl);return part.exports};`;

/** Writes both files to `folder`, each with its source map, and returns esbuild's metafile. */
export async function buildProgram(
  { entryPoint: main, first, rest, frequent }: Program,
  folder: string,
  options: BuildOptions,
): Promise<{ metafile: Metafile | undefined }> {
  const { metafile, outputFiles = [] } = await build({
    ...options,
    banner: {},
    format: 'esm',
    splitting: true,
    metafile: true,
    write: false,
    sourcemap: 'inline',
    entryPoints: { main },
    outdir: folder,
    outExtension: {},
  });
  const outputs = new Map(Object.entries(metafile?.outputs ?? {}).map(([file, one]) => [path.basename(file), one]));
  const eager = new Set<string>();
  const visit = (name: string): void => {
    if (eager.has(name)) return;
    eager.add(name);
    for (const { path: file, kind } of outputs.get(name)?.imports ?? [])
      if (kind === 'import-statement' && outputs.has(path.basename(file))) visit(path.basename(file));
  };
  for (const [name, { entryPoint = '' }] of outputs) if (frequent.some((one) => one.test(entryPoint))) visit(name);

  const chunks = await Promise.all(
    outputFiles.map(async ({ path: file, text }) => {
      const transformOptions = {
        sourcefile: file,
        sourcesContent: false,
        platform: 'node',
        target: AGENT_TARGET,
      } as const;
      const { code: commonJs } = await transform(text, {
        ...transformOptions,
        sourcemap: 'inline',
        format: 'cjs',
        supported: { 'dynamic-import': false },
      });
      // Keep the line breaks so that the source map stays valid.
      const withoutHelpers = commonJs.replace(HELPER, (helper) => helper.replaceAll(/[^\n]/g, ''));
      const { code, map } = await transform(withoutHelpers, {
        ...transformOptions,
        format: 'cjs',
        sourcemap: 'external',
        minify: true,
      });
      const name = path.basename(file);
      // For a dynamically imported CommonJS package, esbuild exports only the default. Importers need the named
      // exports.
      const { entryPoint, exports = [] } = outputs.get(name) ?? {};
      const isPackage = entryPoint !== undefined && exports.join() === 'default';
      const end = isPackage ? 'module.exports=module.exports.default;' : '';
      return { name, code: `${code}${end}`, map: JSON.parse(map) as object };
    }),
  );
  /** Resolves with the size of the file's index. */
  const write = async (name: string, isEager: boolean, before: string, after: string): Promise<number> => {
    const sections: object[] = [];
    const index: Record<string, [offset: number, bytes: number, line: number]> = {};
    // The index takes the first line of the second file.
    const end = { line: isEager ? 0 : 1, offset: 0 };
    let text = '';
    const append = (lines: string): void => {
      text += `${lines}\n`;
      end.line += lines.split('\n').length;
      end.offset += Buffer.byteLength(lines) + 1;
    };

    append(before);
    for (const chunk of chunks.filter((one) => eager.has(one.name) === isEager)) {
      // V8 compiles a parenthesized function eagerly and includes it in the compile cache.
      append(`"./${chunk.name}":(function(module,exports,require,__beltUrl){`);
      sections.push({ offset: { line: end.line, column: 0 }, map: chunk.map });
      index[`./${chunk.name}`] = [end.offset, Buffer.byteLength(chunk.code), end.line];
      append(`${chunk.code}}),`);
    }

    const head = isEager ? '' : `//${JSON.stringify(index)}\n`;
    await writeFile(path.join(folder, name), `${head}${text}${after}\n//# sourceMappingURL=${name}.map\n`);
    await writeFile(path.join(folder, `${name}.map`), JSON.stringify({ version: 3, sources: [], sections }));
    return Buffer.byteLength(head);
  };

  // The outer function needs parentheses too. Otherwise every run compiles all chunks again, despite the cache.
  const wrapper = "'use strict';module.exports=(function(__export,__toESM,__toCommonJS){return{";
  const indexBytes = await write(rest, false, wrapper, '}});');

  const url = `const __beltUrl=require('node:url').pathToFileURL(__filename).href;`;
  await write(
    first,
    true,
    `'use strict';${url}${HELPERS}${loaderFor(rest, indexBytes)}parts={`,
    "};module.exports=load('./main.js');",
  );
  return { metafile };
}
