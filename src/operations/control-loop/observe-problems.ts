/** The problems of `belt swarm status`, each with its ID and command, and the groups that require an operator. */
import type { Observation } from '../../planning/problems/notices.ts';
import { type Problem, problemIn } from '../../planning/problems/problem.ts';
import { describeService } from '../../planning/tasks/service-health.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { GroupState } from '../declaration/group-state.ts';
import { reportSwarm, type SwarmReport } from '../status/swarm-report.ts';
import { readScaling } from '../../swarm/autoscaling/record.ts';

/** Docker's managers have lost their quorum, or do not answer. */
export const ENGINE_PROBLEM = 'docker';

export async function observeProblems(ws: WorkspaceView, swarm: Swarm): Promise<Observation> {
  const report = await reportSwarm(ws);
  const { workers, managers } = report.status;
  const nodes = workers.ready < workers.total ? (await swarm.cluster('cluster.nodes', {})).nodes : [];
  const away = managers.filter(({ status }) => status === 'unreachable');
  const down = [...away, ...nodes.filter(({ role, status }) => role === 'worker' && status !== 'ready')];
  const { paused } = (await GroupState.read(swarm)).current.history;
  const isCovered = (warning: string): boolean =>
    away.some(({ name }) => warning === `manager ${name} is unreachable`) ||
    report.data.some(({ message }) => warning.startsWith(message));
  return {
    problems: [
      ...report.warnings.filter((warning) => !isCovered(warning)).map(problemIn),
      ...Object.entries(paused).map(([name, { why }]) => ({
        id: `group/${name}`,
        message: `Healing and updates of group ${name} are paused: ${why}`,
        command: beltCommand(['group', 'show', name]),
      })),
      ...Object.entries((await readScaling(swarm)).problems).map(([id, message]) => ({
        id: `autoscale/${id}`,
        message,
      })),
      ...serviceProblems(report),
      ...down.map(({ name }) => ({
        id: `node/${name}`,
        message: `Node ${name} is unreachable`,
        command: 'belt doctor',
      })),
    ],
    unknown: [
      ...(report.services?.error == null ? [] : ['service/', 'data/']),
      ...away.map(({ name }) => `agent/${name}/`),
    ],
  };
}

function serviceProblems({ services, data }: SwarmReport): Problem[] {
  if (services?.error != null)
    return [{ id: ENGINE_PROBLEM, message: `Failed to check the services: ${services.error}` }];
  return [
    ...data.map(({ volume, message, next }) => ({ id: `data/${volume}`, message, command: next })),
    ...(services?.unhealthy ?? []).map((service) => ({
      id: `service/${service.name}`,
      message: `Service ${describeService(service)}`,
      command:
        data.find((one) => one.services.includes(service.name))?.next ??
        beltCommand(['docker', 'service', 'ps', '--no-trunc', service.name]),
    })),
  ];
}
