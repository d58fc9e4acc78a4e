/**
 * What a driver is. One small interface that every cloud implements and one conformance suite (test/conformance) that
 * every implementation passes. A driver talks to one cloud and keeps nothing: who owns a machine is a tag on the
 * machine, and what was asked for is written down by the caller before `create` is called.
 */
import type { Duplex } from 'node:stream';

import { BeltError, failureIn, type Outcome, type Slip, type HintInput } from '../errors.ts';
import type { ClusterName, ClusterTag, Machine, MachineType, OrderedMachine } from '../machines/machine.ts';

/** Opens a connection to an address that this computer may not reach by itself. Throws `unreachable`, `ssh_auth`. */
export type Dial = (host: string, port: number) => Promise<Duplex>;
/** How the machine of this name is dialed; null: directly. */
export type WayTo = (name: string) => Promise<Dial | null>;

/** How a driver checks the SSH servers of existing hosts. */
export interface HostAccess {
  /** The command's environment, which locates the user's claims on hosts. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly wayTo: WayTo;
  /** Whether the server at `host:port` responds on a login that this command has open. */
  readonly hasLogin: (endpoint: string) => Promise<boolean>;
  /** The machines that the folder records now. Some may have been removed since the driver was opened. */
  readonly currentMachines?: () => Readonly<Record<string, Machine>>;
}

/** One mistake in configuration or credentials, with the key it stands under and the way out. */
export interface Problem {
  readonly key: string | null;
  readonly message: string;
  readonly hint?: HintInput | undefined;
  /** The value, and one that there is: which of them the line has is put right there. */
  readonly slip?: Slip | undefined;
}

/** A cloud's refusal as a problem of the key that `keyOf` names; what a repeat may mend is thrown. */
export function problemOf(thrown: unknown, keyOf: (error: BeltError) => string | null): Problem {
  const error = failureIn(thrown);
  if (error.retryable) throw error;
  return { key: keyOf(error), message: error.message, hint: error.hint, slip: error.slip };
}

/**
 * What is asked of `create`. It was stored under `id` before the driver saw it, so a repeat after a crash carries the
 * same id.
 */
export interface CreateOrder extends ClusterTag {
  /** Unique id of the order (hex), put on each machine as a tag and used for idempotency tokens. */
  readonly id: string;
  readonly machines: readonly OrderedMachine[];
  /** A run that died had it before: what that asked for last may be on no list yet. */
  readonly resumed?: boolean;
  /** Native type name: sizes such as `512mb` are mapped by the caller with `types()`. */
  readonly type: string;
  readonly memoryMb: number | null;
  /** Native image name, null for the driver's default. */
  readonly image: string | null;
  /**
   * OpenSSH public key lines that may log in. The user data lets all of them in; what the cloud itself takes is let in
   * without it.
   */
  readonly sshPublicKeys: readonly string[];
  /** Cloud-init user data, null where the driver takes none. */
  readonly userData: string | null;
  readonly tags: Readonly<Record<string, string>>;
  /** Ask for interruptible capacity where the cloud has it. */
  readonly spot: boolean;
  /** The names that lost machines may still have in this cloud. */
  readonly takenNames?: readonly string[];
}

/**
 * The name of a machine's resources in a cloud that requires unique names. A tag or label has the machine's own name,
 * or its alias (cloud-names.ts).
 */
export const uniqueName = ({ id, takenNames }: CreateOrder, name: string): string =>
  (takenNames?.includes(name) ? `${name.slice(0, 56)}-${id.slice(0, 6)}` : name).toLowerCase();

/** What a failed machine of an order comes back as, beside the machines that were made. */
export type Created = Machine | { readonly failed: string; readonly error: BeltError };

/** A machine of an order that could not be made. */
export function unmade(name: string, error: BeltError): Created {
  const { code, message, hint } = error;
  return { failed: name, error: new BeltError(code, message, { machine: name, hint, cause: error }) };
}

/**
 * What `list` throws when some regions answered and some did not. Who must know all takes it for the failure that it is
 * (its code is the first region's); who shows what there is takes the machines.
 */
export class ListedInPart extends BeltError {
  readonly machines: readonly Machine[];
  readonly regions: ReadonlyMap<string, BeltError>;

  constructor(machines: readonly Machine[], regions: ReadonlyMap<string, BeltError>) {
    const [first] = regions.values();
    super(
      first?.code ?? 'driver_unavailable',
      [...regions].map(([region, { message }]) => `${region}: ${message}`).join('; '),
      { hint: first?.hint, cause: first },
    );
    this.machines = machines;
    this.regions = regions;
  }
}

/** A running machine may be listed without one of its addresses for this long after it was started, ms. */
const ADDRESS_LAG_MS = 180_000;
/** A cloud's clock may be this far ahead of the local one, ms. */
const SKEW_MS = 900_000;

/** Whether a missing address of a machine that was started at `startedMs` may still appear. */
export const mayGetAddress = (startedMs: number, nowMs: number): boolean =>
  nowMs - startedMs < ADDRESS_LAG_MS && startedMs - nowMs < SKEW_MS;

/** A few machines of a large cluster (few-machines.ts). */
export interface NamedMachines {
  readonly names: readonly string[];
  /** The machines that belt knows under these names, of any driver. */
  readonly records: readonly Machine[];
  /** Whether to find the members of a batch that have yet to get their name tags. That may require a whole list. */
  readonly includesUnnamed: boolean;
}

/** The machines of a newer generation than any of `generations` (machines/generation.ts). */
export interface Successors {
  readonly generations: readonly number[];
  /** The known managers, of any driver. A rebuild marks them, which a cloud's search may show late. */
  readonly managers: readonly Machine[];
}

/** The machines that the caller of `list` requires. A driver may return others too, and so may ignore the scope. */
export interface ListScope {
  /** The regions that a poll watches. */
  readonly regions?: readonly string[] | undefined;
  readonly named?: NamedMachines | undefined;
  readonly successors?: Successors | undefined;
}

export type PowerAction = 'start' | 'stop' | 'kill' | 'reboot' | 'pause' | 'unpause';

/**
 * All methods take a signal and stop soon after it fires. All errors thrown are `BeltError`s of a `driver_*` code (or
 * `config`).
 * Drivers retry nothing but what the shared retry policy (src/concurrency/retry.ts) does for them in one place.
 */
export interface Driver {
  readonly name: string;
  /** What the driver can do beyond the rest, so that it is not asked in vain. */
  readonly abilities: {
    /** User data is run by cloud-init on the machine. */
    readonly userData: boolean;
    readonly resize: boolean;
    /** `pause`/`unpause` are understood. */
    readonly pause: boolean;
    /** Whether machines are destroyed by `destroy` (false: `generic` only forgets them). */
    readonly destroys: boolean;
    /** Where a machine can be given a private address that another one had: in its region, its zone, or nowhere. */
    readonly givesAddress: 'region' | 'zone' | null;
  };
  /**
   * Configuration and credentials, every problem at once, before anything costs money; `image` stands for the
   * configured one, and is looked for in `regions` where each has its own (default: the configured region). Empty: all
   * is well.
   */
  validate(signal: AbortSignal, image?: string, regions?: readonly string[]): Promise<Problem[]>;
  /** The types on offer in `regions`, cheapest first among equals; a cloud that is down is not waited for. */
  types(signal: AbortSignal, regions?: readonly string[]): Promise<MachineType[]>;
  /**
   * Makes the machines of the order in the cloud's own batches and yields each as soon as its id is known (status may
   * be `new`), under a name that  no later list changes. Machines of this order id that exist already are yielded and
   * not made again. A machine that could not be made is yielded  as failed; the rest goes on.  What one call made is
   * yielded in one turn of the event loop: it is written down as a whole, and a run that goes on asks for whole calls
   * again.
   */
  create(order: CreateOrder, signal: AbortSignal): AsyncIterable<Created>;
  /**
   * Every machine of the cluster, in one sweep of each account and region, destroyed ones left out; of all clusters of
   * a name where no id is given. Throws {@link ListedInPart} where only some regions answer. The result may lack
   * the machines outside `scope`.
   */
  list(cluster: ClusterTag | ClusterName, signal: AbortSignal, scope?: ListScope): Promise<Machine[]>;
  /**
   * The machine as the configuration describes it now, for a driver whose machines the user lists: login, port and
   * address may have been corrected since. Dials nothing.
   */
  asListed?(machine: Machine): Machine;
  /** Rejects with `driver_auth` if the credentials cannot change this listed machine. Changes nothing. */
  verifyWrite?(machine: Machine, cluster: ClusterTag, signal: AbortSignal): Promise<void>;
  /**
   * Adds these tags to a listed machine, or replaces their values. Its other tags stay. Without this method, a recovery
   * that creates no machine leaves no mark in the cloud.
   */
  tag?(machine: Machine, tags: Machine['tags'], cluster: ClusterTag, signal: AbortSignal): Promise<void>;
  /**
   * Outcomes carry the machine's id as `name`. What is already as asked is ok with a note. An unknown id is a failure.
   */
  power(ids: readonly string[], action: PowerAction, signal: AbortSignal): Promise<Outcome[]>;
  resize(ids: readonly string[], type: string, signal: AbortSignal): Promise<Outcome[]>;
  /** An id that is gone already is ok with the note "already gone". */
  destroy(ids: readonly string[], signal: AbortSignal): Promise<Outcome[]>;
}

/** What a driver may consult to fill in the options that the configuration leaves open. */
export interface OptionContext {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clusterFolder: string;
  /** Whether a file, variable or flag sets this key. */
  readonly isSet: (key: string) => boolean;
  /** The cluster's recorded machines of this driver. */
  readonly machines: () => readonly Machine[];
  /** The regions of this driver's unfinished orders. */
  readonly orderedRegions: () => readonly string[];
}

/** The `reason` of a failed `stop` or `kill` of a machine that only its destruction can power off. */
export const CANNOT_STOP = 'CannotStop';
