/** `protected=true` prevents belt from destroying any part of the cluster. */
import { BeltError, cmd, type HintInput } from '../errors.ts';
import { readCurrent } from '../state/home.ts';
import type { WorkspaceView } from './workspace.ts';
import { isProtected } from '../swarm-agent/protocol/facts.ts';
import { readFactsCache } from './facts/cache.ts';

/** Throws `protected` if the configuration protects the cluster. `what` is a subject and verb: "2 machines are". */
export async function refuseProtected(ws: WorkspaceView, what: string): Promise<void> {
  await (await import('./inventory/rule-out-swarm.ts')).ruleOutSwarm(ws, 'disrupt');
  await (await import('./facts/confirm.ts')).confirmGuard(ws, 'protected');
  if (ws.choice.grant !== undefined && isProtected(readFactsCache(ws).facts))
    throw new BeltError('protected', `Cluster ${ws.clusterName} is protected, so ${what} not destroyed`, {
      hint: 'A deploy token cannot remove the protection. Ask an operator.',
    });

  const setting = (await ws.settings()).top.protected;
  if (setting?.value !== true) return;
  const message = `Cluster ${ws.clusterName} is protected (${setting.source}), so ${what} not destroyed`;
  throw new BeltError('protected', message, { hint: unprotectCommand(ws, setting.source) });
}

/** The command that removes the protection where it is set. */
function unprotectCommand(ws: WorkspaceView, source: string): HintInput {
  if (source.startsWith('$')) return cmd`unset ${source.slice(1)}`;
  const declared = ws.choice.declared?.name;
  if (declared !== undefined && source.startsWith(`${declared}:`))
    return cmd`sed -i.bak ${'s/^protected:.*/protected: false/'} ${declared}`;
  const cluster = ws.clusterName === readCurrent(ws.home).cluster ? [] : ['--cluster', ws.clusterName];
  return cmd`belt ${cluster} cluster update protected=false`;
}
