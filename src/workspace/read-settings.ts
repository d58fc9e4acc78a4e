/** Reads the configuration from flags, the environment and files. Parsers and schemas are loaded only if required. */
import { blocksNamedIn, driverBlocks } from '../../drivers/registry.ts';
import type { ConfigFile } from '../config/config-file.ts';
import type { ImpliedSettings, Settings } from '../config/settings.ts';
import type { DriverBlock } from '../config/top-level-keys.ts';
import { isBeltError } from '../errors.ts';
import { clusterFiles } from '../state/cluster.ts';
import { type Home, misnamedFiles } from '../state/find-home.ts';
import { readConfig } from './read-config.ts';

/** The parts of a workspace that select the configuration. */
interface SettingsPlace {
  readonly home: Home;
  readonly clusterName: string;
  readonly ports: { readonly cwd: string; readonly env: Readonly<Record<string, string | undefined>> };
  readonly choice: {
    readonly driver?: string | undefined;
    readonly declared?: ConfigFile | undefined;
    readonly implied?: ImpliedSettings | undefined;
  };
  tell(code: 'unknown_variable' | 'file_ignored', message: string): void;
  blocks(): Promise<readonly DriverBlock[]>;
}

/** Throws `config` with every error at once. */
export async function readSettings(ws: SettingsPlace): Promise<Settings> {
  const [{ resolveSettings }, { unknownVariables }] = await Promise.all([
    import('../config/settings.ts'),
    import('../config/variables.ts'),
  ]);
  const files = {
    clusterFile: readConfig(clusterFiles(ws.home, ws.clusterName).config, ws.ports.cwd),
    projectFile: ws.home.projectFile === null ? null : readConfig(ws.home.projectFile, ws.ports.cwd),
    declaredFile: ws.choice.declared,
  };
  const flags = ws.choice.driver === undefined ? {} : { driver: ws.choice.driver };
  // Where no file is read and no driver named, the options of the others need not be loaded to see it.
  const { env } = ws.ports;
  const isGiven = [flags.driver, env['BELT_DRIVER'], ...Object.values(files)].some((one) => one != null);
  const builtIn = await (isGiven ? driverBlocks() : blocksNamedIn(env));
  // What was meant may be any driver's.
  const blocks = unknownVariables(env, builtIn).length === 0 ? builtIn : await ws.blocks();
  const unknown = unknownVariables(env, blocks);
  if (unknown.length > 0) ws.tell('unknown_variable', `Ignoring unknown environment variable ${unknown.join(', ')}`);
  for (const warning of misnamedFiles(ws.ports.cwd, ws.home)) ws.tell('file_ignored', warning);
  const sources = { flags, env, ...files, implied: ws.choice.implied };
  const resolve = async (known: readonly DriverBlock[]): Promise<Settings> =>
    resolveSettings(sources, known, null) ?? resolveSettings(sources, known, await import('../config/config-file.ts'));
  // The PATH is only searched for plugins if the built-in drivers do not explain the configuration.
  return resolve(blocks).catch(async (error: unknown) => {
    if (!isBeltError(error, 'config')) throw error;
    return resolve(await ws.blocks());
  });
}
