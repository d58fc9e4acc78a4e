/** Sends the configuration to the installed controller, which would otherwise undo changes such as a new allow_from. */
import { isBeltError } from '../../errors.ts';
import { installationRecord } from '../../swarm/controller/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { learnFacts } from '../../workspace/facts/learn.ts';

/** Keys that only the operator's commands read. A controller of an earlier release would reject them. */
const OPERATOR_KEYS: readonly string[] = ['notify', 'trust', 'backup'];

/** The configuration as YAML, without secrets. */
export async function controllerConfig(ws: WorkspaceView): Promise<string> {
  const { configText } = await import('../../config/config-text.ts');
  const { operatorComment } = await import('../../config/portable-config.ts');
  const settings = await ws.settings();
  const top = Object.fromEntries(Object.entries(settings.top).filter(([key]) => !OPERATOR_KEYS.includes(key)));
  const own = Object.entries(settings.top).filter(([key, { fromFile }]) => fromFile && OPERATOR_KEYS.includes(key));
  const forBackups = operatorComment(Object.fromEntries(own.map(([key, { value }]) => [key, value])));
  return (await configText({ ...settings, top }, false)).text + forBackups;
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
