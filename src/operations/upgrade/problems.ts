/** Security updates of Docker, containerd and runc, which belt excludes from unattended upgrades. */
import { existsSync } from 'node:fs';

import { runAll } from '../../concurrency/run-all.ts';
import { renderShell } from '../../files/template.ts';
import { cmd } from '../../hint.ts';
import type { Machine } from '../../machines/machine.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { compressNames } from '../../range/compress.ts';
import { checkConnections } from '../../workspace/check-connections.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';

const SCOPE = 'engine-update';
const LIMITS = { nodes: 200, concurrency: 20, timeoutMs: 15_000 } as const;
/** The machines of these drivers have no engine from a package manager of their own. */
const WITHOUT_PACKAGES = ['local', 'docker'];

/** One problem for each package. `outputs` has what `system/engine-updates.sh` printed on each node. Pure. */
export function updateProblems(outputs: ReadonlyMap<string, string>): Problem[] {
  const pending = [...outputs].flatMap(([node, output]) =>
    [...output.matchAll(/^security (docker\.io|containerd|runc) (?:\d+:)?(\d+\.\d+)/gm)].map(
      ([, name = '', version = '']) => ({ node, name, version }),
    ),
  );

  return [...Map.groupBy(pending, ({ name }) => name)].map(([name, found]) => {
    const range = compressNames([...new Set(found.map(({ node }) => node))]);
    const flags = name === 'docker.io' ? ['--engine', found[0]?.version ?? ''] : ['--os'];
    const message = `A security update of ${name} is not installed on ${range}`;
    return warning(`${SCOPE}/${name}`, message, cmd`belt swarm upgrade ${flags} ${range}`);
  });
}

/** The ready nodes, with the oldest machines first, because those are the most likely to lack an update. */
async function machinesToAsk({ swarm }: CheckContext): Promise<Machine[]> {
  const { nodes } = await swarm.cluster('cluster.nodes', {});
  return nodes
    .flatMap(({ name, status }) => (status === 'ready' ? (swarm.machine(name) ?? []) : []))
    .filter(({ driver }) => !WITHOUT_PACKAGES.includes(driver))
    .toSorted((a, b) => (a.createdAt ?? '').localeCompare(b.createdAt ?? ''))
    .slice(0, LIMITS.nodes);
}

export const ENGINE_UPDATE_CHECK: ProblemCheck = {
  scopes: [SCOPE],
  isThorough: true,
  async run(context) {
    const { ws, files } = context;
    if (!existsSync(files.sshKey)) return { problems: [], unknown: [SCOPE] };
    const machines = await machinesToAsk(context);
    if (machines.length === 0) return { problems: [] };

    const { runScript } = await import('../../swarm/client/machine-script.ts');
    const access = { connections: await checkConnections(context), signal: ws.signal };
    const request = {
      script: renderShell('system/engine-updates.sh'),
      ms: LIMITS.timeoutMs,
      action: 'check for security updates',
      hint: cmd`belt doctor`,
    };
    const outcomes = await runAll(machines, (machine) => runScript(access, machine, request), {
      limit: LIMITS.concurrency,
      signal: ws.signal,
      nameOf: ({ name }) => name,
    });

    const outputs = new Map(outcomes.flatMap((one) => (one.ok ? [[one.name, one.value] as const] : [])));
    const failed = outcomes.filter((one) => !one.ok);
    const range = compressNames(failed.map(({ name }) => name));
    return {
      problems: updateProblems(outputs),
      unknown: failed.length > 0 ? [SCOPE] : [],
      unchecked: failed.slice(0, 1).map(({ error }) => `Failed to check the updates of ${range}: ${error.message}`),
    };
  },
};
