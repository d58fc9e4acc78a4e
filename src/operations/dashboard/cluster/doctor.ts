/** The findings of `belt doctor` that no faster source of the dashboard reports. */
import { BeltError } from '../../../errors.ts';
import { compressNames } from '../../../range/compress.ts';
import type { ClusterView, WorkspaceView } from '../../../workspace/workspace.ts';
import { examine } from '../../doctor/doctor.ts';
import type { FindingDocument } from '../../doctor/findings.ts';
import type { Problem } from '../model.ts';
import { problemView } from '../view/problem-view.ts';
import { CHECKS, findProblems } from '../../status/find-problems.ts';
import { checkContext } from '../../../workspace/problem-check.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { KEYS_IN_IMAGES } from '../../keys/problems.ts';

/** `belt doctor` lists every machine and every task, which is too expensive to repeat on a larger cluster. */
const MACHINES_MAX = 500;

/** Null leaves a finding out, because a faster source reports it. */
const TITLES: Partial<Record<FindingDocument['finding'], string | null>> = {
  'unknown machine': "Machines that are not in belt's state",
  'missing machine': 'Machines that no longer exist',
  'unlisted machine': 'Machines that the cloud does not list',
  'doubled name': 'Machines with a duplicate name',
  'cloud is down': 'Cloud API is unreachable',
  'unused part': 'Unused cloud resources',
  'incomplete part': 'Incomplete cloud resources',
  'missing part': 'Missing cloud resources',
  'altered part': 'Cloud resources that were changed outside belt',
  'orphaned load balancer': 'Load balancers that are no longer declared',
  'node without machine': 'Nodes whose machines no longer exist',
  'half a manager': 'Nodes with different roles in belt and Docker',
  'engine without node': 'Docker nodes that belt does not manage',
  'lost node': 'Nodes that were removed while they were off',
  'node without engine': null,
  'silent node': null,
  'silent swarm': null,
};

export interface Examination {
  readonly problems: readonly Problem[];
  /** The scopes that could not be checked. */
  readonly unknown: readonly string[];
}

const FINDINGS = 'doctor';

/** Rejects with `refused` if the cluster is too large. */
export async function readDoctor(ws: WorkspaceView, cluster: ClusterView): Promise<Examination> {
  if (Object.keys(cluster.state.machines).length > MACHINES_MAX)
    throw new BeltError('refused', `Skipped for more than ${MACHINES_MAX} machines. Run belt doctor.`);
  const { findings } = await examine(ws, cluster);
  const kinds = Map.groupBy(findings, ({ document }) => document.finding);
  const problems = [...kinds].flatMap(([finding, own]): Problem[] => {
    const { [finding]: title = `belt doctor found: ${finding}` } = TITLES;
    if (title === null) return [];
    const nodes = own.flatMap(({ document }) => document.name ?? []);
    const detail = compressNames(own.map(({ document }) => document.name ?? document.driver));
    const severity = finding === 'unused part' || finding === 'cloud is down' ? 'notice' : 'warning';
    return [{ id: `${FINDINGS}/${finding}`, severity, title, detail, commands: ['belt doctor'], subject: null, nodes }];
  });
  if (kinds.has('silent swarm')) return { problems, unknown: [FINDINGS, ...CHECKS.flatMap(({ scopes }) => scopes)] };

  const slow = await withSwarm(ws, cluster, (swarm) => readSlowChecks(ws, swarm));
  return {
    problems: [...problems, ...slow.problems],
    unknown: kinds.has('cloud is down') ? [FINDINGS, ...slow.unknown] : slow.unknown,
  };
}

/** What only a thorough check finds. The other problems are read more often, and must not outlast their end here. */
async function readSlowChecks(ws: WorkspaceView, swarm: Swarm): Promise<Examination> {
  const status = await swarm.cluster('cluster.status', {});
  const quick = CHECKS.flatMap(({ isThorough, scopes }) => (isThorough ? [] : scopes));
  const skipped = [KEYS_IN_IMAGES, ...quick];

  const { problems, unknown = [] } = await findProblems(checkContext({ ws, swarm, status, isThorough: true }), skipped);
  return { problems: problems.map(problemView), unknown };
}
