/**
 * What a step of a bootstrap is. A step decides from facts alone, so that a dry run is the same path without the act.
 */
import type { HintInput } from '../errors.ts';
import type { Machine } from '../machines/machine.ts';
import type { Conversation } from './conversation.ts';
import type { DesiredState } from './desired-state.ts';
import type { Facts } from './facts.ts';
import type { ArchiveTarget, RuntimeArchive } from './runtime.ts';
import type { RuntimeDownload } from './runtime-download.ts';
import type { Seeds } from './seeds.ts';
import type { Signer } from './signer.ts';

/** What is sent to the machine: a script, and the bytes it reads. */
export interface Deed {
  readonly script: string;
  readonly payload: readonly Uint8Array[];
  /** The certificate that goes with it and was signed now, PEM. */
  readonly signed?: string;
  /** For what the agent says while the scripts run: what is sent back. All is over when that has run. */
  readonly answer?: (said: string) => Deed;
}

/** What steps act with. */
export interface StepTools {
  readonly machine: Machine;
  readonly signer: Signer;
  /** Machines that serve the runtime to their neighbours. */
  readonly seeds: Seeds;
  /** Null if machines cannot download the runtime themselves. */
  readonly downloadOf: (arch: string) => Promise<Omit<RuntimeDownload, 'proxy'> | null>;
  readonly archiveOf: (target: ArchiveTarget) => Promise<RuntimeArchive>;
  readonly signal: AbortSignal;
  /** Reports that a step begins, or what it waits for. */
  readonly onStep?: ((step: string) => void) | undefined;
}

export interface Exchanged {
  /** Set if the channel serves other machines. Resolves when none of them needs it any more. */
  readonly keepOpen?: (() => Promise<void>) | undefined;
  readonly notes?: readonly string[];
}

export interface BootstrapStep {
  readonly id: string;
  /** What to type after its failure, where the same line again would fail again. */
  readonly hint?: HintInput;
  /**
   * What has to be done, in a few words; null when the machine is as wanted. Throws `BeltError` where it must not be
   * touched.
   */
  check(facts: Facts, wanted: DesiredState): string | null;
  /**
   * For what no script can read at once: a conversation of its own, before the scripts of all steps. Null where `act`
   * does it.
   */
  exchange?(
    facts: Facts,
    wanted: DesiredState,
    site: StepTools,
  ): ((conversation: Conversation) => Promise<Exchanged>) | null;
  /** Whether the step's script runs Node.js. Earlier steps may run while Node.js is transferred. */
  usesRuntime?(facts: Facts, wanted: DesiredState): boolean;
  /** How it is done. Only asked for after `check` found something. `planned`: the ids of all steps that act. */
  act(facts: Facts, wanted: DesiredState, planned: ReadonlySet<string>, site: StepTools): Deed | Promise<Deed>;
}
