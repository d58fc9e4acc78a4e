/** `belt access`. */
import * as access from '../operations/access/list-access.ts';
import * as logs from '../operations/logs/log-key.ts';
import { libraryFunction } from './call.ts';
import type { Workplace } from './workplace.ts';

export interface AccessHolder {
  /** The kind of access, such as `ssh-key`. */
  readonly way: string;
  readonly who: string;
  /** The credential. It is never a secret. */
  readonly by: string;
  readonly rights: string;
  /** ISO 8601. Null if unknown, or if it does not expire. */
  readonly since: string | null;
  readonly until: string | null;
  /** `foreign` if belt did not add it. `withdrawn` if it was taken away, but still works. */
  readonly status: 'active' | 'foreign' | 'withdrawn';
  /** The command that ends this access, or null if `advice` says how. */
  readonly command: string | null;
  readonly advice: string | null;
}

export interface UnknownAccess {
  readonly way: string;
  readonly what: string;
  readonly why: string;
  /** The caller's role or keys do not permit the read. */
  readonly isDenied: boolean;
}

export interface AccessList {
  readonly holders: readonly AccessHolder[];
  /** What belt could not read. The list is complete only if this is empty. */
  readonly unknown: readonly UnknownAccess[];
}

/** Lists who can get into the cluster. */
export const listAccess: (place: Workplace) => Promise<AccessList> = libraryFunction('access', [], access.listAccess);

/** Replaces the key of the stored logs. `key` has the new key and the earlier ones, one on each line. */
export const rotateLogKey: (place: Workplace) => Promise<{ readonly key: string }> = libraryFunction(
  'log-store key',
  [],
  async (ws) => ({ key: await logs.rotateLogKey(ws) }),
);
