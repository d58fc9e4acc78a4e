/** Locates the user's `cloud_init` file. */
import path from 'node:path';

import type { Settings } from '../config/settings.ts';
import type { Home } from '../state/home.ts';

/** The path that `cloud_init` names, which is relative to the project's directory. */
export function cloudInitFile({ home }: { readonly home: Home }, { top }: Settings): string | undefined {
  const named = top.cloud_init?.value;
  return named === undefined ? undefined : path.resolve(path.dirname(home.folder), String(named));
}
