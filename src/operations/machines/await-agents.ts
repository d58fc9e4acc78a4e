/** Waits for the agents of started machines. Until they respond, the next command would report the machines as off. */
import { lookFor } from '../../concurrency/poll.ts';
import { compressNames } from '../../range/compress.ts';
import { agentCache, withSwarm } from '../../workspace/swarm-session.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';

/** The timeout and polling interval for an agent after boot, in ms. */
const BOOT = { forMs: 60_000, everyMs: 250 } as const;

/** Waits for any answer from these nodes' agents. A timeout is only a warning, because the machines are running. */
export async function awaitAgents(ws: WorkspaceView, names: readonly string[]): Promise<void> {
  const cluster = ws.cluster();
  const { managers, bootstrapped } = agentCache(cluster.files);
  const nodes = managers.length === 0 ? [] : names.filter((name) => bootstrapped.includes(name));
  if (nodes.length === 0) return;
  const silent = await ws.during('look', 'waiting for agents', nodes.length, (report) =>
    withSwarm(ws, cluster, async (swarm) => {
      let left = nodes;
      const look = async () => {
        const answers = await swarm.healths(left);
        left = answers.flatMap(({ machine, health, wrong }) =>
          health === null && wrong === undefined ? [machine] : [],
        );
        report({ done: nodes.length - left.length, failed: 0 });
        return left.length === 0 ? left : null;
      };
      await lookFor(look, BOOT, ws.signal);
      return left;
    }),
  );
  if (silent.length === 0) return;
  const who = compressNames(silent);
  ws.tell(
    'agent_problem',
    `${who} started, but the agent did not respond within ${BOOT.forMs / 1000}s. Run: belt network --check`,
  );
}
