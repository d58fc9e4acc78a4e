/** Opens the data of lost machines that have returned. */
import { monotonicMs, untilAborted, within } from '../../concurrency/clock.ts';
import { lookFor } from '../../concurrency/poll.ts';
import { asBeltError, failureIn, isBeltError } from '../../errors.ts';
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { deferredKey, hasUnrestoredData, lostMachines, lostName } from '../../planning/machines/deferred.ts';
import type { SshConnection } from '../../ssh/client.ts';
import type { LostMachine } from '../../state/deferred-entry.ts';
import { NodeVolumes } from '../../swarm/volumes/node-volumes.ts';
import { noteDeferred, readDeferred, shareDeferred } from '../../workspace/deferred-work.ts';
import { resticSourceOf } from '../../workspace/restic-source.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { listWithLost } from './finish-deferred.ts';
import { canIdentify, logInToLost, stopNode } from './reach-lost.ts';

/** How long a machine and its cloud may take to answer, ms. */
const ANSWER_MS = 5_000;
/** How long a machine counts as unreachable, so that a node with many volumes does not wait for each, ms. */
const ABSENT_MS = 10_000;
/** How long a machine stays on for a reader that does not release it, because it was killed, ms. */
const READING_MS = 12 * 3_600_000;
const POWER_MS = 60_000;
const BOOT = { forMs: 180_000, everyMs: 3_000 } as const;

/** Remembers, for one command, which machines were unreachable and which it has tried to start. */
export class LostMachineAccess {
  readonly #ws: Workspace;
  readonly #absentAt = new Map<string, number>();
  readonly #started = new Set<string>();

  constructor(ws: Workspace) {
    this.#ws = ws.with({ listsLost: true });
  }

  /** Whether the machine answers, or its cloud lists it as powered off. Changes nothing. */
  async isAvailable(entry: LostMachine): Promise<boolean> {
    if (this.#wasAbsent(entry)) return false;

    const { connection, listed } = await this.#find(entry);
    await connection?.close();
    const isAvailable = connection !== null || (listed?.status === 'off' && !this.#started.has(deferredKey(entry)));
    if (!isAvailable) this.#absentAt.set(deferredKey(entry), monotonicMs());
    return isAvailable;
  }

  /**
   * Starts the machine if it is powered off, and stops its tasks, so that its files no longer change. Returns null if
   * it is unreachable. The caller closes the session.
   */
  async open(entry: LostMachine): Promise<NodeVolumes | null> {
    if (this.#wasAbsent(entry)) return null;

    const ws = this.#ws;
    await this.#keepOn(entry, READING_MS);
    const found = await this.#find(entry);
    const connection = found.connection ?? (found.listed?.status === 'off' ? await this.#start(entry) : null);
    if (connection === null) {
      this.#absentAt.set(deferredKey(entry), monotonicMs());
      await this.#keepOn(entry, 0);
      return null;
    }

    await stopNode(ws, entry, connection).catch(async (error: unknown) => {
      await connection.close();
      throw error;
    });
    noteDeferred(ws, [{ ...entry, state: 'stopped', changedAt: ws.ports.now() }]);

    const options = { signal: ws.signal, grants: ws.grants, resticSource: () => resticSourceOf(ws) };
    return NodeVolumes.open({ ...entry.machine, name: lostName(entry) }, connection, { ...options, isStopped: true });
  }

  /** Powers a machine off again if {@link open} has started it. */
  async release(entry: LostMachine): Promise<void> {
    if (this.#started.has(deferredKey(entry))) await this.#power(entry, 'stop');
    await this.#keepOn(entry, 0);
  }

  /** Keeps the controller from powering the machine off. A relocation's source stays on anyway. */
  async #keepOn(entry: LostMachine, forMs: number): Promise<void> {
    if (hasUnrestoredData(entry)) return;

    const ws = this.#ws;
    const known = lostMachines(readDeferred(ws)).find((one) => deferredKey(one) === deferredKey(entry))?.reading;
    const now = ws.ports.now();
    if (forMs === 0 && (known?.until ?? 0) <= now) return;

    noteDeferred(ws, [{ ...entry, reading: { until: now + forMs, at: Math.max(now, (known?.at ?? 0) + 1) } }]);
    // Without a quorum, no controller runs.
    await withSwarm(ws, ws.cluster(), (swarm) => shareDeferred(ws, swarm)).catch(failureIn);
  }

  #wasAbsent(entry: LostMachine): boolean {
    const absentAt = this.#absentAt.get(deferredKey(entry));
    return !canIdentify(entry) || (absentAt !== undefined && monotonicMs() - absentAt < ABSENT_MS);
  }

  /** A machine that has restarted may have another address. */
  async #find(entry: LostMachine): Promise<{ connection: SshConnection | null; listed: Machine | undefined }> {
    const ws = this.#ws;
    const { machine } = entry;
    const logIn = ({ publicIpv4 }: Machine): Promise<SshConnection | null> =>
      logInToLost(ws, { ...entry, machine: { ...machine, publicIpv4 } }, within(ANSWER_MS, ws.signal));

    const [connection, sweep] = await Promise.all([logIn(machine), listWithLost(ws, machine.driver, ANSWER_MS)]);
    const listed = sweep?.machines.find((one) => isSameMachine(one, machine));
    const hasMoved = listed?.status === 'active' && listed.publicIpv4 !== machine.publicIpv4;
    return { connection: connection ?? (hasMoved ? await logIn(listed) : null), listed };
  }

  /** A cloud may list the machines of a failed zone as off, and be unable to start them. */
  async #start(entry: LostMachine): Promise<SshConnection | null> {
    if (this.#started.has(deferredKey(entry))) return null;
    this.#started.add(deferredKey(entry));

    this.#ws.tell('relocation', `Starting ${lostName(entry)} to read its data`);
    if (!(await this.#power(entry, 'start'))) return null;

    const connection = await lookFor(async () => (await this.#find(entry)).connection, BOOT, this.#ws.signal);
    // belt cannot stop its tasks, and the caller restores a backup instead.
    if (connection === null) await this.#power(entry, 'stop');
    return connection;
  }

  async #power(entry: LostMachine, action: 'start' | 'stop'): Promise<boolean> {
    const ws = this.#ws;
    const driver = await ws.driver(entry.machine.driver);
    const limit = within(POWER_MS, ws.signal);
    const result = await untilAborted(driver.power([entry.machine.id], action, limit), limit).catch(asBeltError);
    ws.signal.throwIfAborted();

    const failure = isBeltError(result) ? result : result.find((outcome) => !outcome.ok)?.error;
    if (failure !== undefined) ws.tell('deferred', `Failed to ${action} ${lostName(entry)}: ${failure.message}`);
    return failure === undefined;
  }
}
