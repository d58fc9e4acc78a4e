/** Validates the flags that select a backup destination, before a command knows whether it will read one. */
import * as v from 'valibot';

import { BeltError } from '../../errors.ts';
import { parseStoreUrl } from '../../files/object-store.ts';
import { STORE_SETTINGS } from '../../planning/backups/specification.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { DestinationChoice } from './destination.ts';
import { isStoreUrl, requireDirectory } from './store-access.ts';

/** Throws `usage`. */
export function checkStoreFlags(ws: WorkspaceView, { location, endpoint, region }: DestinationChoice): void {
  const [issue] = v.safeParse(v.object(STORE_SETTINGS), { endpoint: endpoint ?? undefined, region }).issues ?? [];
  if (issue !== undefined) throw new BeltError('usage', `--${v.getDotPath(issue)} ${issue.message}`);

  if (location === undefined) return;
  if (isStoreUrl(location)) parseStoreUrl(location);
  else requireDirectory(ws, location);
}
