/** The problems of a swarm's network on existing servers. */
import { cmd } from '../../hint.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { compressNames } from '../../range/compress.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';
import { describeUnencrypted } from '../../planning/network/kind.ts';
import { acceptCommand, DEFECT_TEXTS, defectOf } from '../../planning/recovery/defects.ts';

export const hasServers = (swarm: Swarm): boolean =>
  swarm.cache.bootstrapped.some((name) => usesOwnServers(swarm.machine(name)?.driver));

const exposure = (id: string, message: string): Problem => ({
  id,
  severity: 'critical',
  subject: null,
  message,
  commands: [cmd`belt network secure`],
});

/** Whether engines reach each other outside the mesh. */
const hasDirectTraffic = ({ network, managers, workers }: CheckContext['status']): boolean =>
  network.kind !== 'mesh' && managers.length + workers.total > 1;

async function readNodes({ swarm }: CheckContext) {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return nodes.flatMap(({ name }) => swarm.machine(name) ?? []);
}

const unencryptedCheck: ProblemCheck = {
  scopes: ['unencrypted-traffic'],
  async run({ ws, swarm, status, read }) {
    if (!hasServers(swarm) || !hasDirectTraffic(status)) return { problems: [] };

    const { networkDecision } = await import('../../workspace/network/network-decision.ts');
    const { isExposed, why } = await networkDecision(ws, { current: 'private', nodes: await read(readNodes) });
    return { problems: isExposed ? [exposure('unencrypted-traffic', describeUnencrypted(why))] : [] };
  },
};

const exposedPortsCheck: ProblemCheck = {
  scopes: ['exposed-ports'],
  isThorough: true,
  async run({ ws, swarm, status, read }) {
    if (!hasServers(swarm) || status.engines === null) return { problems: [] };

    const { findExposure } = await import('../hosts/exposed-ports.ts');
    const { message, unchecked } = await findExposure(ws, await read(readNodes));
    return {
      problems: message === null ? [] : [exposure('exposed-ports', message)],
      unknown: unchecked.length > 0 ? ['exposed-ports'] : [],
    };
  },
};

const hostRulesCheck: ProblemCheck = {
  scopes: ['host-rules'],
  async run({ ws, swarm, status, isThorough }) {
    if (!hasServers(swarm) || !(isThorough || hasDirectTraffic(status))) return { problems: [] };

    const { changed, behind } = await (await import('../hosts/host-rules.ts')).findOutdatedRules(ws, swarm);
    // The rules also differ while a command is adding nodes.
    const names = isThorough && changed.length > 0 ? changed : behind;
    if (names.length === 0) return { problems: [] };

    const message = `belt's firewall rules on ${compressNames(names)} are outdated, and may block a node or admit a former one`;
    return { problems: [warning('host-rules', message, cmd`belt network apply`)] };
  },
};

/** The controller reports blocked overlay traffic through its duty, without another list of all nodes for each status. */
const defectCheck: ProblemCheck = {
  scopes: ['drained'],
  isThorough: true,
  async run({ swarm }) {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    const problems = nodes.flatMap((row) => {
      const { name } = row;
      const cause = defectOf(row);
      if (cause === null) return [];

      const command = cause === 'overlay' ? cmd`belt network --check` : acceptCommand([{ name, cause }]);
      return warning(`drained/${name}`, `${name} stays drained, because ${DEFECT_TEXTS[cause]}`, command);
    });
    return { problems };
  },
};

export const NETWORK_CHECKS: readonly ProblemCheck[] = [
  unencryptedCheck,
  exposedPortsCheck,
  hostRulesCheck,
  defectCheck,
];
