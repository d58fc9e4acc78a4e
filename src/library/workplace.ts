/** The arguments that all library functions share. */
import type { Listener } from '../workspace/listener.ts';

/** Where and how a call works; every call finds the rest in the folder again. */
export interface Workplace {
  /** The project's directory, which must exist. Default: the working directory. */
  readonly folder?: string;
  /** The cluster to work on instead of the current one. */
  readonly cluster?: string;
  /** The driver to use instead of the configured one. */
  readonly driver?: string;
  /** Continue even if data is deleted, or a service starts without its data, as `--allow-data-loss` does. */
  readonly allowDataLoss?: boolean | undefined;
  /** Restore files that were saved without a pause, as `--accept-unpaused` does. */
  readonly acceptUnpaused?: boolean | undefined;
  /** Variables such as `DIGITALOCEAN_ACCESS_TOKEN`; those of the process where they are left out. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Cancels the operation. Repeating the call resumes it. */
  readonly signal?: AbortSignal;
  /** Receives events and progress, and answers prompts. Without it, destructive calls reject with `protected`. */
  readonly listener?: Partial<Listener>;
}

/** One range or several: `'node[1:10]'`, `['mg0', 'node[1:3]']`. */
export type Names = string | readonly string[];
