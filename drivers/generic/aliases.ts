/** Resolves names in `generic.hosts` through the user's OpenSSH configuration. */
import { parseAddress } from '../../src/net/addresses.ts';
import type { OptionContext } from '../../src/provision/driver.ts';
import { hostResolver } from '../../src/ssh/user-config.ts';
import { type GenericOptions, hostId, type HostOptions, SSH_PORT } from './options.ts';
import { isHost } from '../../src/net/host-names.ts';

/** Applies `HostName`, `Port` and `User`. As with ssh, a port or user that belt is given wins. */
export function withAliases(options: GenericOptions, { env, isSet, machines }: OptionContext): GenericOptions {
  const home = env['HOME'];
  if (!home || options.hosts.every(({ address }) => parseAddress(address) !== null)) return options;
  const resolve = hostResolver(home, env);
  const adopted = new Map(machines().map((machine) => [machine.id, machine]));
  const resolved = (host: HostOptions): HostOptions => {
    const found = parseAddress(host.address) === null ? resolve(host.address) : null;
    if (found === null || !isHost(found.host)) return host;
    const user = host.user ?? (isSet('ssh_user') ? undefined : found.user);
    const port = host.port ?? found.port;
    const target = { ...host, address: found.host, ...(port === SSH_PORT ? {} : { port }) };
    // A host that was adopted under its listed name keeps the address and user that it was adopted with.
    const known = adopted.get(hostId(host));
    if (known !== undefined && (known.sshUser !== user || hostId(target) !== known.id)) return host;
    return user === undefined ? target : { ...target, user };
  };
  return { ...options, hosts: options.hosts.map(resolved) };
}
