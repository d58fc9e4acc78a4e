/** Finds out whether Docker has lost its quorum while belt's agents have theirs. */
import { chooseEngineSource } from '../../../planning/recovery/engine-source.ts';
import type { Survey } from '../../../planning/swarm/survey.ts';
import type { SwarmAccess } from '../../../swarm/client/access.ts';
import { controlEngine, hasDockerQuorum, readEngineLogs } from '../../../swarm/recovery/docker-raft.ts';
import type { WorkspaceView } from '../../../workspace/workspace.ts';
import { eachOf } from '../../../concurrency/fan-out.ts';
import { compressNames } from '../../../range/compress.ts';

/** Returns the manager to rebuild from, or null if Docker requires no rebuild. Throws `refused`. */
export type DockerLossCheck = (access: SwarmAccess, survey: Survey) => Promise<string | null>;

/** The check waits for an election, so a command runs it only once. The agents check again before they act. */
export function dockerLossCheck(ws: WorkspaceView, from: string | undefined): DockerLossCheck {
  const check: DockerLossCheck = async (access, { reachable, leader }) => {
    const { nodes } = await access.swarm.cluster('cluster.nodes', {});
    const managers = nodes
      .filter(({ name, engine }) => engine === 'docker' && reachable.includes(name))
      .map(({ name }) => name);
    if (managers.length === 0 || nodes.every(({ dockerId }) => dockerId === null)) return null;
    if (await hasDockerQuorum(access, managers, { writes: !ws.choice.dryRun })) return null;

    let found = await readEngineLogs(access, managers);
    const stopped = found.logs.filter(({ state }) => state === 'stopped').map(({ machine }) => machine);
    if (stopped.length > 0) {
      ws.tell(
        'agent_problem',
        `Docker is stopped on ${compressNames(stopped)}. belt starts it, and only rebuilds if the quorum does not return.`,
      );
      if (ws.choice.dryRun) return null;

      await eachOf(stopped, (name) => controlEngine(access, name, 'start'));
      if (await hasDockerQuorum(access, managers, { writes: true, afterStart: true })) return null;
      found = await readEngineLogs(access, managers);
    }

    if (found.logs.every(({ state }) => state !== 'locked'))
      return chooseEngineSource({ ...found, leader, from: from ?? null });

    // The agents must still reconnect, because `belt docker swarm unlock` reaches the engines through them.
    ws.tell(
      'agent_problem',
      'Docker Swarm has no quorum, and autolock prevents a rebuild. Start and unlock each manager.',
    );
    return null;
  };

  let result: Promise<string | null> | undefined;
  return (access, survey) => {
    result ??= check(access, survey);
    return result;
  };
}
