/** Turns the hosts of an Ansible inventory into those of a cluster file. Pure. */
import { isHost } from '../../net/host-names.ts';
import { SSH_PORT } from '../../net/ports.ts';
import { compressNames } from '../../range/compress.ts';
import { machineNameFor } from '../adoption/adopt.ts';
import { hostEntry, type NamedHost } from '../adoption/host-entry.ts';
import { chooseRoles, hasRole, type RoleRequest, type Selection } from './choose-roles.ts';
import { InventoryError } from './host-patterns.ts';
import type { InventoryHost } from './inventory.ts';
import { type AnsibleDefaults, type Login, loginOf, problemOf, usableValue } from './logins.ts';
import { type DeclaredRole, declaredRole } from './role-variables.ts';

export interface LeftOutHost {
  readonly name: string;
  readonly reason: string;
}

export interface ImportedHosts {
  readonly managers: Selection<NamedHost>;
  readonly workers: Selection<NamedHost>;
  readonly leftOut: readonly LeftOutHost[];
  /** The private key that all hosts with one have in common. */
  readonly identityFile: string | undefined;
  /** What the cluster file leaves out, as sentences. */
  readonly warnings: readonly string[];
}

export interface ImportRequest extends RoleRequest {
  readonly defaults: AnsibleDefaults;
}

type Host = InventoryHost & Login & { readonly declared: DeclaredRole | undefined };

const addressOf = (host: Host): string => usableValue(host.address) ?? host.name;
const portOf = (host: Host): number => Number(usableValue(host.port) ?? SSH_PORT);

/** Why a host cannot be a node. A forwarded port on this computer leads to another host. */
function obstacleOf(host: Host): string | null {
  const connection = usableValue(host.connection)?.split('.').at(-1) ?? 'ssh';
  if (!['ssh', 'smart', 'paramiko', 'paramiko_ssh'].includes(connection)) return 'does not use SSH';
  return /^(localhost|127\.0\.0\.1|::1)$/.test(addressOf(host)) && portOf(host) === SSH_PORT ? 'this computer' : null;
}

/** Ansible allows several names for one host, but a host can be only one node. It keeps the name that has a role. */
function mergeAliases(hosts: readonly Host[]): { readonly merged: Host[]; readonly aliases: LeftOutHost[] } {
  const merged: Host[] = [];
  const aliases: LeftOutHost[] = [];
  for (const same of Map.groupBy(hosts, (host) => `${addressOf(host).toLowerCase()} ${portOf(host)}`).values()) {
    const [first, ...others] = same.toSorted((a, b) => Number(hasRole(b)) - Number(hasRole(a))) as [Host, ...Host[]];
    merged.push(others.length === 0 ? first : { ...first, groups: [...new Set(same.flatMap(({ groups }) => groups))] });
    for (const { name } of others) aliases.push({ name, reason: `another name for ${first.name}` });
  }
  return { merged, aliases };
}

function requireLogin(host: Host): void {
  const problem = problemOf(host.connection) ?? problemOf(host.address) ?? problemOf(host.port) ?? problemOf(host.user);
  if (problem !== undefined) throw new InventoryError(problem);
  if (!isHost(addressOf(host)))
    throw new InventoryError(`${host.place}: ${JSON.stringify(addressOf(host))} is neither an address nor a host name`);
}

function warningsFor(hosts: readonly Host[], entries: readonly NamedHost[], { variables }: AnsibleDefaults): string[] {
  const hasAny = (...keys: readonly string[]): boolean =>
    keys.some((key) => variables.has(key) || hosts.some((host) => host.variable(key)?.text));
  const warnings: string[] = [];

  const anonymous = entries.flatMap(({ name, user }) => (user === undefined ? name : []));
  if (anonymous.length > 0)
    warnings.push(
      `No user is set for ${compressNames(anonymous)}. belt uses the one in ~/.ssh/config, or else generic.ssh_user (root).`,
    );

  const [keyProblem] = hosts.flatMap((host) => problemOf(host.keyFile) ?? []);
  if (keyProblem !== undefined) warnings.push(`${keyProblem}. Load that key with ssh-add.`);
  if (hasAny('ansible_ssh_common_args', 'ansible_ssh_extra_args', 'ansible_ssh_args'))
    warnings.push("Ansible's SSH arguments are not imported. For a jump host, set ssh_proxy.");
  if (hasAny('ansible_password', 'ansible_ssh_pass', 'ansible_become_password', 'ansible_become_pass'))
    warnings.push("The inventory's passwords are not imported. belt requires an SSH key, and sudo without a password.");
  return warnings;
}

/** A value that belt cannot use only matters for a host that becomes a node. Throws {@link InventoryError}. */
export function importHosts(inventory: readonly InventoryHost[], request: ImportRequest): ImportedHosts {
  const all = inventory.map(
    (host): Host => ({ ...host, ...loginOf(host, request.defaults), declared: declaredRole(host) }),
  );
  const skipped = all.flatMap((host) => {
    const reason = obstacleOf(host);
    return reason === null ? [] : { name: host.name, reason };
  });
  const { merged, aliases } = mergeAliases(all.filter((host) => obstacleOf(host) === null));
  if (merged.length === 0) throw new InventoryError('It has no hosts that use SSH');

  const { managers, workers, leftOut } = chooseRoles(merged, request);
  const nodes = [...managers.hosts, ...workers.hosts];
  const taken = new Set<string>();
  const entries = nodes.map((host, at) => {
    requireLogin(host);
    const name = machineNameFor(host.name, String(at + 1), taken);
    taken.add(name);
    return hostEntry({ name, address: addressOf(host), user: usableValue(host.user), port: portOf(host) });
  });

  const warnings = warningsFor(nodes, entries, request.defaults);
  const keys = new Set(nodes.flatMap((host) => usableValue(host.keyFile) ?? []));
  if (keys.size > 1) warnings.push('The hosts have different private keys. Load them with ssh-add.');

  const withGroups = ({ name, groups }: Host): LeftOutHost => ({
    name,
    reason: leftOut.reason + (groups.length === 0 ? '' : ` (group ${groups.at(-1)})`),
  });
  return {
    managers: { hosts: entries.slice(0, managers.hosts.length), reason: managers.reason },
    workers: { hosts: entries.slice(managers.hosts.length), reason: workers.reason },
    leftOut: [...leftOut.hosts.map(withGroups), ...aliases, ...skipped],
    identityFile: keys.size === 1 ? [...keys][0] : undefined,
    warnings,
  };
}
