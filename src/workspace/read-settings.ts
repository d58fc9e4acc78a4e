/** Reads the configuration from flags, the environment and files. Parsers and schemas are loaded only if required. */
import path from 'node:path';

import { blocksNamedIn, driverBlocks } from '../../drivers/registry.ts';
import type { ConfigFile } from '../config/config-file.ts';
import type { FileSettings, ImpliedSettings, Settings, SettingsSources } from '../config/settings.ts';
import type { DriverBlock } from '../config/top-level-keys.ts';
import { isBeltError } from '../errors.ts';
import { clusterFiles } from '../state/cluster.ts';
import { type Home, misnamedFiles } from '../state/find-home.ts';
import { readConfig } from './read-config.ts';
import { factsGeneration, hasFactsCache } from './facts/place.ts';

/** The parts of a workspace that select the configuration. */
interface SettingsPlace {
  readonly home: Home;
  readonly clusterName: string;
  readonly ports: { readonly cwd: string; readonly env: Readonly<Record<string, string | undefined>> };
  readonly choice: {
    readonly dryRun?: boolean | undefined;
    readonly driver?: string | undefined;
    readonly declared?: ConfigFile | undefined;
    readonly implied?: ImpliedSettings | undefined;
  };
  tell(code: 'unknown_variable' | 'file_ignored', message: string): void;
  blocks(): Promise<readonly DriverBlock[]>;
}

function readFiles(ws: SettingsPlace): Pick<SettingsSources, 'clusterFile' | 'projectFile'> {
  return {
    clusterFile: readConfig(clusterFiles(ws.home, ws.clusterName).config, ws.ports.cwd),
    projectFile: ws.home.projectFile === null ? null : readConfig(ws.home.projectFile, ws.ports.cwd),
  };
}

/** What the configuration files contain now. Throws `config`. */
export async function readFileSettings(ws: SettingsPlace): Promise<FileSettings> {
  if (Object.values(readFiles(ws)).every((file) => file === null)) return {};
  const [{ fileSettings }, yaml, blocks] = await Promise.all([
    import('../config/settings.ts'),
    import('../config/config-file.ts'),
    ws.blocks(),
  ]);
  return fileSettings(readFiles(ws), blocks, yaml);
}

/** Returns a reader that keeps the settings until the cluster's facts change them, and then calls `onChange`. */
export function settingsReader(ws: SettingsPlace, onChange: () => void): () => Promise<Settings> {
  let settings: Promise<Settings> | undefined;
  let generation = 0;

  const reread = async (before: Settings): Promise<Settings> => {
    // A running command or controller must survive a file that has become invalid.
    const after = await readSettings(ws, { isQuiet: true }).catch((error: unknown) =>
      isBeltError(error, 'config') ? before : Promise.reject(error),
    );
    if (JSON.stringify([after.top, after.blocks]) !== JSON.stringify([before.top, before.blocks])) onChange();
    return after;
  };
  return () => {
    if (settings === undefined) settings = readSettings(ws);
    else if (generation !== factsGeneration()) settings = settings.then(reread);
    generation = factsGeneration();
    return settings;
  };
}

/** The settings that the cluster's `config.yml` would give with this content. Throws `config`. */
export function draftSettings(ws: SettingsPlace, content: string): Promise<Settings> {
  const name = path.relative(ws.ports.cwd, clusterFiles(ws.home, ws.clusterName).config);
  return readSettings(ws, { isQuiet: true, draft: { name, content } });
}

interface ReadOptions {
  readonly isQuiet?: boolean;
  readonly draft?: ConfigFile;
}

/** Throws `config` with every error at once. */
async function readSettings(ws: SettingsPlace, { isQuiet = false, draft }: ReadOptions = {}): Promise<Settings> {
  const [{ resolveSettings }, { unknownVariables }] = await Promise.all([
    import('../config/settings.ts'),
    import('../config/variables.ts'),
  ]);
  const cached = hasFactsCache(ws) ? await import('./facts/fact-layer.ts') : undefined;
  const files = { ...readFiles(ws), ...(draft && { clusterFile: draft }), declaredFile: ws.choice.declared };
  const flags = ws.choice.driver === undefined ? {} : { driver: ws.choice.driver };
  // Where no file is read and no driver named, the options of the others need not be loaded to see it.
  const { env } = ws.ports;
  const isGiven = [flags.driver, env['BELT_DRIVER'], ...Object.values(files)].some((one) => one != null);
  const hasDriverFacts = Object.keys(cached?.readFactsCache(ws).facts ?? {}).some((key) => /^\w+\./.test(key));
  const builtIn = await (isGiven || hasDriverFacts ? driverBlocks() : blocksNamedIn(env));
  // What was meant may be any driver's.
  const blocks = unknownVariables(env, builtIn).length === 0 ? builtIn : await ws.blocks();
  const unknown = unknownVariables(env, blocks);
  if (unknown.length > 0 && !isQuiet)
    ws.tell('unknown_variable', `Ignoring unknown environment variable ${unknown.join(', ')}`);
  if (!isQuiet) for (const warning of misnamedFiles(ws.ports.cwd, ws.home)) ws.tell('file_ignored', warning);
  const facts = cached && ((own: FileSettings) => cached.factLayer(ws, own));
  const sources = { flags, env, ...files, facts, implied: ws.choice.implied };
  const resolve = async (known: readonly DriverBlock[]): Promise<Settings> =>
    resolveSettings(sources, known, null) ?? resolveSettings(sources, known, await import('../config/config-file.ts'));
  // The PATH is only searched for plugins if the built-in drivers do not explain the configuration.
  return resolve(blocks).catch(async (error: unknown) => {
    if (!isBeltError(error, 'config')) throw error;
    return resolve(await ws.blocks());
  });
}
