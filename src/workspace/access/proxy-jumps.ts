/** Resolves the jump hosts to one of the user's hosts, as OpenSSH would. */
import { homedir } from 'node:os';

import { BeltError, cmd } from '../../errors.ts';
import { joinHostPort } from '../../net/addresses.ts';
import type { Hop } from '../../ssh/bastion.ts';
import { loginOf } from '../../ssh/user-config.ts';

/** The environment that locates the user's SSH configuration and keys. */
export interface UserSshContext {
  readonly ports: { readonly env: Readonly<Record<string, string | undefined>> };
}

type UserHop = Hop & { readonly jumps: readonly string[] };

/** Resolves one hop. Throws `config` if it is invalid or uses an unsupported ProxyCommand. */
function hopOf({ ports: { env } }: UserSshContext, text: string): UserHop {
  const login = loginOf(text, env['HOME'] || homedir(), env);
  if (login === null)
    throw new BeltError('config', `Invalid ssh_proxy '${text}': expected [USER@]HOST[:PORT]`, {
      hint: cmd`belt cluster update ssh_proxy=<host>`,
    });
  const { command, ...hop } = login;
  if (command !== null)
    throw new BeltError(
      'config',
      `ssh_proxy: your SSH configuration uses a ProxyCommand for ${text}, which belt does not support`,
      {
        hint: {
          commands: [cmd`belt cluster update ssh_proxy=<host>`],
          text: 'Use a bastion that is directly reachable.',
        },
      },
    );
  return { ...hop, ownKey: null };
}

/** Returns the hops to `target` according to the user's OpenSSH configuration. Throws `config`. */
export function hopsTo(context: UserSshContext, target: string): Hop[] {
  const hop = (text: string): UserHop => hopOf(context, text);
  // As in ssh, the first hop may have jump hosts of its own. `Host *` can make a host its own jump host.
  const routeTo = (last: UserHop, visited: readonly string[]): Hop[] => {
    const seen = [...visited, joinHostPort(last.host, last.port)];
    const [first, ...others] = last.jumps.map(hop).filter(({ host, port }) => !seen.includes(joinHostPort(host, port)));
    return [...(first === undefined ? [] : routeTo(first, seen)), ...others, last];
  };
  return routeTo(hop(target), []);
}
