/**
 * Chooses the managers and the workers among the hosts of an inventory. Pure.
 *
 * A manager holds the CA key, so belt only takes a group whose whole name says so: `swarm_managers`, but not `db_master`.
 */
import { InventoryError } from './host-patterns.ts';
import type { DeclaredRole } from './role-variables.ts';
import { DATABASE, MANAGER, means, mentions, negates, OTHER_PURPOSE, RANK, SWARM, WORKER } from './role-words.ts';

export interface GroupedHost {
  readonly name: string;
  readonly groups: readonly string[];
  readonly declared?: DeclaredRole | undefined;
}

export interface RoleRequest {
  readonly managerGroups?: readonly string[] | undefined;
  readonly workerGroups?: readonly string[] | undefined;
  readonly managerCount?: number | undefined;
}

export interface Selection<Host> {
  readonly hosts: readonly Host[];
  /** A phrase, such as `group managers`. */
  readonly reason: string;
}

export interface Roles<Host> {
  readonly managers: Selection<Host>;
  readonly workers: Selection<Host>;
  readonly leftOut: Selection<Host>;
}

/** The user has to name groups. Each list has the likely groups, and is empty if belt can suggest none. */
export class UnclearRoles extends InventoryError {
  readonly managerGroups: readonly string[];
  /** Null if the workers' groups need not be named. */
  readonly workerGroups: readonly string[] | null;

  constructor(message: string, managerGroups: readonly string[], workerGroups: readonly string[] | null = null) {
    super(message);
    this.managerGroups = managerGroups;
    this.workerGroups = workerGroups;
  }
}

const shortName = ({ name }: GroupedHost): string => name.split('.')[0] ?? '';
const isCalled = (host: GroupedHost, pattern: RegExp): boolean =>
  [shortName(host), ...host.groups].some((name) => mentions(name, pattern));

const isNonManager = ({ groups }: GroupedHost): boolean => groups.some((name) => negates(name, MANAGER));

const isDeclared = ({ declared }: GroupedHost, role: DeclaredRole['role']): boolean => declared?.role === role;

export const hasRole = (host: GroupedHost): boolean =>
  isCalled(host, MANAGER) || isCalled(host, WORKER) || isDeclared(host, 'manager') || isDeclared(host, 'worker');

/** The error for a variable that belt would otherwise have to overrule. `what` follows the variable's name. */
function againstVariable({ name, declared }: GroupedHost, what: string): UnclearRoles {
  const subject = declared?.isOfGroup
    ? `group variable ${declared.key} (inherited by ${name})`
    : `${declared?.key} of ${name}`;
  return new UnclearRoles(`${declared?.place}: ${subject} ${what}`, []);
}

function withVariable<Host extends GroupedHost>(hosts: readonly Host[], role: DeclaredRole['role']): Selection<Host> {
  const own = hosts.filter((host) => isDeclared(host, role));
  return { hosts: own, reason: `variable ${listed([...new Set(own.map(({ declared }) => declared?.key ?? ''))])}` };
}

const SHOWN_MAX = 10;
const listed = (names: readonly string[]): string =>
  names.slice(0, SHOWN_MAX).join(', ') + (names.length > SHOWN_MAX ? ` and ${names.length - SHOWN_MAX} more` : '');

function inGroups<Host extends GroupedHost>(hosts: readonly Host[], groups: readonly string[]): Selection<Host> {
  const wanted = new Set(groups);
  return {
    hosts: hosts.filter((host) => wanted.has('all') || host.groups.some((group) => wanted.has(group))),
    reason: `${groups.length === 1 ? 'group' : 'groups'} ${listed(groups)}`,
  };
}

const isSwarmGroup = (name: string): boolean => means(name, SWARM) && mentions(name, /^(swarm|docker)s?$/);

/** Databases and other clusters have masters too. Such a group only counts if nothing places it outside the swarm. */
function mayLeadAnotherCluster(group: string, hosts: readonly GroupedHost[], groups: readonly string[]): boolean {
  if (mentions(group, /^(manager|controlplane|swarm|docker)s?$/)) return false;

  const members = inGroups(hosts, [group]).hosts;
  if (members.some((host) => host.groups.some(isSwarmGroup))) return false;
  return (
    groups.some((name) => isSwarmGroup(name) || means(name, /^(replica|standby)s?$/)) ||
    members.some((host) => isCalled(host, DATABASE))
  );
}

/** The groups whose names have a role and another word, which may be an environment: `prod_workers`. */
const qualifiedGroups = (groups: readonly string[], role: RegExp): string[] =>
  groups.filter(
    (name) => mentions(name, role) && !means(name, role) && !negates(name, role) && !mentions(name, OTHER_PURPOSE),
  );

const qualifierOf = (name: string): string =>
  name
    .toLowerCase()
    .split(/[^a-z\d]+/)
    .filter((word) => ![MANAGER, WORKER, SWARM, RANK].some((pattern) => pattern.test(word)))
    .join();

/** The groups of workers whose names match those of the managers: `prod_workers` for `prod_managers`. */
function partnersOf(managerGroups: readonly string[], groups: readonly string[]): string[] {
  const qualifiers = new Set(managerGroups.map(qualifierOf));
  return qualifiedGroups(groups, WORKER).filter((name) => qualifiers.has(qualifierOf(name)));
}

/** Suggests a group only if it is the one candidate, because several may belong to different swarms. */
function noClearManagers(groups: readonly string[]): UnclearRoles {
  const message = `No manager group found. The groups are: ${listed(groups) || 'none'}`;
  const likely = qualifiedGroups(groups, MANAGER);
  if (new Set(likely.map(qualifierOf)).size > 1)
    return new UnclearRoles(message, [], qualifiedGroups(groups, WORKER).length > 0 ? [] : null);

  const partners = partnersOf(likely, groups);
  return new UnclearRoles(message, likely, partners.length > 0 ? partners : null);
}

function managerGroupsAmong(hosts: readonly GroupedHost[], groups: readonly string[]): string[] {
  const candidates = groups.filter((name) => means(name, MANAGER));
  const named = candidates.filter((name) => !mayLeadAnotherCluster(name, hosts, groups));
  if (named.length === 0 && candidates.length > 0) throw noClearManagers(groups);

  // k3s calls its managers servers, and its workers agents.
  const hasAgents = groups.some((name) => means(name, /^agents?$/));
  const matching = named.length === 0 && hasAgents ? groups.filter((name) => means(name, /^servers?$/)) : named;
  if (matching.length === 0) return [];

  const all = inGroups(hosts, matching).hosts;
  const whole = matching.find((group) => all.every((host) => host.groups.includes(group)));
  if (whole === undefined) throw new UnclearRoles(`Several groups may be the managers: ${listed(matching)}`, matching);
  return [whole];
}

/** Without a group of managers, belt chooses only among hosts that the inventory does not tell apart. */
function guessManagers<Host extends GroupedHost>(hosts: readonly Host[], groups: readonly string[]): Selection<Host> {
  const named = hosts.filter((host) => means(shortName(host), MANAGER) && !isCalled(host, OTHER_PURPOSE));
  if (named.length > 0) return { hosts: named, reason: 'their host names' };

  const peers = hosts.filter((host) => !isCalled(host, OTHER_PURPOSE) && !isNonManager(host));
  if (new Set(peers.map((host) => host.groups.join())).size !== 1) throw noClearManagers(groups);

  const hinted = peers.find((host) => isDeclared(host, 'hint'));
  if (hinted !== undefined)
    throw againstVariable(hinted, 'does not clearly identify the managers. No manager group found');
  return {
    hosts: peers.slice(0, peers.length < 3 ? 1 : 3),
    reason: 'the first hosts, because no manager group was found',
  };
}

/** Without a group of managers, the variables decide. belt only guesses among the `pool` that they leave open. */
function managersWithoutGroup<Host extends GroupedHost>(
  hosts: readonly Host[],
  pool: readonly Host[],
  groups: readonly string[],
): Selection<Host> {
  const declared = withVariable(hosts, 'manager');
  const [first] = declared.hosts;
  const stranger = declared.hosts.find((host) => host.groups.join() !== first?.groups.join());
  if (stranger !== undefined)
    throw againstVariable(
      stranger,
      `names a manager, but ${first?.name} has other groups, and may be in another swarm`,
    );
  if (first !== undefined) return declared;

  const open = pool.filter((host) => !isDeclared(host, 'worker') && !isDeclared(host, 'none'));
  const [decided] = pool;
  if (open.length === 0 && decided !== undefined) throw againstVariable(decided, 'names no manager, and no other does');
  return guessManagers(open, groups);
}

/** Throws {@link UnclearRoles} if a variable contradicts the managers that belt has found. */
function requireAgreement(hosts: readonly GroupedHost[], managers: Selection<GroupedHost>): void {
  const chosen = new Set(managers.hosts);
  for (const host of hosts) {
    if (isDeclared(host, 'unclear') || isDeclared(host, 'hint') || host.declared === undefined) continue;
    if (isDeclared(host, 'manager') !== chosen.has(host)) throw againstVariable(host, `contradicts ${managers.reason}`);
  }
}

const OTHER_HOSTS = 'the other hosts, because no worker group was found';

function chooseWorkers<Host extends GroupedHost>(hosts: readonly Host[], groups: readonly string[]): Selection<Host> {
  const named = groups.filter((name) => means(name, WORKER));
  if (named.length > 0) return inGroups(hosts, named);

  const whole = groups.filter((name) => means(name, SWARM) && !mentions(name, /^(host|server)s?$/));
  if (whole.length > 0) return inGroups(hosts, whole);

  const others = hosts.filter((host) => !isCalled(host, OTHER_PURPOSE));
  return { hosts: others, reason: OTHER_HOSTS };
}

/** Adds the hosts that a variable calls workers, and removes those that one keeps out of the swarm. */
function withDeclaredWorkers<Host extends GroupedHost>(
  hosts: readonly Host[],
  chosen: Selection<Host>,
): Selection<Host> {
  const declared = withVariable(hosts, 'worker');
  if (declared.hosts.length > 0 && chosen.reason === OTHER_HOSTS) return declared;

  const kept = new Set(chosen.hosts.filter((host) => !isDeclared(host, 'none')));
  if (declared.hosts.every((host) => kept.has(host))) return { hosts: [...kept], reason: chosen.reason };
  return { hosts: [...kept.union(new Set(declared.hosts))], reason: `${chosen.reason}, and ${declared.reason}` };
}

/** `--topology` takes the first candidates. */
function managersFirst<Host extends GroupedHost>({ hosts, reason }: Selection<Host>): Selection<Host> {
  const rank = (host: Host): number => Number(isDeclared(host, 'worker')) - Number(isDeclared(host, 'manager'));
  return { hosts: hosts.toSorted((a, b) => rank(a) - rank(b)), reason };
}

/** Throws {@link UnclearRoles} if the workers that belt has chosen may belong to another swarm. */
function requireClearWorkers(
  workers: Selection<GroupedHost>,
  managerGroups: readonly string[],
  groups: readonly string[],
): void {
  const ofManagers = qualifiedGroups(groups, MANAGER);
  const own = new Set(managerGroups.filter((name) => ofManagers.includes(name)).map(qualifierOf));
  const ofRoles = [...ofManagers, ...qualifiedGroups(groups, WORKER)];

  const isOfAnotherSwarm = (name: string): boolean => own.size > 0 && !own.has(qualifierOf(name));
  const isIgnored = (name: string): boolean => workers.reason === OTHER_HOSTS && mentions(name, WORKER);
  const doubtful = new Set(ofRoles.filter((name) => isOfAnotherSwarm(name) || isIgnored(name)));
  if (!workers.hosts.some((host) => host.groups.some((group) => doubtful.has(group)))) return;

  const message = `No worker group found. The groups are: ${listed(groups)}`;
  throw new UnclearRoles(message, managerGroups, partnersOf(managerGroups, groups));
}

function requireGroups(named: readonly string[], groups: readonly string[]): void {
  const unknown = named.find((name) => name !== 'all' && !groups.includes(name));
  if (unknown !== undefined)
    throw new InventoryError(
      `No host that uses SSH is in group ${unknown}. The groups are: ${listed(['all', ...groups])}`,
    );
}

/** Throws {@link UnclearRoles} where belt would have to guess who holds the CA key, or which swarm a host is in. */
export function chooseRoles<Host extends GroupedHost>(hosts: readonly Host[], request: RoleRequest): Roles<Host> {
  const groups = [...new Set(hosts.flatMap((host) => host.groups))];
  requireGroups([...(request.managerGroups ?? []), ...(request.workerGroups ?? [])], groups);

  const found = request.workerGroups ? inGroups(hosts, request.workerGroups) : chooseWorkers(hosts, groups);
  const workers = request.workerGroups ? found : withDeclaredWorkers(hosts, found);
  const managerGroups = request.managerGroups ?? managerGroupsAmong(hosts, groups);
  const isOfSwarm = !groups.some((name) => means(name, WORKER)) && request.workerGroups === undefined;
  const unclear = managerGroups.length === 0 ? hosts.find((host) => isDeclared(host, 'unclear')) : undefined;
  if (unclear !== undefined) throw againstVariable(unclear, 'is neither clearly manager nor worker');

  const candidates =
    managerGroups.length > 0
      ? managersFirst(inGroups(hosts, managerGroups))
      : managersWithoutGroup(hosts, isOfSwarm ? found.hosts : hosts, groups);

  if (request.managerGroups === undefined) requireAgreement(hosts, candidates);
  if (request.workerGroups === undefined) requireClearWorkers(workers, managerGroups, groups);

  const nodes = new Set([...candidates.hosts, ...workers.hosts]);
  const count = request.managerCount ?? candidates.hosts.length;
  if (count > nodes.size) throw new InventoryError(`It has only ${nodes.size} hosts for ${count} managers`);

  const managers = [...nodes].slice(0, count);
  const named = new Set(request.managerGroups === undefined ? [] : candidates.hosts);
  const worker = managers.find((host) => !named.has(host) && (isCalled(host, WORKER) || isNonManager(host)));
  if (worker !== undefined)
    throw new UnclearRoles(`${worker.name} would be a manager, but the inventory calls it a worker`, managerGroups);

  const overruled = managers.find((host) => !named.has(host) && isDeclared(host, 'worker'));
  if (overruled !== undefined)
    throw againstVariable(overruled, `names a worker, but --topology requires ${count} managers`);

  const isResized = count !== candidates.hosts.length;
  return {
    managers: { hosts: managers, reason: candidates.reason + (isResized ? ', and --topology' : '') },
    workers: { hosts: [...nodes].slice(count), reason: workers.reason },
    leftOut: { hosts: hosts.filter((host) => !nodes.has(host)), reason: 'neither a manager nor a worker' },
  };
}
