/** What a row of the table in `access/ways.ts` supplies. Every entry is required. */
import type { Command } from '../../hint.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { Workspace } from '../../workspace/workspace.ts';

/** One way into a cluster or its data. */
export interface WayIn {
  /** Stable, because `belt access --json` prints it. */
  readonly id: string;
  /** Reads the holders where the access is enforced, and changes nothing. If it throws a `BeltError`, all are unknown. */
  readonly list: (look: Look) => Promise<Listing>;
  readonly withdraw: Withdrawal;
  /**
   * Why a restore does not give withdrawn access back.
   *
   * - `omitted`: no backup has it.
   * - `recorded`: the restore applies the destination's revocations and settings before it starts the swarm.
   * - `replaced`: the restore replaces retired keys once the services run.
   * - `paused`: only an operator's own command replaces the key. Nothing uses a retired one, and the restore reports it.
   */
  readonly restore: 'omitted' | 'recorded' | 'replaced' | 'paused';
}

/** What the rows share during one listing. */
export interface Look {
  readonly ws: Workspace;
  /** Its calls fail without a swarm or a quorum. */
  readonly swarm: Swarm;
  /** The cluster's time, ms since 1970. */
  readonly now: number;
  /** Calls `reader` only once, however many rows require its result. */
  read<T>(reader: (look: Look) => Promise<T>): Promise<T>;
}

export interface Holder {
  /** A person, pipeline, machine or address. */
  readonly who: string;
  /** The credential, such as `certificate 4f2a…` or `SSH key SHA256:…`. It is never a secret. */
  readonly by: string;
  /** Such as `root on mg[0:2]`. */
  readonly rights: string;
  /** Ms since 1970. Null if unknown, or if it does not expire. */
  readonly since: number | null;
  readonly until: number | null;
  /** `foreign` if belt did not put it there. `withdrawn` if it was taken away, but still works. */
  readonly status: 'active' | 'foreign' | 'withdrawn';
  /** Ends this access, and works as printed. A sentence if belt has no command for it. */
  readonly end: Command | string;
}

/** A place whose holders are unknown. */
export interface Unread {
  /** Such as `authorized_keys on node3`. */
  readonly what: string;
  readonly why: string;
  /** This folder's role or keys do not permit the read, so nothing is wrong with the cluster. */
  readonly isDenied?: boolean;
}

export interface Listing {
  readonly holders: readonly Holder[];
  readonly unread?: readonly Unread[];
}

/** How access is taken away. Several rows may share one. */
export interface Withdrawal {
  /** Names its retired IDs and its unfinished work in the cluster's facts, so it never changes. */
  readonly id: string;
  /** The line of a plan, such as `replace the SSH key`. */
  readonly summary: string;
  /** The settings whose stricter values it enforces. */
  readonly settings?: RegExp;
  /**
   * Returns the IDs of the secrets in use that every operator can copy. A member's removal and a lock-out retire them.
   * Null if each holder has a credential of their own.
   */
  readonly sharedKeys: ((ws: Workspace) => Promise<readonly string[]>) | null;
  /** Other programs can replace these secrets, so belt retires those that it no longer finds in use. */
  readonly isWatched?: true;
  /** Root on a manager can read the new secret, so this waits until every earlier withdrawal has succeeded. */
  readonly isLast?: true;
  /** The controller can finish it, because no operator requires a new key afterwards. */
  readonly byController?: true;
  /**
   * Ends the access of whatever is retired or no longer listed, and reads the result back. It is idempotent, takes the
   * lease itself if it requires one, and throws while any of that access may still work.
   */
  readonly finish: (ws: Workspace, options: FinishOptions) => Promise<void>;
}

export interface FinishOptions {
  /** How long a rotation waits for the nodes. */
  readonly timeoutMs: number;
}
