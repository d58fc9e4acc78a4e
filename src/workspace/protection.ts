/** `protected=true` prevents belt from destroying any part of the cluster. */
import { BeltError } from '../errors.ts';
import type { WorkspaceView } from './workspace.ts';
import { isProtected } from '../swarm-agent/protocol/facts.ts';
import { readFactsCache } from './facts/cache.ts';
import { refuseIfProtected } from './protected-setting.ts';

/** Throws `protected` if the configuration protects the cluster. `what` is a subject and verb: "2 machines are". */
export async function refuseProtected(ws: WorkspaceView, what: string): Promise<void> {
  await (await import('./inventory/rule-out-swarm.ts')).ruleOutSwarm(ws, 'disrupt');
  await (await import('./facts/confirm.ts')).confirmGuard(ws, 'protected');
  if (ws.choice.grant !== undefined && isProtected(readFactsCache(ws).facts))
    throw new BeltError('protected', `Cluster ${ws.clusterName} is protected, so ${what} not destroyed`, {
      hint: 'A deploy token cannot remove the protection. Ask an operator.',
    });

  await refuseIfProtected(ws, what);
}
