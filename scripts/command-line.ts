/**
 * The published command line. esbuild cuts it into parts where code is loaded when it is used; here the parts become
 * functions in two files, because a start costs by the files it opens, and by the bytes it reads. `dist/lib/belt.cjs`
 * has the parts that lines typed all day need, `dist/lib/rest.cjs` all others.
 */
import { writeFile } from 'node:fs/promises';
import path from 'node:path';

import { build, type BuildOptions, type Metafile, transform } from 'esbuild';

/** What the first file is made for: the help, a Tab, `ls` and what it asks. */
const EVERY_DAY = [
  /^src\/cli\/(main|process|commands|command-context|views\/list|commands\/(ls|completion))\.ts$/,
  /^src\/(cli\/args\/parse|config\/(settings|variables)|workspace\/(consent|driver-options))\.ts$/,
  /^drivers\/(local\/driver|[a-z0-9]+\/options)\.ts$/,
];

/**
 * What esbuild puts before each part to speak CommonJS, for all parts once. A part's exports are taken as they are, and
 * those of Node.js are copied for the first that asks: with 70 parts, copies were a tenth of a start.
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

/** Gives a part by its name, made when it is first asked for. */
const LOAD = `const made={};let parts,hasRest=false;
const load=(id)=>{if(made[id])return made[id].exports;
if(!parts[id]&&/^\\.\\/[^/]+\\.js$/.test(id)&&!hasRest){hasRest=true;
Object.assign(parts,require('./rest.cjs')(__export,__toESM,__toCommonJS))}
if(!parts[id])return require(id);
const part=made[id]={exports:{}};parts[id](part,part.exports,load,__beltUrl);return part.exports};`;

/** Writes both files to `folder`, each with its source map, and returns esbuild's metafile. */
export async function buildCommandLine(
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
    entryPoints: { main: 'src/cli/main.ts' },
    outdir: folder,
    outExtension: {},
  });
  const outputs = new Map(Object.entries(metafile?.outputs ?? {}).map(([file, one]) => [path.basename(file), one]));
  const early = new Set<string>();
  const take = (name: string): void => {
    if (early.has(name)) return;
    early.add(name);
    for (const { path: file, kind } of outputs.get(name)?.imports ?? [])
      if (kind === 'import-statement' && outputs.has(path.basename(file))) take(path.basename(file));
  };
  for (const [name, { entryPoint = '' }] of outputs) if (EVERY_DAY.some((one) => one.test(entryPoint))) take(name);

  const parts = await Promise.all(
    outputFiles.map(async ({ path: file, text }) => {
      const how = { sourcefile: file, sourcesContent: false, platform: 'node', target: 'node20' } as const;
      const { code: commonJs } = await transform(text, {
        ...how,
        sourcemap: 'inline',
        format: 'cjs',
        supported: { 'dynamic-import': false },
      });
      // The lines stay, so that the source map holds.
      const bare = commonJs.replace(HELPER, (helper) => helper.replaceAll(/[^\n]/g, ''));
      const { code, map } = await transform(bare, { ...how, format: 'cjs', sourcemap: 'external', minify: true });
      const name = path.basename(file);
      // Of a CommonJS package that is loaded by import() esbuild gives the default alone; who asks wants the names in it.
      const { entryPoint, exports = [] } = outputs.get(name) ?? {};
      const isPackage = entryPoint !== undefined && exports.join() === 'default';
      const end = isPackage ? 'module.exports=module.exports.default;' : '';
      return { name, code: `${code}${end}`, map: JSON.parse(map) as object };
    }),
  );
  const write = async (name: string, isEarly: boolean, before: string, after: string): Promise<void> => {
    const lines = [before];
    const sections: object[] = [];
    for (const part of parts.filter((one) => early.has(one.name) === isEarly)) {
      // In brackets V8 compiles a function with its file, and keeps it in the cache of compiled code.
      lines.push(`"./${part.name}":(function(module,exports,require,__beltUrl){`);
      sections.push({ offset: { line: lines.join('\n').split('\n').length, column: 0 }, map: part.map });
      lines.push(`${part.code}}),`);
    }
    await writeFile(path.join(folder, name), `${lines.join('\n')}\n${after}\n//# sourceMappingURL=${name}.map\n`);
    await writeFile(path.join(folder, `${name}.map`), JSON.stringify({ version: 3, sources: [], sections }));
  };
  const url = `const __beltUrl=require('node:url').pathToFileURL(__filename).href;`;
  await write('belt.cjs', true, `'use strict';${url}${HELPERS}${LOAD}parts={`, "};load('./main.js');");
  await write('rest.cjs', false, "'use strict';module.exports=(__export,__toESM,__toCommonJS)=>({", '});');
  return { metafile };
}
