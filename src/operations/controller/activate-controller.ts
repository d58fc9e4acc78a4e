/** Starts an uploaded revision of the controller, and returns to the previous one if it does not become active. */
import { lastReason } from '../../bootstrap/conversation.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { BeltError, cmd, failureIn } from '../../errors.ts';
import { AGENT_PORT } from '../../net/ports.ts';
import type { MachineRecord } from '../../state/state.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { quoteMachine } from '../../swarm/client/agent-errors.ts';
import { onManager } from '../../swarm/controller/manager-files.ts';
import { activityRecord, healthRecord, type Installation, installationRecord } from '../../swarm/controller/record.ts';
import { onEachManager } from '../../workspace/spread-controller.ts';

/** The records of the revision that is being replaced. */
interface Previous {
  readonly installation: Installation;
  readonly health: Awaited<ReturnType<typeof healthRecord.value>>;
}

type Managers = readonly MachineRecord[];

/** A standby takes over from an unreachable controller after 30 s. */
const ACTIVE = { forMs: 90_000, everyMs: 250 } as const;

/** Requires the lease, and that the new revision is recorded. Throws `remote_command` or `timeout` if it fails. */
export async function activateController(
  access: SwarmAccess,
  managers: Managers,
  previous: Previous | null,
): Promise<void> {
  const failure = await tryStart(access, managers, previous === null ? 'activate' : 'replace');
  if (previous === null) {
    if (failure !== null) throw failure;
    return;
  }
  if (failure === null) return discardUnused(access, managers);

  const problem = await restore(access, managers, previous).catch((error: unknown) => failureIn(error).message);
  const result =
    problem === null
      ? 'The previous controller is active again.'
      : `Failed to restore the previous controller: ${problem}`;
  const { code, message, machine, hint } = failure;
  throw new BeltError(code, `${message}. ${result}`, { machine, hint, cause: failure });
}

/** Returns why the revision does not run. Throws if that is unknown, as after a lost connection or quorum. */
async function tryStart(
  access: SwarmAccess,
  managers: Managers,
  action: 'activate' | 'replace',
): Promise<BeltError | null> {
  const since = await leaderTime(access);
  for (const outcome of await onEachManager(access, managers, (machine) => onManager(access, machine, action))) {
    if (outcome.ok) continue;
    const { code, message, hint } = outcome.error;
    if (code !== 'remote_command') throw outcome.error;

    const failed = managers.filter(({ name }) => name === outcome.name);
    const cause = await loggedCause(access, failed);
    return new BeltError(code, message + cause, { machine: outcome.name, hint, cause: outcome.error });
  }
  return (await becomesActive(access, since)) ? null : inactiveError(access, managers);
}

/** Returns why the previous revision is not active again, or null. */
async function restore(access: SwarmAccess, managers: Managers, previous: Previous): Promise<string | null> {
  // The files go first. A rerun can finish an installation that is recorded and uploaded, but not started.
  const outcomes = await onEachManager(access, managers, (machine) => onManager(access, machine, 'revert'));
  const errors = outcomes.flatMap((outcome) => (outcome.ok ? [] : [outcome.error.message]));
  if (errors.length === managers.length) return errors.join('; ');

  await installationRecord.update(access.swarm, () => previous.installation);
  await healthRecord.merge(access.swarm, () => previous.health, access.signal);
  const since = await leaderTime(access);
  await discardUnused(access, managers);
  return (await becomesActive(access, since)) ? null : 'it did not become active';
}

/** The next upload removes whatever a failure leaves here. */
async function discardUnused(access: SwarmAccess, managers: Managers): Promise<void> {
  await onEachManager(access, managers, (machine) => onManager(access, machine, 'discard'));
}

async function leaderTime({ swarm }: SwarmAccess): Promise<number> {
  return (await activityRecord.read(swarm)).now ?? 0;
}

/** Waits for a heartbeat from after `since`. */
async function becomesActive({ swarm, signal }: SwarmAccess, since: number): Promise<boolean> {
  const look = async (): Promise<string | null> => {
    const { active, heartbeatAt } = await activityRecord.value(swarm);
    return heartbeatAt >= since ? active : null;
  };
  return (await lookFor(look, ACTIVE, signal)) !== null;
}

/** The end of the first manager's log that has any text, as a sentence to append. */
async function loggedCause(access: SwarmAccess, managers: Managers): Promise<string> {
  const logs = await onEachManager(access, managers, (machine) => onManager(access, machine, 'log'));
  const log = logs.find((outcome) => outcome.ok && outcome.value !== '');
  return log?.ok ? `. ${quoteMachine(log.name, lastReason(log.value))}` : '';
}

async function inactiveError(access: SwarmAccess, managers: Managers): Promise<BeltError> {
  const cause = await loggedCause(access, managers);
  const message = `The controller was installed, but did not become active within ${ACTIVE.forMs / 1000}s${cause}`;
  return new BeltError('timeout', message, {
    hint: {
      commands: [cmd`belt controller logs`],
      text: `It must reach the agents of most managers on port ${AGENT_PORT}/tcp.`,
    },
  });
}
