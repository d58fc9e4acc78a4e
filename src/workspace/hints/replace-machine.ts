import path from 'node:path';

import { cmd, type Command } from '../../hint.ts';
import { clusterFileIn } from '../../state/find-home.ts';
import { agentCache } from '../swarm-session.ts';
import type { WorkspaceView } from '../workspace.ts';

/** The command that leads to a replacement for a node whose machine no longer exists. */
export function replaceCommand(ws: WorkspaceView, name: string): Command {
  const { managers } = agentCache(ws.cluster().files);
  if (managers.some((manager) => manager.name === name)) return cmd`belt swarm rebuild --create --dry-run`;
  return clusterFileIn(path.dirname(ws.home.folder)) === null ? cmd`belt swarm replace --help` : cmd`belt apply`;
}
