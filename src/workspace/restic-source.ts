/** Where belt gets the pinned restic from. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import type { ResticSource } from '../swarm/client/access.ts';
import type { WorkspaceView } from './workspace.ts';

export async function resticSourceOf(ws: Pick<WorkspaceView, 'settings' | 'ports'>): Promise<ResticSource> {
  const { top } = await ws.settings();
  const file = top.restic_file?.value as string | undefined;
  const mirror = top.restic_mirror?.value as string | undefined;
  if (file === undefined) return { mirror };

  // The controller may have the setting, but never has the file.
  const resolved = path.resolve(ws.ports.cwd, file);
  return mirror !== undefined && !existsSync(resolved) ? { mirror } : { file: resolved };
}
