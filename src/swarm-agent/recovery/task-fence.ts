/** Stops this machine's tasks when a manager reports that a relocation has replaced it (node/fence-lost.ts). */
import { pause } from '../../concurrency/clock.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { asBeltError, BeltError } from '../../errors.ts';
import { askEngine } from '../engine/call.ts';
import { fenceText, isSignedByCa } from '../protocol/ca-signature.ts';
import type { AgentHandle } from './agent-handle.ts';

/** In ms. `watchMs`: how long after a call the machine looks for new tasks, which is longer than between two calls. */
const TIMING = { watchMs: 120_000, everyMs: 500, engineMs: 120_000 } as const;
const CONCURRENCY = 20;

const RUNNING_TASKS = { filters: JSON.stringify({ label: ['com.docker.swarm.task.id'], status: ['running'] }) };

export class TaskFence {
  readonly #agent: AgentHandle;
  /** Monotonic ms. Null while it is not watching. */
  #watchesUntil: number | null = null;
  #hasStopped = false;

  constructor(agent: AgentHandle) {
    this.#agent = agent;
  }

  /** Returns at once, and whether this call has begun the work. Throws `forbidden` without the CA's signature. */
  raise(signature: string): boolean {
    const { identity, ports } = this.#agent;
    const text = fenceText(identity.config.clusterId, identity.certificate.name);
    if (!isSignedByCa(identity.roots, 'fence', text, signature))
      throw new BeltError('forbidden', "The request to stop this node's tasks is not signed by this cluster's CA");

    const isNew = this.#watchesUntil === null;
    this.#watchesUntil = ports.clock.monotonic() + TIMING.watchMs;
    if (!isNew) return false;

    ports.log('a relocation has replaced this machine, so its tasks are stopped');
    if (ports.engine.socketPath !== null) void this.#watch(ports.engine.socketPath);
    return true;
  }

  async #watch(socketPath: string): Promise<void> {
    const { ports, stopping } = this.#agent;
    let reported = '';
    while (!stopping.aborted && ports.clock.monotonic() < (this.#watchesUntil ?? 0)) {
      await this.#halt(socketPath).catch((error: unknown) => {
        const { message } = asBeltError(error);
        if (message !== reported) ports.log(`failed to stop the tasks: ${message}`);
        reported = message;
      });
      await pause(ports.clock, TIMING.everyMs, stopping);
    }
    this.#watchesUntil = null;
  }

  /** If the lost managers have a quorum of their own, they replace a stopped task, but not a paused one. */
  async #halt(socketPath: string): Promise<void> {
    const signal = AbortSignal.timeout(TIMING.engineMs);
    const list = { method: 'GET', path: '/containers/json', query: RUNNING_TASKS };
    const running = await askEngine<{ Id: string }[]>(socketPath, list, signal);

    const action = this.#hasStopped ? 'pause' : 'stop';
    const halt = ({ Id }: { Id: string }): Promise<unknown> =>
      askEngine(socketPath, { method: 'POST', path: `/containers/${Id}/${action}` }, signal);
    const outcomes = await runAll(running, halt, { limit: CONCURRENCY, signal, nameOf: ({ Id }) => Id });
    this.#hasStopped = true;

    const failure = outcomes.find((outcome) => !outcome.ok);
    if (failure !== undefined) throw failure.error;
  }
}
