/** The part of `belt doctor --fix` that repairs Docker's engines. */
import { describeFindings, describeRepairs } from '../../planning/engines/describe.ts';
import { diagnoseEngines } from '../../planning/engines/diagnose.ts';
import { type EngineFinding, isRunnable } from '../../planning/engines/findings.ts';
import type { Step } from '../../planning/steps/step.ts';
import { readEngines } from '../../swarm/engines/read-engines.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { agentCache, withSwarm, withSwarmAccess } from '../../workspace/swarm-session.ts';
import { withLease } from '../../workspace/with-lease.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { repairEngines } from '../engines/repair-engines.ts';

/** Without names, every finding counts. An entry of Docker's list has a hostname and an ID. */
const concernsOf =
  (names: readonly string[]) =>
  ({ node, dockerId, cause, detail }: EngineFinding): boolean =>
    names.length === 0 ||
    names.some((name) => name === node || name === dockerId || (cause === 'dead-entry' && name === detail));

/** The findings that `--fix` would begin with. Empty if there is no swarm. */
export async function findEngineFaults(ws: Workspace, names: readonly string[]): Promise<EngineFinding[]> {
  const cluster = ws.cluster();
  if (!cluster.exists || agentCache(cluster.files).managers.length === 0) return [];

  const observed = await withSwarm(ws, cluster, (swarm) =>
    readEngines({ swarm, signal: ws.signal }, { suspects: 'all' }),
  );
  return diagnoseEngines(observed).findings.filter(concernsOf(names));
}

export const stepsOfRepairs = (ws: Workspace, findings: readonly EngineFinding[]): Step[] =>
  findings
    .filter(({ repair }) => isRunnable(repair))
    .flatMap((one) =>
      stepOn(
        'update',
        [one.node ?? one.dockerId ?? ws.clusterName],
        `${describeFindings([one])}: ${describeRepairs([one])}`,
      ),
    );

/** Returns the findings that remain. Throws `protected` if a repair that stops tasks is not confirmed. */
export async function fixEngines(
  ws: Workspace,
  names: readonly string[],
  found: readonly EngineFinding[],
): Promise<readonly EngineFinding[]> {
  const steps = stepsOfRepairs(ws, found);
  if (steps.length === 0) return found;

  await propose(ws, steps);
  const suspects = found.flatMap(({ node }) => node ?? []);
  const { findings } = await withLease(ws, (leased) =>
    withSwarmAccess(leased, (access) =>
      leased.during('mend', 'repairing Docker', null, (report) =>
        repairEngines(leased, access, { asks: true, suspects, concerns: concernsOf(names), report }),
      ),
    ),
  );
  return findings;
}
