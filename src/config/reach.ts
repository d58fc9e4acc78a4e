/** The ways in which a changed setting reaches the machines that exist already. `classes.ts` assigns one to each key. */

export interface Reach {
  /**
   * - `applied`: `belt apply` changes existing machines in place.
   * - `command`: they require a further command, which belt prints.
   * - `fixed`: a running swarm cannot change it.
   * - `replaces`: `belt apply` replaces the machines of a group that no longer match.
   * - `new`: existing machines stay as they are, and belt reports that.
   * - `none`: the key sets nothing on a machine.
   */
  readonly kind: 'applied' | 'command' | 'fixed' | 'replaces' | 'new' | 'none';
  /** What carries the value: the firewall rules, the steps of a bootstrap, belt's own SSH login, or authorized_keys. */
  readonly via?: readonly ('rules' | 'bootstrap' | 'login' | 'keys')[];
  /** What an operator runs after `belt cluster update`, besides a bootstrap. */
  readonly command?: string;
  /** For `new`: what to do about existing machines, if it is not to replace them. */
  readonly advice?: string;
}

export const APPLIED: Reach = { kind: 'applied' };
export const RULES: Reach = { kind: 'applied', via: ['rules'] };
export const BOOTSTRAP: Reach = { kind: 'applied', via: ['bootstrap'] };
export const LOGIN: Reach = { kind: 'applied', via: ['login'] };
export const FIXED: Reach = { kind: 'fixed' };
export const REPLACES: Reach = { kind: 'replaces' };
export const NEW: Reach = { kind: 'new' };
export const NONE: Reach = { kind: 'none' };
