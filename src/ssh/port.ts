import type { execThrough } from './bastion.ts';
import type { connectSsh } from './client.ts';

/** How belt logs in to machines. */
export interface SshPort {
  /** Makes one attempt with the cluster's key. */
  readonly connect: typeof connectSsh;
  /** Runs a command with the user's own login. */
  readonly execThrough: typeof execThrough;
  /** Checks a TCP port, to choose between a direct connection and a tunnel. */
  readonly probe: (host: string, port: number) => Promise<'open' | 'closed' | 'filtered'>;
}
