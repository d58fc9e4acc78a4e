/** Asks bootstrapped machines to join, with one call on one connection each. Only `lifecycle/admit.ts` calls it. */
import { failed } from '../../machines/outcome.ts';
import type { NodeRole } from '../../schemas/shapes.ts';
import { hostOf } from '../../net/addresses.ts';
import { ownAddress } from '../../planning/network/reach.ts';
import {
  asBeltError,
  BeltError,
  CONNECT_FAILURE,
  isBeltError,
  type ErrorCode,
  type Outcome,
  cmd,
} from '../../errors.ts';
import type { Machine } from '../../machines/machine.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { runAll } from '../../concurrency/run-all.ts';
import { together } from '../../concurrency/together.ts';
import type { Report } from '../../machines/progress.ts';
import { bootstrapAll, unbootstrapped, unprepared } from '../client/operations.ts';
import type { SwarmAccess } from '../client/access.ts';
import { type JoinPlace, tryFromJoiner, tryFromManagers } from './preflight.ts';
import { checkRoutes, readSwarmBlocks } from '../network/subnets.ts';
import { prepareForManagers } from '../network/compact-log.ts';
import type { Command } from '../../hint.ts';

export interface Joined {
  readonly role: NodeRole;
  /** It was a node already. */
  readonly already: boolean;
  /** Docker's own words for it. */
  readonly says: string;
  /** The addresses that it may fail to reach later. */
  readonly warnings: readonly string[];
}

export interface JoinRequest {
  readonly machines: readonly Machine[];
  readonly role: NodeRole;
  /** `host:port` of the managers to join by, the nearest first. */
  readonly managers: readonly string[];
  /** Managers that may still be joining, whose ports are checked like those of the others. */
  readonly joiningManagers?: readonly string[] | undefined;
  /** Returns the commands that open Docker's ports in the firewalls of these machines. */
  readonly commandsToOpen?: ((names: readonly string[]) => Promise<readonly Command[]>) | undefined;
  /** The engines are in the swarm already, so their routes and ports are not checked. */
  readonly areMembers?: boolean;
  /** This command has started Docker's swarm, so its Raft log has no former address. */
  readonly hasFreshLog?: boolean;
  /** An earlier step of this command has bootstrapped the machines. */
  readonly isBootstrapped?: boolean;
}

/** The lifecycle's admission, for the code below it. */
export type Admit = (access: SwarmAccess, request: JoinRequest, report: Report) => Promise<Outcome<Joined>[]>;

/**
 * How long a node may take to be in, ms: a manager waits until those before it have caught up, and Docker takes its
 * joins one at a time.
 */
const JOIN_MS = 60_000;

/** How long a starting agent may refuse connections, and the interval between attempts, in ms. */
const AGENT_START = { forMs: 10_000, everyMs: 500 } as const;

/** Why machines got no agent, by their names. */
type Failures = ReadonlyMap<string, BeltError>;

/** The machines that are bootstrapped before they join: an agent that is there may be from before there was a mesh. */
export function joinersToBootstrap(access: SwarmAccess, machines: readonly Machine[]): readonly Machine[] {
  return access.cluster.mesh === true ? unprepared(access, machines) : unbootstrapped(access, machines);
}

const failuresOf = (outcomes: readonly Outcome<unknown>[]): Failures =>
  new Map(outcomes.flatMap((outcome) => (outcome.ok ? [] : [[outcome.name, outcome.error] as const])));

/** Returns the outcomes in the order of the machines. Safe to repeat. */
export async function joinMachines(
  access: SwarmAccess,
  request: JoinRequest,
  report: Report,
): Promise<Outcome<Joined>[]> {
  const { swarm } = access;
  const { machines } = request;
  const [[{ token }, { nodes }], check] = await together(
    Promise.all([swarm.cluster('token.show', { role: request.role }), swarm.cluster('cluster.nodes', {})]),
    preflight(access, { ...request, machines: request.areMembers ? [] : machines }, report),
  );
  const listed = new Map(nodes.map(({ name, id }) => [name, id]));
  report({ done: 0, failed: 0, total: request.machines.length, note: 'joining the swarm' });
  const managersFor = swarm.addressesFor(request.managers);
  const attempts = new JoinAttempts(access, report, (machine) =>
    ask(access, machine, { ...request, token, listed: listed.get(machine.name) ?? null, managersFor }, check),
  );
  await access.beforeJoin?.();
  if (request.role === 'manager' && !request.areMembers && !request.hasFreshLog)
    await prepareForManagers(swarm, { nodes, names: machines.map(({ name }) => name) }, access.signal);
  await attempts.join(machines);
  await joinAgain(access, attempts, machines, listed, report);
  return request.machines.map(({ name }) => attempts.outcomeOf(name));
}

/** Retries the machines whose agent was unreachable or untrusted, and bootstraps them again if that does not help. */
async function joinAgain(
  access: SwarmAccess,
  attempts: JoinAttempts,
  machines: readonly Machine[],
  listed: ReadonlyMap<string, string>,
  report: Report,
): Promise<void> {
  // In a join of thousands, an agent may only have been too busy to answer.
  await attempts.join(attempts.failedBy(machines, 'unreachable'));
  const silent = attempts.failedBy(machines, 'unreachable');
  const untrusted = attempts.failedBy(machines, 'certificate');
  // A node that was removed while it was off has a revoked certificate. It must forget the swarm to get a new one.
  for (const { name } of untrusted) if (!listed.has(name)) await access.swarm.forget(name).catch(() => undefined);
  await attempts.joinOnceListening(await repairAgents(access, attempts, silent, false, report));
  await attempts.join(await repairAgents(access, attempts, untrusted, 'key', report));
}

/** Machines are asked to join, and some of them again. */
class JoinAttempts {
  readonly #access: SwarmAccess;
  readonly #report: Report;
  readonly #ask: (machine: Machine) => Promise<Joined>;
  readonly #outcomes = new Map<string, Outcome<Joined>>();

  constructor(access: SwarmAccess, report: Report, ask: (machine: Machine) => Promise<Joined>) {
    this.#access = access;
    this.#report = report;
    this.#ask = ask;
  }

  async join(machines: readonly Machine[]): Promise<void> {
    for (const { name } of machines) this.#outcomes.delete(name);
    const done = [...this.#outcomes.values()].filter(({ ok }) => ok).length;
    const failed = this.#outcomes.size - done;
    const { limit, signal } = this.#access;
    const outcomes = await runAll(machines, this.#ask, {
      limit,
      signal,
      nameOf: ({ name }) => name,
      onDone: (_, more, failures) => this.#report({ done: done + more, failed: failed + failures }),
    });
    for (const outcome of outcomes) this.#outcomes.set(outcome.name, outcome);
  }

  /** Bootstrap leaves a running agent alone, even if systemd has just restarted it and its port is still closed. */
  async joinOnceListening(machines: readonly Machine[]): Promise<void> {
    let pending = machines;
    const attempt = async (): Promise<void> => {
      await this.join(pending);
      pending = pending.filter(({ name }) => {
        const outcome = this.outcomeOf(name);
        return !outcome.ok && outcome.error.reason === CONNECT_FAILURE.refused;
      });
    };

    await pollUntil(attempt, () => pending.length === 0, AGENT_START, this.#access.signal);
  }

  fail(failures: Failures): void {
    for (const [name, error] of failures) this.#outcomes.set(name, failed(name, error));
  }

  outcomeOf(name: string): Outcome<Joined> {
    return this.#outcomes.get(name) as Outcome<Joined>;
  }

  failedBy(machines: readonly Machine[], code: ErrorCode): Machine[] {
    return machines.filter(({ name }) => {
      const outcome = this.outcomeOf(name);
      return !outcome.ok && outcome.error.code === code;
    });
  }
}

/** Bootstraps machines whose agent is gone, as after they were recreated. Returns those that have one now. */
async function repairAgents(
  access: SwarmAccess,
  attempts: JoinAttempts,
  machines: readonly Machine[],
  renew: false | 'key',
  report: Report,
): Promise<readonly Machine[]> {
  if (machines.length === 0) return [];
  // These machines get another attempt, so they have not failed yet.
  report({ failed: 0 });
  const tellNote: Report = ({ note }) => (note === undefined ? undefined : report({ note }));
  const failures = await bootstrapAll(access, machines, { renew }, tellNote).then(
    failuresOf,
    // The machines that have joined are still reported.
    (error: unknown) => new Map(machines.map(({ name }) => [name, asBeltError(error)])),
  );
  attempts.fail(failures);
  return machines.filter(({ name }) => !failures.has(name));
}

/**
 * Whether a machine reaches what it needs and has no routes to the swarm's own addresses; warnings of what it can join
 * without. Rejects with `failed` or `refused`, which lead to no other bootstrap. `managers`: as the machine dials them.
 */
type Check = (machine: Machine, managers: readonly string[]) => Promise<string[]>;

/** Only machines with engines need it: agents have their own port, and dial one way. */
async function preflight(access: SwarmAccess, request: JoinRequest, report: Report): Promise<Check> {
  const { machines } = request;
  const { swarm, engineOf, cluster } = access;
  const joiners = new Set(machines.filter((machine) => engineOf(machine).kind === 'docker'));
  if (joiners.size === 0) return () => Promise.resolve([]);
  report({ done: 0, failed: 0, total: machines.length, note: 'checking connectivity' });
  const subnet = cluster.mesh === true ? (await swarm.cluster('cluster.status', {})).network.subnet : null;
  const [manager] = (await swarm.survey()).reachable;
  const [blocks, tryPorts] = await Promise.all([
    readSwarmBlocks(swarm, manager, subnet),
    portCheck(access, [...joiners], request),
  ]);
  return async (machine, managers) => {
    if (!joiners.has(machine)) return [];
    const warnings = await together(checkRoutes(swarm, machine.name, blocks, managers), tryPorts(machine, managers));
    return warnings.flat();
  };
}

/** Managers try the joiners now, each joiner the managers when its turn comes. */
async function portCheck(
  { swarm, signal, limit, cluster }: SwarmAccess,
  machines: readonly Machine[],
  { joiningManagers = [], commandsToOpen }: JoinRequest,
): Promise<Check> {
  // Over a mesh it is the leader that waits until a joiner is reached; an address that the user chose is known on the
  // machine alone: there the engines try it themselves.
  if (cluster.mesh === true || cluster.docker?.advertise !== undefined) return () => Promise.resolve([]);
  const joiners = machines.flatMap((machine): JoinPlace[] => {
    const host = ownAddress(machine);
    return host === null ? [] : [{ name: machine.name, host }];
  });
  const { voters, reachable } = await swarm.survey();
  const managers = voters
    .filter(({ name }) => reachable.includes(name))
    .map(({ name, address }) => ({ name, host: swarm.nodeAddress(name) ?? hostOf(address) }));
  for (const name of joiningManagers) {
    const host = swarm.nodeAddress(name);
    if (host !== null && !managers.some((manager) => manager.name === name)) managers.push({ name, host });
  }

  const found = await tryFromManagers(swarm, managers, joiners, limit, signal);
  const checked = new Set(joiners.map(({ name }) => name));
  return async ({ name }) => {
    if (!checked.has(name)) return [];

    const { closed, sentences } = await tryFromJoiner(swarm, name, managers);
    const incoming = found.get(name) ?? [];
    if (sentences.length + incoming.length === 0) return [];

    const commands = await commandsToOpen?.(incoming.length > 0 ? [...closed, name] : closed);
    const text = 'Open 2377/tcp, 7946/tcp+udp and 4789/udp between the nodes, then rerun the command.';
    throw new BeltError('failed', [...sentences, ...incoming].join('; '), {
      machine: name,
      hint: commands?.length ? { commands, text, verbatim: true } : { rerun: true, text },
    });
  };
}

interface Asked extends JoinRequest {
  readonly token: string;
  /** The id under which the cluster lists the machine. */
  readonly listed: string | null;
  /** The managers' addresses as the machine of a name dials them. */
  readonly managersFor: (name: string) => string[];
}

const lostStateError = (name: string): BeltError =>
  new BeltError('refused', `The swarm already has a node named ${name}, but the machine has lost its node state`, {
    machine: name,
    hint: cmd`belt swarm leave ${name} --dry-run`,
  });

/** One machine's join. */
async function ask(
  { swarm }: SwarmAccess,
  machine: Machine,
  { managersFor, token, role, listed }: Asked,
  check: Check,
): Promise<Joined> {
  const managers = managersFor(machine.name);
  const warnings = await check(machine, managers);
  const joined = await swarm
    .node(machine.name, 'node.join', { managers, token, listed }, { timeoutMs: JOIN_MS, isLast: true })
    .catch((error: unknown) => {
      throw listed !== null && isBeltError(error, 'refused') && !error.retryable ? lostStateError(machine.name) : error;
    });
  if (joined.already && joined.role !== role) {
    throw new BeltError('refused', `${machine.name} is already in the swarm as a ${joined.role}`, {
      machine: machine.name,
      hint: cmd`belt swarm ${role === 'manager' ? 'promote' : 'demote'} ${machine.name}`,
    });
  }
  const says = joined.already
    ? `This node is already part of the swarm as a ${joined.role}.`
    : `This node joined a swarm as a ${joined.role}.`;
  return { role: joined.role, already: joined.already, says, warnings };
}
