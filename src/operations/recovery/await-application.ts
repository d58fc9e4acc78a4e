/** The end of a restore: waits until the services and the controller run, and every resource serves them. */
import { lookFor } from '../../concurrency/poll.ts';
import { failureIn, isBeltError } from '../../errors.ts';
import type { Report } from '../../machines/progress.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { requestControllerStatus } from '../../swarm/controller/status.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { servicesOf } from '../tasks/check-services.ts';
import type { ServiceHealth } from '../../planning/tasks/service-health.ts';
import { KINDS } from '../resources/kinds.ts';
import { monotonicMs } from '../../concurrency/clock.ts';
import { defectOf, isUnschedulable } from '../../planning/recovery/defects.ts';

export interface ApplicationHealth {
  readonly services: ServiceHealth | null;
  readonly problems: readonly string[];
  /** Whether a service waits for a node that stays drained. It is not among the problems. */
  readonly awaitsDrainedNode?: boolean;
}

/** A task that crashes on its data runs for a moment, so one good reading is not enough. */
const STEADY = { readings: 3, everyMs: 1_000 } as const;

/** The longest wait while a service awaits a drained node, because the others may depend on it, ms. */
const HOPELESS_MS = 15_000;

/** `stopped` are the services that stay stopped without their data. */
export function awaitApplication(
  ws: Workspace,
  stopped: readonly string[],
  timeoutMs: number,
): Promise<ApplicationHealth> {
  const wait = async (swarm: Swarm, report: Report): Promise<ApplicationHealth> => {
    let health: ApplicationHealth = { services: null, problems: [] };
    let readings = 0;
    const startedAt = monotonicMs();
    const check = async (): Promise<true | null> => {
      health = await readHealth(ws, swarm, stopped).catch((error: unknown) => ({
        ...health,
        problems: [failureIn(error).message],
      }));
      report({ note: health.problems[0] ?? '' });
      readings = health.problems.length === 0 ? readings + 1 : 0;
      if (health.awaitsDrainedNode && monotonicMs() - startedAt >= HOPELESS_MS) return true;
      return readings >= (health.services?.total ? STEADY.readings : 1) || null;
    };
    await lookFor(check, { forMs: timeoutMs, everyMs: STEADY.everyMs }, ws.signal);
    return health;
  };
  return ws.during('check', 'waiting for the application', null, (report) =>
    withSwarm(ws, ws.cluster(), (swarm) => wait(swarm, report)),
  );
}

/** Only a recovery reports such nodes, and so may leave out the services that wait for them. */
async function hasDrainedNode({ choice }: Workspace, swarm: Swarm): Promise<boolean> {
  if (choice.defects === undefined) return false;
  return (await swarm.cluster('cluster.nodes', {})).nodes.some((row) => defectOf(row) !== null);
}

async function readHealth(ws: Workspace, swarm: Swarm, stopped: readonly string[]): Promise<ApplicationHealth> {
  const services = await servicesOf(swarm, ws.signal);
  const unhealthy = (services?.unhealthy ?? []).filter(({ name }) => !stopped.includes(name));
  const awaitsDrainedNode = unhealthy.some(({ error }) => isUnschedulable(error)) && (await hasDrainedNode(ws, swarm));
  const problems = unhealthy
    .filter(({ error }) => !(awaitsDrainedNode && isUnschedulable(error)))
    .map(
      ({ name, running, desired, error }) =>
        `Service ${name} runs ${running} of ${desired} tasks${error === null ? '' : `: ${quoteMachine('Docker', error)}`}`,
    );
  if (services?.error != null) problems.push(`Failed to check the services: ${services.error}`);
  const controller = await requestControllerStatus(swarm).catch(failureIn);
  if (isBeltError(controller)) problems.push(`Failed to check the controller: ${controller.message}`);
  else if (controller?.active === null) problems.push('No manager runs the controller');
  if (problems.length > 0 || !services?.total) return { services, problems, awaitsDrainedNode };
  // A balancer or a domain cannot serve through a drained node.
  if (awaitsDrainedNode || ws.choice.defects?.isEmpty === false) return { services, problems, awaitsDrainedNode };

  for (const { restore } of KINDS) problems.push(...((await restore?.pending?.(ws, swarm)) ?? []));
  return { services, problems };
}
