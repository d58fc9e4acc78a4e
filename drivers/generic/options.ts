/** The `generic:` block of the configuration: hosts that exist already. */
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import * as v from 'valibot';

import { hasEffect } from '../../src/machines/option-effects.ts';
import { SshUser } from '../../src/machines/user-option.ts';
import { joinHostPort } from '../../src/net/addresses.ts';
import { isHost } from '../../src/net/host-names.ts';
import { expandHosts } from '../../src/range/hosts.ts';

const Ipv4 = v.pipe(v.string(), v.ipv4('must be an IPv4 address such as 10.0.0.7'));
const Address = v.pipe(v.string(), v.check(isHost, 'must be an address such as 203.0.113.7, or a host name'));
const Network = v.pipe(v.string(), v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$/, 'must be a name such as office'));
const Port = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535));

/** A line as `ssh-keyscan` and `ssh_host_ed25519_key.pub` have it, without the host's name. */
const HostKey = v.pipe(
  v.string(),
  v.regex(
    /^(ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp(256|384|521)) AAAA[A-Za-z0-9+/]{20,2000}={0,2}( .*)?$/,
    'must be a public key such as ssh-ed25519 AAAA... (see /etc/ssh/ssh_host_ed25519_key.pub on the host)',
  ),
);

/** `admin@203.0.113.7:2222`, `db[1:3].example.com`, `[2001:db8::7]:22`; user and port as one likes. */
const SHORT =
  /^(?:([A-Za-z_][\w.-]{0,31})@)?(?:\[([\dA-Fa-f.]*:[\dA-Fa-f.:]*)\]|((?:[\w.-]|\[[\d:,]+\])+))(?::(\d{1,5}))?$/;
const Short = v.pipe(
  v.string(),
  v.regex(SHORT, "must be [USER@]HOST[:PORT], or a mapping with an 'address' key"),
  v.rawTransform(({ dataset: { value }, addIssue, NEVER }): HostOptions[] => {
    const [, user, ipv6, named = '', port] = SHORT.exec(value) ?? [];
    const more = { ...(user === undefined ? {} : { user }), ...(port === undefined ? {} : { port: Number(port) }) };
    try {
      const hosts = ipv6 === undefined ? expandHosts(named) : [ipv6];
      const wrong = hosts.find((host) => !isHost(host));
      if (wrong === undefined) return hosts.map((address) => ({ address, ...more }));
      addIssue({ message: `'${wrong}' is neither an address nor a host name` });
    } catch (error) {
      addIssue({ message: (error as Error).message });
    }
    return NEVER;
  }),
);

export const HostBlock = v.strictObject({
  address: Address,
  /** The machine this host becomes; a host without a name becomes any machine that is asked for. */
  name: v.optional(
    v.pipe(
      v.string(),
      v.regex(/^[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?$/, 'must be a host name'),
      v.toLowerCase(),
    ),
  ),
  port: v.optional(Port),
  user: v.optional(SshUser),
  /** Where it stands, the failure domain of the planner: a rack, a room, a site. */
  region: v.optional(v.pipe(v.string(), v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/, 'must be a name such as rack1'))),
  /** Its address among the hosts. */
  private_address: v.optional(Ipv4),
  /** The private network that it shares with the hosts of the same word; default: the block's. */
  network: v.optional(Network),
  /** Its memory in MB; only hosts with one can be asked for by size. */
  memory_mb: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1))),
  /** Its SSH host key: pinned, so that the first answer is not believed by itself. */
  host_key: v.optional(HostKey),
});
// Not a union: that would say of a wrong block only that it is neither.
const One = v.pipe(
  HostBlock,
  v.transform((host): HostOptions[] => [host]),
);
const Hosts = v.lazy((input) => (typeof input === 'string' ? Short : One) as typeof One);
export type HostOptions = v.InferOutput<typeof HostBlock>;

export const GenericOptions = v.strictObject({
  /** The hosts, each a block or `[USER@]HOST[:PORT]`, where HOST may be a range. */
  hosts: v.optional(
    v.pipe(
      v.array(Hosts),
      v.transform((hosts) => hosts.flat()),
      v.maxLength(10_000, 'must list at most 10,000 hosts'),
      v.check((hosts) => isUnique(hosts.map(hostId)), 'must not list the same address and port twice'),
      v.check((hosts) => isUnique(hosts.flatMap((host) => host.name ?? [])), 'must not use the same name twice'),
      hasEffect({
        first: 'tell',
        does: "installs the cluster's keys on the hosts",
        show: (host) => hostId(host as HostOptions),
      }),
    ),
    [],
  ),
  /** The private network of hosts that name none. */
  network: v.optional(Network, 'default'),
  /** Who logs in where the host does not say. */
  ssh_user: v.optional(SshUser, 'root'),
  /** The private key with which you log in to the hosts, if it is neither in your agent nor a default one. */
  identity_file: v.optional(
    v.pipe(v.string(), v.nonEmpty(), hasEffect({ first: 'tell', does: 'logs in to the hosts with the key in' })),
  ),
  /** Folder that notes which cluster has which host. Default: `belt/generic` in the user's state folder. */
  home: v.optional(
    v.pipe(v.string(), v.nonEmpty(), hasEffect({ first: 'ask', does: 'records which cluster uses each host in' })),
  ),
  /** How long a host may take to greet, seconds; one that does not is `off`. */
  timeout: v.optional(v.pipe(v.number(), v.minValue(0.05), v.maxValue(60)), 3),
  /** Hosts looked at at once. */
  concurrency: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(1_000)), 256),
});
export type GenericOptions = v.InferOutput<typeof GenericOptions>;

/** The id of a machine is where its host listens. */
export function hostId(host: Pick<HostOptions, 'address' | 'port'>): string {
  return joinHostPort(host.address, host.port ?? SSH_PORT);
}
export const SSH_PORT = 22;

/** Absolute folder of the claims. */
export function claimsFolder(
  options: Pick<GenericOptions, 'home'>,
  env: Readonly<Record<string, string | undefined>>,
): string {
  return options.home === undefined
    ? join(env['XDG_STATE_HOME'] || join(env['HOME'] || homedir(), '.local', 'state'), 'belt', 'generic')
    : resolve(options.home);
}

function isUnique(words: readonly string[]): boolean {
  return new Set(words).size === words.length;
}
