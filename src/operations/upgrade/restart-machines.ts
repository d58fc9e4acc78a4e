/** Restarts machines, either all at once or one manager at a time to keep the swarm running. */
import type { Outcome } from '../../errors.ts';
import { StepList } from '../../planning/steps/step.ts';
import { requireMachines } from '../../workspace/machines.ts';
import { guardQuorum } from '../../workspace/quorum-guard.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ChangeResult } from '../nodes/change-nodes.ts';
import type { EvacuationOptions } from '../tasks/evacuate.ts';
import { powerMachines } from '../machines/power-machines.ts';
import { restartNodes } from './upgrade-nodes.ts';
import { inspectMachines } from '../volumes/inspect.ts';
import { restartWarnings } from '../volumes/restart-holds.ts';
import { type Preview, endWithPreview } from '../preview.ts';

/** Uses a rolling restart for several managers or with `drain`. With only `force`, restarts all at once. */
export async function restartMachines(
  ws: Workspace,
  names: readonly string[],
  { force, drain }: EvacuationOptions,
): Promise<ChangeResult | Outcome[]> {
  const cluster = ws.cluster();
  const known = cluster.exists ? agentCache(cluster.files).managers : [];
  const managers = known.filter(({ name }) => names.includes(name));
  if (drain || (!force && managers.length > 1)) return restartNodes(ws, names, drain, force);
  if (ws.choice.dryRun) endWithPreview(ws, await previewRestart(ws, names, force));
  return powerMachines(ws, 'reboot', names, { force, drain: false });
}

/** The plan for restarting all of `names` at once. Throws `unknown_machine`, and `refused` if quorum would be lost. */
async function previewRestart(ws: Workspace, names: readonly string[], force: boolean): Promise<Preview> {
  const cluster = ws.cluster();
  await requireMachines(ws, cluster, names);
  await guardQuorum(ws, cluster, names, 'reboot', force);
  const isSwarm = agentCache(cluster.files).managers.length > 0;
  const survey = isSwarm ? await withSwarm(ws, cluster, (swarm) => swarm.census()) : { voters: [], reachable: [] };
  const list = new StepList(
    survey.voters.map(({ name }) => name),
    survey.reachable,
  ).add('reboot', names, 'all at once');
  return { steps: list.steps, warnings: restartWarnings(await inspectMachines(ws, names), 'reboot') };
}
