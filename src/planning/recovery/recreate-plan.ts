/** Plans which machines to recreate, under their old names and, where possible, at their old addresses. Pure. */
import { BeltError } from '../../errors.ts';
import type { OrderedMachine } from '../../machines/machine.ts';
import type { Backup, BackupNode } from '../../schemas/backup-state.ts';
import type { DockerFacts } from '../../schemas/backup-state.ts';
import type { MachineRecord } from '../../state/state.ts';
import type { GroupEntry } from '../groups/specification.ts';
import { groupsByMachine, specOf } from '../lifecycle/node-spec.ts';

interface SavedState {
  readonly agents: Backup;
  readonly docker: { readonly facts: DockerFacts } | null;
}

/** Machines that one request can create. */
export interface Batch {
  readonly driver: string;
  /** A size as a user writes it, or the cloud's instance type. */
  readonly size: string;
  /** The other sizes of the machines' group, which are tried if `size` is sold out. */
  readonly otherSizes?: readonly string[];
  readonly tags?: Readonly<Record<string, string>>;
  readonly image: string | null;
  readonly spot: boolean;
  readonly machines: readonly OrderedMachine[];
  /** The machines get the managers' own cloud identity, if the driver has one. */
  readonly isManager?: boolean;
}

/** What a backup or a surviving manager knows about the former machines. */
export interface FormerMachines {
  readonly agents: {
    readonly nodes: readonly Pick<
      BackupNode,
      'name' | 'role' | 'driver' | 'region' | 'datacenter' | 'size' | 'privateIpv4'
    >[];
    /** ISO 8601. A machine created later is not one of these. */
    readonly takenAt: string;
  };
  /** The machine records from that time. */
  readonly machines: readonly Pick<MachineRecord, 'name' | 'image' | 'spot'>[];
  readonly groups?: Readonly<Record<string, GroupEntry>> | undefined;
}

export interface RecreateInput {
  readonly backup: FormerMachines;
  /** Names of machines that exist. */
  readonly existing: ReadonlySet<string>;
  /** The addresses of those machines. */
  readonly taken: ReadonlySet<string>;
  /** The sizes for managers and workers. Null keeps the previous size, and `none` creates no workers. */
  readonly managers: string | null;
  readonly workers: string | null;
  /** Whether a driver can give a new machine a specific private address. */
  readonly givesAddress: (driver: string) => boolean;
  /** The drivers whose managers have their own cloud identity. */
  readonly withManagerIdentity?: readonly string[];
}

/** Returns the missing machines in batches. Throws `refused` if a node's location or size is unknown. */
export function planRecreate(input: RecreateInput): Batch[] {
  const { backup, existing, taken, managers, workers, givesAddress } = input;
  const records = new Map(backup.machines.map((machine) => [machine.name, machine]));
  const lost = backup.agents.nodes.filter(
    ({ name, role }) => !existing.has(name) && (role === 'manager' || workers !== 'none'),
  );
  const batches = new Map<string, Batch & { readonly machines: OrderedMachine[] }>();
  const unknown: string[] = [];
  const groups = groupsByMachine(backup.groups ?? {});
  for (const node of lost) {
    const sources = { lastKnown: node, record: records.get(node.name), group: groups.get(node.name) };
    const spec = specOf(node.name, { ...sources, size: node.role === 'manager' ? managers : workers });
    const { driver, region, datacenter, privateIpv4: address, image, spot } = spec;
    const [size, ...otherSizes] = spec.sizes;
    if (driver === null || region === null || size === undefined) {
      unknown.push(node.name);
      continue;
    }
    const isManager = node.role === 'manager' && input.withManagerIdentity?.includes(driver) === true;
    const key = [driver, spec.sizes, image, spot, isManager].join(' ');
    const batch = batches.get(key) ?? {
      driver,
      size,
      otherSizes,
      image,
      spot,
      machines: [],
      ...(isManager && { isManager }),
    };
    batches.set(key, batch);
    batch.machines.push({
      name: node.name,
      region,
      zone: datacenter?.split('/')[1] ?? null,
      ...(address !== null && givesAddress(driver) && !taken.has(address) ? { privateIpv4: address } : {}),
    });
  }
  if (unknown.length > 0)
    throw new BeltError('refused', `Cannot recreate ${unknown.join(', ')}: no region or size was recorded`, {
      hint: 'Create the machines yourself, and pass their names instead of --create.',
    });
  return [...batches.values()];
}

/**
 * Reassigns the mesh addresses of lost managers to their successors, starting with the address of the manager that was
 * backed up. Returns the backup unchanged if there is no mesh.
 */
export function inheritAddresses<B extends SavedState>(backup: B, managers: readonly string[]): B {
  const { agents, docker } = backup;
  if (agents.mesh === null) return backup;
  const owners = new Map(agents.mesh.kept);
  const former = formerManagers(agents.nodes).map(({ name }) => name);
  const needed = docker?.facts.address ?? '';
  const isFree = (address: string): boolean => {
    const owner = owners.get(address) ?? '';
    return former.includes(owner) && !managers.includes(owner);
  };
  const addressOf = (name: string | undefined) => [...owners].find(([, owner]) => owner === name)?.[0];
  const successors = managers.filter((name) => addressOf(name) === undefined);
  const free = [...owners.keys()].filter(isFree).toSorted((a, b) => Number(b === needed) - Number(a === needed));
  const [first] = managers;
  if (successors.length === 0 && free[0] === needed && first !== undefined) {
    // Every manager already has an address, so the first swaps its own for the lost manager's.
    owners.set(addressOf(first) ?? needed, owners.get(needed) ?? first);
    owners.set(needed, first);
  }
  for (const [at, successor] of successors.entries()) if (free[at] !== undefined) owners.set(free[at], successor);
  return { ...backup, agents: { ...agents, mesh: { ...agents.mesh, kept: [...owners] } } };
}

/** The inputs for choosing the machine that receives Docker's Swarm state. */
export interface FirstManagerInput {
  readonly docker: SavedState['docker'];
  /** The future managers and their addresses, including those still to be created. */
  readonly managers: readonly {
    readonly name: string;
    readonly address: string | null;
    readonly publicAddress?: string | null;
  }[];
  /** Whether the managers will be created. */
  readonly isCreating: boolean;
  /** Whether Docker's state is changed to the first manager's own address. */
  readonly isReaddressed?: boolean;
}

/**
 * Returns the managers, starting with the one that receives Docker's Swarm state. Throws `refused` if none has the
 * backed-up manager's address: Docker stores it, and at another address no second manager could join.
 */
export function orderManagers({ docker, managers, isCreating, isReaddressed }: FirstManagerInput): string[] {
  const names = managers.map(({ name }) => name);
  if (docker === null) return names;
  const { address, machine, locked } = docker.facts;
  const withoutServicesHint = "Pass --without-services to restore everything but Docker's Swarm state.";
  if (locked)
    throw new BeltError('refused', "Cannot restore Docker's Swarm state from a backup taken with autolock enabled", {
      hint: withoutServicesHint,
    });
  if (isReaddressed) return names;
  // A server behind NAT that belt 0.5.0 adopted advertises its public address.
  const first = managers.find((one) => one.address === address || one.publicAddress === address);
  if (first !== undefined) return [first.name, ...names.filter((name) => name !== first.name)];
  const why = isCreating
    ? `a new ${machine} cannot get that address from its cloud.`
    : `none of ${names.join(', ')} has it. Pass --create to recreate ${machine} at that address.`;
  throw new BeltError('refused', `Restoring Docker's Swarm state requires a manager at ${address}, but ${why}`, {
    hint: `belt backup restore --onto restores on new servers at any address. ${withoutServicesHint}`,
  });
}

/** Returns the managers among the backup's nodes. */
export function formerManagers(nodes: readonly BackupNode[]): BackupNode[] {
  return nodes.filter(({ role }) => role === 'manager');
}
