/** A plugin inside the project is the project's code, as a hook is: `npx` and direnv put such folders on the PATH. */
import { hash as computeHash } from 'node:crypto';
import { readFileSync, realpathSync } from 'node:fs';
import path from 'node:path';

import { driverNames, pluginOf } from '../../drivers/registry.ts';
import { claimHash, type FileClaim } from '../config/consent.ts';
import { BeltError, cmd } from '../errors.ts';
import { currentUser, ownershipProblem } from '../files/own-folder.ts';
import type { Home } from '../state/home.ts';

type Environment = Readonly<Record<string, string | undefined>>;

const isInside = (folder: string, file: string): boolean => !path.relative(folder, file).startsWith(`..${path.sep}`);

/**
 * The consent that running driver `name` requires: none for a built-in driver, or for a plugin that the user installed
 * outside the project. Throws `refused` if other users can modify the plugin.
 */
export function pluginClaim(name: string, { folder }: Home, env: Environment): FileClaim[] {
  const file = pluginOf(name, env);
  if (file === null) return [];
  const user = currentUser();
  const why = user === null ? null : ownershipProblem(file, user);
  if (why !== null)
    throw new BeltError('refused', `Refusing to run a plugin that other users can modify: ${why}`, {
      hint: cmd`ls -l ${file}`,
    });
  const project = path.dirname(folder);
  // The home directory and its parents are not a checkout, and contain the user's own programs.
  if (isInside(project, path.join(env['HOME'] || '/', 'file'))) return [];
  if (!isInside(project, file) && !isInside(project, realpathSync(file))) return [];
  const hash = claimHash(folder, `plugin ${name}`, computeHash('sha256', readFileSync(file)));
  const does = 'runs on this computer with your credentials';
  return [{ key: `plugin ${name}`, place: path.relative(project, file), first: 'ask', does, hash }];
}

/** The claims of all plugins inside the project. */
export function pluginClaims(home: Home, env: Environment): FileClaim[] {
  return driverNames(env).flatMap((name) => pluginClaim(name, home, env));
}
