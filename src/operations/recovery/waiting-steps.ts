/**
 * Makes the steps of a restore or a rebuild wait for their recreated machines. A step waits only for the machines that it
 * cannot do without. Stragglers join after the last step.
 */
import { BeltError, type Outcome } from '../../errors.ts';
import { failed } from '../../machines/outcome.ts';
import type { Actions, Step } from '../../planning/steps/step.ts';
import type { SwarmAccess } from '../../swarm/client/access.ts';
import { throwBootstrapFailures } from '../../swarm/client/operations.ts';
import { recordBootstrapped } from '../../swarm/client/record-bootstrap.ts';
import { bootstrapsOf, type NodePipeline } from '../lifecycle/pipeline.ts';

/** A machine is a straggler once the others have waited this long, ms. */
const STRAGGLER_MS = 10_000;
/** How long the recovery waits for its stragglers, ms. A bootstrap is only given up after 15 minutes of silence. */
export const LATE_MS = 600_000;

function tooLate(name: string): BeltError {
  const message = `Timed out after ${LATE_MS / 1000}s waiting for ${name} to start and finish its bootstrap`;
  return new BeltError('timeout', message, { machine: name, hint: { rerun: true } });
}

export class WaitingSteps {
  readonly #access: SwarmAccess;
  readonly #pipeline: NodePipeline;
  /** The join steps of stragglers. */
  readonly #late: Step[] = [];
  /** The last `open` step. Firewall rules depend on addresses, so it is repeated for machines that start later. */
  #opening: { readonly step: Step; opened: ReadonlySet<string> } | null = null;

  constructor(access: SwarmAccess, pipeline: NodePipeline) {
    this.#access = access;
    this.#pipeline = pipeline;
  }

  /** `required` are the machines that the restore itself cannot do without, its first manager first. */
  around(actions: Actions, required: readonly string[]): Actions {
    const pipeline = this.#pipeline;
    const awaitRequired = async (isAwaited: (name: string) => boolean): Promise<void> => {
      await pipeline.wait(() => (required.some(isAwaited) ? Number.POSITIVE_INFINITY : 0));
      const [failure] = required.flatMap((name) => pipeline.unstarted.get(name) ?? []);
      if (failure !== undefined) throw failure;
    };

    return {
      ...actions,
      open: async (step, reportFailure) => {
        await awaitRequired((name) => pipeline.isBooting(name));
        this.#opening = { step, opened: new Set() };
        await this.#open(actions, reportFailure);
      },
      bootstrap: async (step, reportFailure) => {
        await awaitRequired((name) => pipeline.isPending(name));
        throwBootstrapFailures((await this.#take(required)).filter(({ name }) => name === required[0]));
        const on = step.on.filter((name) => this.#isUp(name) && !pipeline.has(name));
        await actions.bootstrap?.({ ...step, on }, reportFailure);
      },
      join: async (step, reportFailure) => {
        // The other steps' machines count too, or a step would wait for its only machine although that is a straggler.
        await pipeline.wait(() =>
          Math.min(pipeline.delayMs(step.on, STRAGGLER_MS), STRAGGLER_MS - pipeline.quietForMs),
        );
        await this.#join(actions, step, reportFailure);
      },
    };
  }

  /** Joins the stragglers as they become ready. Returns the machines that failed to start, or are still not ready. */
  async finish(actions: Actions): Promise<Outcome<never>[]> {
    const pipeline = this.#pipeline;
    const deadline = performance.now() + LATE_MS;
    const isAnyReady = (): boolean => this.#late.some(({ on }) => on.some((name) => !pipeline.isPending(name)));
    while (this.#late.length > 0) {
      await pipeline.wait(() => (isAnyReady() ? 0 : deadline - performance.now()));
      if (!isAnyReady()) break;
      for (const step of this.#late.splice(0)) await this.#join(actions, step, () => undefined);
    }

    const late = this.#late.splice(0).flatMap(({ on }) => on.map((name) => [name, tooLate(name)] as const));
    return [...pipeline.unstarted, ...late].map(([name, error]) => failed(name, error));
  }

  #isUp(name: string): boolean {
    return !this.#pipeline.isBooting(name) && !this.#pipeline.unstarted.has(name);
  }

  async #open(actions: Actions, reportFailure: (why: string) => void): Promise<void> {
    if (this.#opening === null) return;

    const { step } = this.#opening;
    const on = step.on.filter((name) => this.#isUp(name));
    this.#opening.opened = new Set(on);
    if (on.length > 0) await actions.open?.({ ...step, on }, reportFailure);
  }

  /** Joins the step's machines that are ready. A machine whose bootstrap failed gets another attempt in the join. */
  async #join(actions: Actions, step: Step, reportFailure: (why: string) => void): Promise<void> {
    const waiting = step.on.filter((name) => this.#pipeline.isPending(name));
    const ready = step.on.filter((name) => !waiting.includes(name) && this.#isUp(name));
    if (waiting.length > 0) this.#late.push({ ...step, on: waiting });
    if (ready.length === 0) return;

    await this.#take(ready);
    if (ready.some((name) => this.#opening?.step.on.includes(name) && !this.#opening.opened.has(name)))
      await this.#open(actions, reportFailure);
    await actions.join?.({ ...step, on: ready }, reportFailure);
  }

  async #take(names: readonly string[]): Promise<ReturnType<typeof bootstrapsOf>> {
    const bootstraps = bootstrapsOf(this.#pipeline.take(names));
    await recordBootstrapped(this.#access, bootstraps);
    return bootstraps;
  }
}
