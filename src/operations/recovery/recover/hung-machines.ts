/** Ends the hang of machines that the managers report as down: restarts them, or gives them up and keeps their disks. */
import { within } from '../../../concurrency/clock.ts';
import { pollUntil } from '../../../concurrency/poll.ts';
import { asBeltError, BeltError, isBeltError } from '../../../errors.ts';
import { cmd } from '../../../hint.ts';
import { outcomeError } from '../../../machines/outcome-error.ts';
import { describeUnfenced } from '../../../planning/lifecycle/fence.ts';
import { mayAnswer } from '../../../planning/nodes/liveness.ts';
import { withoutPins } from '../../../planning/volumes/pin-label.ts';
import { compressNames } from '../../../range/compress.ts';
import type { PendingReplacement } from '../../../state/deferred-entry.ts';
import { shareDeferred } from '../../../workspace/deferred-work.ts';
import { withSwarm } from '../../../workspace/swarm-session.ts';
import { withLeasedSwarm } from '../../../workspace/with-lease.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { fenceAndSetAside, planFence } from '../../lifecycle/fence.ts';
import { powerMachines } from '../../machines/power-machines.ts';
import { recordBeforeLeave } from '../../volumes/sync-data.ts';
import type { Swarm } from '../../../swarm/client/swarm.ts';
import { journalDecision, journalOf, namesOfEntry } from '../../../swarm/records/journal.ts';

/** How long a cloud may take to reboot a machine that ignores the request, ms. */
const REBOOT_MS = 60_000;
/** How long an agent may take after a reboot, and after the minute that a start waits itself, ms. */
const BOOT_MS = { reboot: 90_000, start: 30_000 } as const;
/** How long a failed restart spares a rerun its own attempt, ms. */
const REMEMBERED_MS = 3_600_000;
const FAILED_RESTART = 'restart hung';

/** Returns the machines whose agents still do not answer. */
function awaitAnswers(origin: Workspace, names: readonly string[], forMs: number): Promise<string[]> {
  const ws = origin.with({});
  return ws.during('look', `waiting for ${compressNames(names)}`, null, () =>
    withSwarm(ws, ws.cluster(), (swarm) => {
      const findSilent = async (): Promise<string[]> =>
        (await swarm.healths(names)).flatMap(({ machine, health }) => (health === null ? machine : []));
      return pollUntil(findSilent, ({ length }) => length === 0, { forMs, everyMs: 1_000 }, ws.signal);
    }),
  );
}

async function tryPower(
  ws: Workspace,
  action: 'reboot' | 'kill' | 'start',
  names: readonly string[],
): Promise<BeltError | null> {
  // The machines are down already, so no quorum depends on them.
  const result = await powerMachines(ws, action, names, { force: true, drain: false }).catch(asBeltError);
  return isBeltError(result) ? result : outcomeError(result, 'restarted');
}

/** A reboot lets a database shut down. Most clouds only ask the guest for one, so a power cycle follows if it fails. */
export async function restartHung(ws: Workspace, names: readonly string[]): Promise<BeltError | null> {
  const refusal = await tryPower(ws.with({}, { signal: within(REBOOT_MS, ws.signal) }), 'reboot', names);
  ws.signal.throwIfAborted();
  if (refusal?.code === 'locked') throw refusal;

  const silent = refusal === null ? await awaitAnswers(ws, names, BOOT_MS.reboot) : names;
  if (silent.length === 0) return null;

  const failure = (await tryPower(ws.with({}), 'kill', silent)) ?? (await tryPower(ws.with({}), 'start', silent));
  ws.signal.throwIfAborted();
  if (failure !== null) return failure;

  const hung = await awaitAnswers(ws, silent, BOOT_MS.start);
  if (hung.length === 0) return null;

  const message = `${compressNames(hung)} did not respond after a reboot and a power cycle`;
  const decision = { action: FAILED_RESTART, on: hung, why: 'the managers report the nodes as down' };
  await withSwarm(ws, ws.cluster(), (swarm) => journalDecision(swarm, decision, message));
  return new BeltError('timeout', message);
}

/** The nodes that an earlier run has restarted in vain, and that have been silent since. */
export async function readFailedRestarts(swarm: Swarm, now: number): Promise<string[]> {
  const [journal, { nodes }] = await Promise.all([journalOf(swarm), swarm.cluster('cluster.nodes', {})]);
  const silentMs = new Map(nodes.map((node) => [node.name, Math.min(node.silentMs ?? 0, REMEMBERED_MS)]));
  return journal
    .filter(({ action }) => action === FAILED_RESTART)
    .flatMap((entry) =>
      namesOfEntry(entry).filter((name) => now - Date.parse(entry.intendedAt) < (silentMs.get(name) ?? 0)),
    );
}

/**
 * Powers the machines off, and makes them the lost machines `NAME-lost`. Their nodes then have no machine, so the next
 * stages replace them. Throws `refused` if their cloud does not answer.
 */
export function abandonMachines(origin: Workspace, names: readonly string[]): Promise<void> {
  return withLeasedSwarm(origin, async (ws, swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    // A machine may have returned since the plan.
    const down = nodes.filter((node) => names.includes(node.name) && !mayAnswer(node));
    const replacements = new Map<string, PendingReplacement>(
      down.map(({ name, role, labels, availability }) => [
        name,
        { rules: [], role, labels: withoutPins(labels), availability, volumes: [], isDone: true },
      ]),
    );
    await recordBeforeLeave({ swarm, signal: ws.signal });

    const { machines } = ws.cluster().state;
    const plan = await planFence(
      ws,
      down.flatMap(({ name }) => machines[name] ?? []),
    );
    if (plan.unfenced.length > 0)
      throw new BeltError('refused', describeUnfenced(plan.unfenced).join('\n'), { hint: cmd`belt doctor` });

    await fenceAndSetAside(ws, plan, (name) => replacements.get(name) ?? null);
    await shareDeferred(ws, swarm);
  });
}
