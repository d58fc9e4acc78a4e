/** Sends the configuration to the installed controller, which would otherwise undo changes such as a new allow_from. */
import { isBeltError } from '../../errors.ts';
import { installationRecord } from '../../swarm/controller/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';

/** The configuration as YAML, without secrets. */
export async function controllerConfig(ws: WorkspaceView): Promise<string> {
  const { configText } = await import('../../config/config-text.ts');
  return (await configText(await ws.settings(), false)).text;
}

/** Does nothing if the cluster has no controller, or if this is the controller. Secrets are left out. */
export async function shareConfig(ws: WorkspaceView, swarm: RecordClient): Promise<void> {
  if (ws.cluster().state.hasController !== true || ws.ports.env['BELT_CONTROLLER']) return;
  await learnFacts(ws, swarm);
  const config = await controllerConfig(ws);
  await installationRecord.update(swarm, (installation) => installation && { ...installation, config });
}

/** {@link shareConfig} that only warns if the managers cannot store the configuration. */
export async function shareConfigIfPossible(ws: WorkspaceView): Promise<void> {
  if (ws.cluster().state.hasController !== true) return;
  await withSwarm(ws, ws.cluster(), (swarm) => shareConfig(ws, swarm)).catch((error: unknown) => {
    if (!isBeltError(error) || ws.signal.aborted) throw error;
    ws.tell('controller_problem', `The controller still has the previous configuration: ${error.message}`);
  });
}
