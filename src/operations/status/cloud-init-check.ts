/** Reports the machines on which the user's `cloud_init` file has failed. Only `belt doctor` asks, over SSH. */
import { existsSync } from 'node:fs';

import { runAll } from '../../concurrency/run-all.ts';
import { renderShell } from '../../files/template.ts';
import { cmd } from '../../hint.ts';
import { runsUserData } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { compressNames } from '../../range/compress.ts';
import { checkConnections } from '../../workspace/check-connections.ts';
import type { CheckContext, ProblemCheck } from '../../workspace/problem-check.ts';

const SCOPE = 'cloud-init';
const LIMITS = { concurrency: 50, ms: 30_000 } as const;

async function askMachines(context: CheckContext, machines: readonly Machine[]) {
  const { signal } = context.ws;
  const [{ runScript }, { describeCloudInitErrors, CLOUD_INIT_LOG }, { rootCommand }] = await Promise.all([
    import('../../swarm/client/machine-script.ts'),
    import('../../bootstrap/cloud-init-errors.ts'),
    import('../../bootstrap/login.ts'),
  ]);
  const access = { connections: await checkConnections(context), signal };
  const script = `${renderShell('system/cloud-init-errors.sh')}report_cloud_init`;
  const request = { script, ms: LIMITS.ms, action: "read cloud-init's result", hint: cmd`belt doctor` };

  const ask = async (machine: Machine): Promise<Problem[]> => {
    const { name } = machine;
    const lines = (await runScript(access, machine, request)).matchAll(/^belt: (\S+) (.*)$/gm);
    const errors = describeCloudInitErrors([...lines].map(([, word = '', rest = '']) => ({ word, rest })));
    if (errors === null) return [];

    const log = cmd`${rootCommand(machine)} tail -n 50 ${CLOUD_INIT_LOG}`;
    const problem = warning(`${SCOPE}/${name}`, `cloud-init failed on ${name}: ${errors}`, log, { kind: 'node', name });
    return [{ ...problem, commands: [log, cmd`belt bootstrap --accept-cloud-init ${name}`] }];
  };
  return runAll(machines, ask, { limit: LIMITS.concurrency, signal, nameOf: ({ name }) => name });
}

export const CLOUD_INIT_CHECK: ProblemCheck = {
  scopes: [SCOPE],
  isThorough: true,
  async run(context) {
    const { ws, files } = context;
    if ((await ws.settings()).top.cloud_init === undefined) return { problems: [] };
    if (!existsSync(files.sshKey)) return { problems: [], unknown: [SCOPE] };

    const all = Object.values(ws.cluster().state.machines);
    const machines = all.filter(({ driver, status }) => runsUserData(driver) && status === 'active');
    const outcomes = await askMachines(context, machines);

    const failed = outcomes.filter((one) => !one.ok);
    const range = compressNames(failed.map(({ name }) => name));
    return {
      problems: outcomes.flatMap((one) => (one.ok ? one.value : [])),
      unknown: failed.map(({ name }) => `${SCOPE}/${name}`),
      unchecked: failed.slice(0, 1).map(({ error }) => `Failed to check cloud-init on ${range}: ${error.message}`),
    };
  },
};
