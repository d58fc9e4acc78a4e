import module from 'node:module';
import { homedir } from 'node:os';
import path from 'node:path';

/** Returns the user's cache directory for files that belt can recreate. */
export function cacheFolder(): string {
  return path.join(process.env['XDG_CACHE_HOME'] || path.join(homedir(), '.cache'), 'belt');
}

/** Returns belt's configuration or state directory for the user, or null if the environment has no home directory. */
export function userFolder(kind: 'config' | 'state', env: Readonly<Record<string, string | undefined>>): string | null {
  const defaultPath = kind === 'config' ? '.config' : '.local/state';
  const folder = env[`XDG_${kind.toUpperCase()}_HOME`] || (env['HOME'] ? path.join(env['HOME'], defaultPath) : '');
  return path.isAbsolute(folder) ? path.join(folder, 'belt') : null;
}

/** Enables the compile cache. Avoids the default in /tmp, where other users could plant code. */
export function enableCompileCache(): void {
  module.enableCompileCache(path.join(cacheFolder(), 'code'));
}
