/** Unfinished withdrawals of access as a resource kind. */
import { cmd } from '../../hint.ts';
import { RETIRED_PREFIX } from '../../planning/facts/fact.ts';
import { unfinishedIn } from '../../planning/facts/withdrawals.ts';
import type { CheckResult, Problem } from '../../planning/problems/problem.ts';
import { clusterExists } from '../../state/cluster.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import type { CheckContext } from '../../workspace/problem-check.ts';
import type { Workspace, WorkspaceView } from '../../workspace/workspace.ts';
import type { KindPlan, ResourceKind } from '../declaration/resource-kind.ts';

const finishing = () => import('./finish-withdrawals.ts');

/** Most clusters have none, and load no row. */
const hasWork = (ws: WorkspaceView): boolean =>
  clusterExists(ws.home, ws.clusterName) && Object.keys(unfinishedIn(readFactsCache(ws).facts)).length > 0;

async function plan(ws: Workspace): Promise<KindPlan> {
  const steps = hasWork(ws) ? (await finishing()).dueSteps(ws) : [];
  // A protected cluster refuses `remove`, but access must always be able to end.
  const changes = steps.map(({ id, summary }) => ({ kind: 'access', name: id, change: 'update', summary }) as const);
  return { changes, terms: [], onlyResumes: true };
}

async function finish(ws: Workspace): Promise<void> {
  if (!hasWork(ws)) return;
  const { dueWithdrawals, finishWithdrawals } = await finishing();
  await finishWithdrawals(ws, dueWithdrawals(ws));
}

const problemOf = (id: string, message: string): Problem => ({
  id: `withdrawal/${id}`,
  severity: 'critical',
  subject: { kind: 'key', name: id },
  message,
  commands: [cmd`belt access finish`],
});

async function findUnfinished({ ws }: CheckContext): Promise<CheckResult> {
  const steps = hasWork(ws) ? (await finishing()).dueSteps(ws) : [];
  return {
    problems: steps.map(({ id, summary }) =>
      problemOf(`unfinished/${id}`, `Access that was taken away may still work. Still to do: ${summary}`),
    ),
  };
}

/** Looks where the access is enforced, so it also finds a key that a machine from a snapshot has brought back. */
async function findWorking({ ws, swarm }: CheckContext): Promise<CheckResult> {
  const hasRetired = Object.keys(readFactsCache(ws).facts).some((key) => key.startsWith(RETIRED_PREFIX));
  if (!hasRetired) return { problems: [] };

  const [{ readWays }, { WAYS_IN }] = await Promise.all([import('./list-access.ts'), import('./ways.ts')]);
  const ways = WAYS_IN.filter(({ withdraw }) => RETIRED_PREFIX + withdraw.id in readFactsCache(ws).facts);
  const { holders, unknown } = await readWays(ws as Workspace, swarm, ways);
  return {
    problems: holders
      .filter(({ status }) => status === 'withdrawn')
      .map(({ way, by, rights }) => problemOf(`working/${way}`, `The withdrawn ${by} still gives access: ${rights}`)),
    unknown: unknown.map(({ way }) => `withdrawal/working/${way}`),
    unchecked: unknown.flatMap(({ what, why, isDenied }) => (isDenied ? [] : `Failed to check ${what}: ${why}`)),
  };
}

export const withdrawnAccess: ResourceKind = {
  name: 'withdrawals',
  schema: null,
  records: [],
  plan: ({ ws }) => plan(ws),
  apply: { finish: ({ ws }) => finish(ws) },
  describe: null,
  backup: null,
  restore: null,
  removal: null,
  detach: null,
  lastingKeys: null,
  release: null,
  beforeRemoval: null,
  afterNodesChanged: null,
  duties: [{ name: 'withdrawals of access', run: async (ws) => (await import('./duty.ts')).runWithdrawals(ws) }],
  problems: [
    { scopes: ['withdrawal/unfinished'], run: findUnfinished },
    { scopes: ['withdrawal/working'], isThorough: true, run: findWorking },
  ],
};
