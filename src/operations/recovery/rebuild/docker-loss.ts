/** Finds out whether Docker has lost its quorum while belt's agents have theirs. */
import { describeFindings } from '../../../planning/engines/describe.ts';
import type { Cause, EngineFinding } from '../../../planning/engines/findings.ts';
import { chooseEngineSource } from '../../../planning/recovery/engine-source.ts';
import type { Survey } from '../../../planning/swarm/survey.ts';
import type { SwarmAccess } from '../../../swarm/client/access.ts';
import { readEngineLogs } from '../../../swarm/recovery/engine-logs.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { engineError, repairEngines } from '../../engines/repair-engines.ts';

/** The log of such an engine cannot be loaded, or belongs to another swarm. */
const UNUSABLE: readonly Cause[] = ['damaged', 'left', 'other-swarm'];

/**
 * Returns the manager to rebuild from, or null if Docker requires no rebuild. It first starts stopped engines, and waits
 * for an election. The agents check again before they act. Throws `refused`.
 */
export async function findDockerLoss(
  ws: WorkspaceView,
  access: SwarmAccess,
  { survey, from }: { readonly survey: Survey; readonly from: string | null },
): Promise<string | null> {
  const { reachable, leader } = survey;
  const isDryRun = ws.choice.dryRun === true;
  const isStopped = ({ cause }: EngineFinding): boolean => cause === 'stopped';

  const { quorum, findings, observed } = await repairEngines(ws, access, {
    nodes: reachable,
    reachable,
    suspects: reachable,
    provesWrites: !isDryRun,
    isDone: (state) =>
      state.quorum === 'healthy' || (isDryRun && state.findings.some((one) => one.isSafe && one.repair !== 'wait')),
  });
  const managers = observed.nodes.filter(({ name }) => reachable.includes(name));
  if (quorum === 'healthy' || managers.length === 0 || observed.nodes.every(({ dockerId }) => dockerId === null))
    return null;

  if (isDryRun && findings.some(isStopped)) {
    const why = describeFindings(findings.filter(isStopped));
    ws.tell('agent_problem', `${why}. belt starts it, and only rebuilds if the quorum does not return.`);
    return null;
  }
  if (findings.some(({ cause }) => cause === 'no-state')) throw engineError(findings, 'refused');

  const unusable = findings.filter(({ cause }) => UNUSABLE.includes(cause)).map(({ node }) => node);
  const found = await readEngineLogs(
    access,
    managers.map(({ name }) => name).filter((name) => !unusable.includes(name)),
  );
  if (found.logs.every(({ state }) => state !== 'locked')) return chooseEngineSource({ ...found, leader, from });

  // The agents must still reconnect, because `belt docker swarm unlock` reaches the engines through them.
  ws.tell(
    'agent_problem',
    'Docker Swarm has no quorum, and autolock prevents a rebuild. Start and unlock each manager.',
  );
  return null;
}
