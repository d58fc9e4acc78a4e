/** A problem that `belt swarm status` shows, in the form that notifications use. Pure. */

export interface Problem {
  /** Stays the same while the problem lasts, such as `service/shop_db`. */
  readonly id: string;
  readonly message: string;
  /** The command that fixes or investigates the problem. */
  readonly command?: string | undefined;
}
