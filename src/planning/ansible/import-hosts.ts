/** Turns the hosts of an Ansible inventory into those of a cluster file, and chooses the managers. Pure. */
import { machineNameFor } from '../adoption/adopt.ts';
import { hostEntry, type NamedHost } from '../adoption/host-entry.ts';
import { InventoryError } from './host-patterns.ts';
import type { InventoryHost } from './inventory.ts';

export interface ImportedHosts {
  readonly managers: readonly NamedHost[];
  readonly workers: readonly NamedHost[];
  /** The private key that all hosts with one have in common. */
  readonly identityFile: string | undefined;
  /** What the cluster file leaves out, as sentences. */
  readonly warnings: readonly string[];
}

const MANAGER_GROUP = /(^|[_-])(manager|master)s?($|[_-])/i;

/** The first variable that the host has. Ansible keeps the older names with `ssh_`, which take precedence. */
function settingOf({ name, variables }: InventoryHost, ...keys: readonly string[]): string | undefined {
  const key = keys.find((one) => variables[one] != null);
  if (key === undefined) return undefined;

  const value = String(variables[key]);
  if (/\{[{%]|^\$ANSIBLE_VAULT/.test(value))
    throw new InventoryError(`${key} of ${name} is a template or encrypted, and belt cannot evaluate it`);
  return value;
}

function entryOf(host: InventoryHost, at: number, taken: Set<string>): NamedHost {
  const name = machineNameFor(host.name, String(at + 1), taken);
  taken.add(name);

  const port = settingOf(host, 'ansible_ssh_port', 'ansible_port');
  if (port !== undefined && !/^\d+$/.test(port)) throw new InventoryError(`Invalid port '${port}' of ${host.name}`);
  return hostEntry({
    name,
    address: settingOf(host, 'ansible_ssh_host', 'ansible_host') ?? host.name,
    user: settingOf(host, 'ansible_ssh_user', 'ansible_user'),
    port: port === undefined ? undefined : Number(port),
  });
}

function usesSsh(host: InventoryHost): boolean {
  return ['ssh', 'smart', 'paramiko'].includes(settingOf(host, 'ansible_connection')?.split('.').at(-1) ?? 'ssh');
}

/** Ansible allows several names for one host, but a host can be only one node. */
function refuseAliases(entries: readonly NamedHost[]): void {
  const byEndpoint = Map.groupBy(entries, ({ address, port }) =>
    port === undefined ? address : `${address} port ${port}`,
  );
  for (const [endpoint, aliases] of byEndpoint)
    if (aliases.length > 1)
      throw new InventoryError(`It lists ${endpoint} twice, as ${aliases[0]?.name} and ${aliases[1]?.name}`);
}

const hasAny = (hosts: readonly InventoryHost[], ...keys: readonly string[]): boolean =>
  hosts.some(({ variables }) => keys.some((key) => key in variables));

/** The managers are the hosts of a group such as `managers`, or else the first three. `count` overrides their number. */
export function importHosts(all: readonly InventoryHost[], count?: number): ImportedHosts {
  const hosts = all.filter(usesSsh);
  if (hosts.length === 0) throw new InventoryError('It has no hosts that use SSH');
  if ((count ?? 0) > hosts.length) throw new InventoryError(`It has only ${hosts.length} hosts for ${count} managers`);

  const isNamed = ({ groups }: InventoryHost): boolean => groups.some((group) => MANAGER_GROUP.test(group));
  const named = hosts.filter(isNamed);
  const managerCount = count ?? (named.length || (hosts.length < 3 ? 1 : 3));
  const taken = new Set<string>();
  const entries = [...named, ...hosts.filter((host) => !isNamed(host))].map((host, at) => entryOf(host, at, taken));
  refuseAliases(entries);

  const warnings = all.filter((host) => !usesSsh(host)).map(({ name }) => `Skipped ${name}, which does not use SSH`);
  const keys = new Set(
    hosts.flatMap((host) => settingOf(host, 'ansible_ssh_private_key_file', 'ansible_private_key_file') ?? []),
  );
  if (keys.size > 1) warnings.push('The hosts have different private keys. Load them with ssh-add.');
  if (hasAny(hosts, 'ansible_ssh_common_args', 'ansible_ssh_extra_args'))
    warnings.push("The inventory's SSH arguments are not imported. For a jump host, set ssh_proxy.");
  if (hasAny(hosts, 'ansible_password', 'ansible_ssh_pass', 'ansible_become_password', 'ansible_become_pass'))
    warnings.push("The inventory's passwords are not imported. belt requires an SSH key, and sudo without a password.");
  return {
    managers: entries.slice(0, managerCount),
    workers: entries.slice(managerCount),
    identityFile: keys.size === 1 ? [...keys][0] : undefined,
    warnings,
  };
}
