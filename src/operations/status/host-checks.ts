/** The checks of the machines' own settings. They ask every machine, so only `belt doctor` runs them. */
import { failureIn, isBeltError } from '../../errors.ts';
import { cmd } from '../../hint.ts';
import { ApiNode } from '../../planning/docker/objects.ts';
import { warning } from '../../planning/problems/problem.ts';
import { compressNames } from '../../range/compress.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import { workloadOf } from '../../swarm/tasks/read-workload.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { readServices } from '../engines/read-diagnosis.ts';
import { readEngineHealths } from '../images/problems.ts';

const logLimitCheck: ProblemCheck = {
  scopes: ['unlimited-logs'],
  isThorough: true,
  async run({ read }) {
    const healths = await read(readEngineHealths);
    const range = compressNames(healths.flatMap(({ name, hasUnboundedLogs }) => (hasUnboundedLogs ? name : [])));
    if (range === '') return { problems: [] };

    const message = `Container logs have no size limit on ${range}. Add log-opts: { max-size: 20m, max-file: 5 } to engine_config, and restart Docker`;
    return { problems: [warning('unlimited-logs', message, cmd`belt bootstrap --restart-engine ${range}`)] };
  },
};

const exposedPortsCheck: ProblemCheck = {
  scopes: ['exposed-ports'],
  isThorough: true,
  async run({ ws, swarm, status, read }) {
    const hasOwnServers = Object.values(ws.cluster().state.machines).some(({ driver }) => driver === 'generic');
    if (!hasOwnServers || status.engines === null) return { problems: [] };

    // Rules that omit a node would cut it off, so none are printed without Docker's list.
    const services = await read(readServices);
    const nodes = isBeltError(services) ? services : await readList(swarm, '/nodes', ApiNode).catch(failureIn);
    if (isBeltError(nodes)) return { problems: [], unknown: ['exposed-ports'] };

    const peers = workloadOf(nodes, []).nodes.map(({ address }) => address);
    const exposures = await (await import('../hosts/exposed-ports.ts')).findExposures(ws, peers);
    return {
      problems: exposures.map(({ range, message, command }) => warning(`exposed-ports/${range}`, message, command)),
      // An ID changes when a server is added to its range.
      unknown: exposures.length > 0 ? ['exposed-ports'] : [],
    };
  },
};

export const HOST_CHECKS: readonly ProblemCheck[] = [logLimitCheck, exposedPortsCheck];
