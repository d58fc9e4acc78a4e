/**
 * Runs the checks of all features. Everything that reports problems gets them here.
 *
 * A `ProblemCheck` owns scopes of IDs, and returns their `Problem` values. Each feature exports its checks from
 * `problems.ts`, and this module runs them for status, doctor, the dashboard, metrics, notifications and `--hook`.
 * Checks share their reads through `context.read()`. A check that fails leaves its scopes unknown, and nothing in them
 * is resolved. Agents report a kind with each warning. The dashboard follows nodes and services with its own faster
 * sources.
 */
import { cmd } from '../../hint.ts';
import {
  type CheckResult,
  isInScope,
  type Observation,
  SEVERITIES,
  type Problem,
  warning,
} from '../../planning/problems/problem.ts';
import { checkContext, type CheckContext, type ProblemCheck } from '../../workspace/problem-check.ts';
import { failureIn } from '../../errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { redactorOf } from '../controller/controller-secret.ts';
import { SWARM_CHECKS } from './problems.ts';
import { VOLUME_CHECKS } from '../volumes/problems.ts';
import { ENGINE_CHECKS } from '../engines/problems.ts';
import { OVERLAY_CHECK } from '../engines/overlay-check.ts';
import { SERVICE_CHECKS } from '../services/problems.ts';
import { GROUP_CHECKS } from '../groups/problems.ts';
import { AUTOSCALING_CHECKS } from '../autoscaling/problems.ts';
import { CONTROLLER_CHECKS } from '../controller/problems.ts';
import { CERTIFICATE_CHECKS } from '../certs/problems.ts';
import { KEY_CHECKS } from '../keys/problems.ts';
import { DISK_CHECKS } from '../images/problems.ts';
import { SERVER_CHECKS } from '../servers/problems.ts';
import { ENGINE_UPDATE_CHECK } from '../upgrade/problems.ts';
import { KINDS } from '../resources/kinds.ts';
import { withCauses } from '../../planning/problems/causes.ts';
import { ownCertificate } from '../../workspace/cluster-credentials.ts';
import { HOST_CHECKS } from './host-checks.ts';

export const CHECKS: readonly ProblemCheck[] = [
  ...SWARM_CHECKS,
  ...VOLUME_CHECKS,
  ...ENGINE_CHECKS,
  OVERLAY_CHECK,
  ENGINE_UPDATE_CHECK,
  ...SERVICE_CHECKS,
  ...SERVER_CHECKS,
  ...GROUP_CHECKS,
  ...AUTOSCALING_CHECKS,
  ...CONTROLLER_CHECKS,
  ...CERTIFICATE_CHECKS,
  ...KEY_CHECKS,
  ...DISK_CHECKS,
  ...HOST_CHECKS,
  ...KINDS.flatMap(({ problems }) => problems),
];

/** A reader's certificate cannot answer every check. Lost quorum is reported once, elsewhere. */
const EXPECTED_FAILURES: readonly string[] = ['forbidden', 'no_quorum'];
const READ_ONLY = "Failed to run some checks: they require an operator's certificate, and this one is read-only";

async function runCheck(check: ProblemCheck, context: CheckContext): Promise<CheckResult> {
  try {
    return await check.run(context);
  } catch (error) {
    const { code, message } = failureIn(error);
    const [scope] = check.scopes;
    const failure = `Failed to run the ${scope} check: ${message}`;
    const isReader = context.isThorough && code === 'forbidden' && ownCertificate(context.files).role === 'reader';
    if (EXPECTED_FAILURES.includes(code))
      return {
        problems: [],
        unknown: [...check.scopes, `check/${scope}`],
        unchecked: context.isThorough ? [isReader ? READ_ONLY : failure] : [],
      };

    const problem = warning(`check/${scope}`, failure, cmd`belt doctor`);
    return { problems: [{ ...problem, severity: 'notice' }], unknown: check.scopes };
  }
}

/** Returns the problems without secrets, the most severe first. `skipped` has the scopes of checks to leave out. */
export async function findProblems(context: CheckContext, skipped: readonly string[] = []): Promise<Observation> {
  const checks = CHECKS.filter(
    ({ isThorough, scopes }) => (context.isThorough || !isThorough) && !isInScope(scopes[0], skipped),
  );
  const results = await Promise.all(checks.map((check) => runCheck(check, context)));

  const redact = redactorOf(context.ws);
  const byId = Map.groupBy(
    results.flatMap(({ problems }) => problems),
    ({ id }) => id,
  );
  const problems = [...byId.values()].map(
    (same): Problem => ({
      ...(same[0] as Problem),
      message: redact(same.map(({ message }) => message).join('; ')),
    }),
  );

  return {
    problems: withCauses(SEVERITIES.flatMap((severity) => problems.filter((one) => one.severity === severity))),
    unchecked: results.flatMap(({ unchecked = [] }) => unchecked.map((text) => redact(text))),
    checked: checks.flatMap(({ scopes }) => [...scopes, `check/${scopes[0]}`]),
    unknown: results.flatMap(({ unknown = [] }) => unknown),
    succeededAt: Object.fromEntries(results.flatMap(({ succeededAt = {} }) => Object.entries(succeededAt))),
  };
}

/** Runs the quick checks. Throws `no_quorum`. */
export async function observeProblems(ws: WorkspaceView, swarm: Swarm): Promise<Observation> {
  swarm.followManagers();
  const status = await swarm.cluster('cluster.status', {});
  return findProblems(checkContext({ ws, swarm, status, isThorough: false }));
}
