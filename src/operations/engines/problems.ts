/** The problems of Docker itself: managers that do not answer, engines that are down, and known bugs. */
import { cmd } from '../../hint.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { isBeltError } from '../../errors.ts';
import { type NodeEngine, swarmEngineBugs } from '../../bootstrap/engine-issues.ts';
import { isEngineVersion, readNodeEngines } from '../../swarm/upgrade/node-engines.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { type NodeState, readLiveness } from '../../swarm/nodes/read-liveness.ts';
import { readNodeRows } from './node-readings.ts';
import { isAgentDown, isAgentReady, isEngineDown, isUndecided } from '../../planning/nodes/liveness.ts';
import { commandsFor, describeFindings } from '../../planning/engines/describe.ts';
import type { EngineDiagnosis, EngineFinding } from '../../planning/engines/findings.ts';
import { requiresPin } from '../../planning/volumes/pin-label.ts';
import { readDiagnosis, readServices } from './read-diagnosis.ts';

/** Docker's managers have lost their quorum, or do not answer. */
export const ENGINE_PROBLEM = 'docker';

/** The findings that explain why Docker has no quorum. The wait for a leader is only named if nothing else is known. */
function causesOfOutage(
  { findings }: EngineDiagnosis,
  managers: readonly { readonly name: string }[],
): EngineFinding[] {
  const ofManagers = findings.filter(({ node }) => managers.some(({ name }) => name === node));
  const ofSwarm = findings.filter(
    ({ node, cause }) => node === null && (cause !== 'no-leader' || ofManagers.length === 0),
  );
  return [...ofManagers, ...ofSwarm];
}

const dockerCheck: ProblemCheck = {
  scopes: [ENGINE_PROBLEM],
  async run({ files, read, isThorough, status }) {
    const services = await read(readServices);
    // A read-only certificate has no access to Docker. `belt doctor --strict` must not pass without having looked.
    if (isBeltError(services) && !isThorough && ownCertificate(files).role === 'reader')
      return { problems: [], unknown: [ENGINE_PROBLEM] };

    const diagnosis = await read(readDiagnosis).catch(() => null);
    if (!isBeltError(services) && diagnosis?.quorum !== 'lost') return { problems: [] };

    const causes =
      diagnosis === null || diagnosis.quorum === 'healthy' ? [] : causesOfOutage(diagnosis, status.managers);
    const why = isBeltError(services) && causes.length === 0 ? services.message : describeFindings(causes);
    const message = `Failed to check the services: ${why}`;
    return {
      problems: [{ id: ENGINE_PROBLEM, severity: 'critical', subject: null, message, commands: commandsFor(causes) }],
    };
  },
};

/** The nodes whose engines may be down. The leader's summary can be old, and includes those that Docker has yet to see. */
async function readSuspects({ swarm, status: { engines }, read }: CheckContext): Promise<NodeState[]> {
  if (engines === null || engines?.down.length === 0) return [];

  const ids = engines && new Set<string | null>(engines.down);
  const rows = (await read(readNodeRows)).filter(({ dockerId }) => ids?.has(dockerId) ?? true);
  return readLiveness(swarm, rows);
}

/** The ID of the node's problem that has cost each service a task or its volume, by the name of the service. */
export async function readOutageCauses({ read }: CheckContext): Promise<Map<string, string>> {
  const services = (await read(readServices)) ?? [];
  if (isBeltError(services) || services.every(({ unhealthy }) => unhealthy === null)) return new Map();

  // The engine check reports a failure.
  const down = (await read(readSuspects).catch(() => [])).filter(isEngineDown);
  const ids = new Map(down.map((node) => [node.dockerId, `${isAgentReady(node) ? 'engine' : 'node'}/${node.name}`]));
  const causes = new Map<string, string>();
  for (const { name, tasks } of services)
    for (const { NodeID, Status } of tasks) {
      const id = ids.get(NodeID);
      if (id !== undefined && Status.State === 'running') causes.set(name, id);
    }

  const findings = (await read(readDiagnosis).catch(() => null))?.findings ?? [];
  for (const { name, service } of services) {
    const constraints = service.Spec.TaskTemplate.Placement?.Constraints ?? [];
    const finding = findings.find(({ volumes }) => volumes?.some((volume) => requiresPin({ constraints }, volume)));
    if (finding !== undefined) causes.set(name, `engine/${finding.node}`);
  }
  return causes;
}

/** The agents end these states within seconds, unless Docker also lists the node as down. */
const isPassing = ({ cause }: EngineFinding): boolean => cause === 'joining' || cause === 'unpromoted';

const engineCheck: ProblemCheck = {
  scopes: ['engine'],
  async run({ read }) {
    const diagnosis = await read(readDiagnosis);
    if (isBeltError(await read(readServices)) || (diagnosis !== null && diagnosis.quorum !== 'healthy'))
      return { problems: [], unknown: ['engine'] };

    const suspects = await read(readSuspects);
    const isDown = (name: string): boolean => suspects.some((node) => node.name === name && isEngineDown(node));
    const problems: Problem[] = [];
    for (const [name, findings] of Map.groupBy(diagnosis?.findings ?? [], ({ node }) => node)) {
      if (name === null || (findings.every(isPassing) && !isDown(name))) continue;
      const subject = { kind: 'node', name };
      problems.push({
        id: `engine/${name}`,
        severity: 'warning',
        subject,
        message: describeFindings(findings),
        commands: commandsFor(findings),
      });
    }

    return {
      problems,
      unknown: suspects.flatMap((node) => (isUndecided(node) || isAgentDown(node) ? `engine/${node.name}` : [])),
    };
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

export const ENGINE_CHECKS: readonly ProblemCheck[] = [dockerCheck, engineCheck, bugCheck];
