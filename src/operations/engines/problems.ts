/** The problems of Docker itself: managers that do not answer, and known bugs. */
import { cmd } from '../../hint.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { type BeltError, isBeltError } from '../../errors.ts';
import { ENGINE_STOPPED } from '../../swarm/client/engine-call.ts';
import { type ServiceState, tryReadingServices } from '../../swarm/services/read-health.ts';
import { type NodeEngine, swarmEngineBugs } from '../../bootstrap/engine-issues.ts';
import { isEngineVersion, readNodeEngines } from '../../swarm/upgrade/node-engines.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';

/** Docker's managers have lost their quorum, or do not answer. */
export const ENGINE_PROBLEM = 'docker';

/** The services, or why Docker did not list them. Null if no node has an engine. */
export async function readServices({
  ws,
  swarm,
  status: { engines },
}: CheckContext): Promise<ServiceState[] | BeltError | null> {
  if (engines === null) return null;
  if (engines !== undefined) return tryReadingServices(swarm, ws.signal, engines.down);

  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return nodes.some(({ engine }) => engine === 'docker') ? tryReadingServices(swarm, ws.signal) : null;
}

/** Whether {@link readServices} found Docker stopped. It tries every reachable manager before it fails. */
export const isEngineStopped = (services: unknown): boolean =>
  isBeltError(services) && services.reason === ENGINE_STOPPED;

const dockerCheck: ProblemCheck = {
  scopes: [ENGINE_PROBLEM],
  async run({ files, read, isThorough }) {
    const services = await read(readServices);
    if (!isBeltError(services)) return { problems: [] };
    // A read-only certificate has no access to Docker. `belt doctor --strict` must not pass without having looked.
    if (!isThorough && ownCertificate(files).role === 'reader') return { problems: [], unknown: [ENGINE_PROBLEM] };

    const message = `Failed to check the services: ${services.message}`;
    const commands = isEngineStopped(services) ? (services.hint?.commands ?? []) : [cmd`belt docker service ls`];
    return { problems: [{ id: ENGINE_PROBLEM, severity: 'critical', subject: null, message, commands }] };
  },
};

async function readEngines({ ws, swarm, status: { engines } }: CheckContext): Promise<NodeEngine[]> {
  if (engines === undefined) return readNodeEngines(swarm, (await swarm.cluster('cluster.nodes', {})).nodes, ws.signal);
  const groups = (engines?.versions ?? []).filter(({ version }) => isEngineVersion(version));
  return groups.flatMap(({ names, ...engine }) => names.map((name) => ({ name, ...engine })));
}

const bugCheck: ProblemCheck = {
  scopes: ['engine-bug'],
  async run(context) {
    const engines = await readEngines(context);
    const problems = swarmEngineBugs(engines).map(
      ({ name, message }): Problem => ({
        ...warning(`engine-bug/${name}`, message, cmd`belt swarm nodes -o wide`),
        severity: 'notice',
      }),
    );
    return { problems, unknown: engines.length === 0 && context.status.engines !== null ? ['engine-bug'] : [] };
  },
};

export const ENGINE_CHECKS: readonly ProblemCheck[] = [dockerCheck, bugCheck];
