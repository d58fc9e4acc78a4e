/** Builds printable plans for swarm operations from the state observed before any change. Pure. */
import type { ManagersBefore } from '../../planning/steps/check.ts';
import { StepList, type Step } from '../../planning/steps/step.ts';
import { lossOrder, quorumOf } from '../../planning/topology/quorum.ts';
import type { FormPlan } from './form.ts';
import type { RebuildPlan } from '../recovery/rebuild-plan.ts';
import type { RestorePlan } from '../recovery/restore-plan.ts';
import type { Survey } from '../client/survey.ts';

type Seen = Pick<Survey, 'voters' | 'reachable' | 'leader'>;
const namesOf = (things: readonly { readonly name: string }[]): string[] => things.map(({ name }) => name);
const OPEN = 'update the cloud firewall rules, if belt manages them';
const LACK = 'install the agent, engine and certificates if missing';
const IDLE = 'managers of a large swarm do not run tasks';
const begin = ({ voters, reachable }: Seen): StepList => new StepList(namesOf(voters), reachable);

/** The managers that a plan is checked against. Null if too few answered, because the others may still have quorum. */
export function managersOf({ voters, reachable, leader }: Seen): ManagersBefore | null {
  return reachable.length < quorumOf(voters.length) ? null : { managers: namesOf(voters), reachable, leader };
}

export interface FormStepsInput {
  /** Machines with leftover state from a swarm whose managers are all gone. */
  readonly leaving: readonly string[];
  /** Whether to drain the managers once all have joined. */
  readonly drains: boolean;
}

/** `belt swarm form`: bootstraps all machines, creates the first manager, then joins the others. */
export function formSteps(
  { managers, first, begun }: FormPlan,
  seen: Seen,
  { leaving, drains }: FormStepsInput,
): Step[] {
  const voting = new Set(namesOf(seen.voters));
  const others = namesOf(managers).filter((name) => name !== first.name);
  const coming = others.filter((name) => !voting.has(name));
  const list = begin(seen)
    .add('leave', leaving, 'discard what is left of the old swarm')
    .add('open', namesOf(managers), OPEN)
    .add('bootstrap', namesOf(managers), LACK);
  if (!begun) list.add('init', [first.name], 'first manager', { as: 'manager', gains: [first.name] });
  const there = others.filter((name) => voting.has(name));
  return list
    .add('join', there, 'already managers; finish an interrupted join', { as: 'manager' })
    .add('join', coming, 'additional managers', { as: 'manager', gains: coming })
    .add('drain', drains ? namesOf(managers) : [], IDLE).steps;
}

export interface JoinStepsInput {
  readonly names: readonly string[];
  /** The machines that must be bootstrapped first. */
  readonly bare: readonly string[];
  readonly role: 'manager' | 'worker';
  /** The managers to drain first. */
  readonly drains: readonly string[];
  /** A dead or removed node whose mesh address the single joining machine takes over. */
  readonly heirOf?: string | undefined;
  /** The reason for the join, for the journal. */
  readonly why?: string | undefined;
}

/** `belt swarm join`. */
export function joinSteps({ names, bare, role, drains, heirOf, why }: JoinStepsInput, seen: Seen): Step[] {
  return begin(seen)
    .add('open', names, OPEN)
    .add('forget', heirOf === undefined ? [] : [heirOf], `${names[0]} takes over its mesh address`)
    .add('drain', drains, IDLE)
    .add('bootstrap', bare, LACK)
    .add('join', names, why ?? `as ${role}s`, { as: role, gains: role === 'manager' ? names : [] }).steps;
}

/** The extra steps before and after nodes or machines are removed. */
export interface Around {
  /** The nodes to drain first. */
  readonly drained: readonly string[];
  /** Hosts that belt did not create, from which the agent is uninstalled. */
  readonly cleared: readonly string[];
}

const AS_IT_IS: Around = { drained: [], cleared: [] };
const MOVES = 'move tasks to other nodes';
const CLEARED = "uninstall belt's agent from existing hosts";

/** `belt swarm leave`: workers first, because they need the managers, then one manager at a time, the leader last. */
export function leaveSteps(names: readonly string[], seen: Seen, { drained, cleared }: Around = AS_IT_IS): Step[] {
  const { reachable, leader } = seen;
  const voters = namesOf(seen.voters);
  const ordered = leaveOrder(names, seen);
  const list = begin(seen)
    .add('drain', drained, MOVES)
    .add(
      'leave',
      ordered.filter((name) => !voters.includes(name)),
      'the machine keeps running',
    );
  for (const name of ordered.filter((one) => voters.includes(one))) {
    const why = reachable.includes(name) ? 'the machine keeps running' : 'unreachable, so removed by force';
    list.add('leave', [name], name === leader ? `${why}; the leader leaves last` : why, { loses: [name] });
  }
  return list.add('clear', cleared, CLEARED).steps;
}

/** Order: workers, unreachable managers, other managers, then the leader. */
function leaveOrder(names: readonly string[], { voters, reachable, leader }: Seen): string[] {
  const ordered = lossOrder({ voters: namesOf(voters), reachable, losing: names });
  return [...ordered.filter((name) => name !== leader), ...ordered.filter((name) => name === leader)];
}

/** The replacements for lost managers. */
export interface Heirs {
  /** Existing machines. */
  readonly heirs: readonly string[];
  /** Machines to create. That happens after the survivor has recovered, because it can take minutes or fail. */
  readonly made: readonly string[];
}

/** `belt swarm rebuild`. Empty if there is nothing to repair. */
export function rebuildSteps(plan: RebuildPlan, { heirs, made }: Heirs, seen: Seen): Step[] {
  const { survivor, rejoin, gone } = plan;
  if (!plan.reform && [rejoin, gone, heirs, made].every(({ length }) => length === 0)) return [];
  const managed = new Set(namesOf(survivor.raft.members.filter(({ voter }) => voter)));
  const survivors = plan.survivors.map(({ machine }) => machine);
  const list = begin(seen).add('open', [...new Set([...heirs, ...survivors])], OPEN);
  if (plan.reform)
    list.add(
      'rebuild',
      [survivor.machine],
      'has the newest state of the surviving managers, and becomes the only manager',
      { as: 'manager', restarts: [survivor.machine] },
    );
  const managers = rejoin.filter((name) => managed.has(name));
  const back = `reconnect to ${survivor.machine}`;
  const instead = 'replaces a lost manager';
  const workers = rejoin.filter((name) => !managed.has(name));
  return list
    .add('forget', gone, 'the machine no longer exists', { loses: gone })
    .add('rejoin', managers, back, { as: 'manager', gains: managers })
    .add('rejoin', workers, back)
    .add('join', heirs, instead, { as: 'manager', gains: heirs })
    .add('create', made, 'recreate lost machines')
    .add('open', made, OPEN)
    .add('join', made, instead, { as: 'manager', gains: made }).steps;
}

/** The names that `belt rm` removes. */
export interface Removed {
  /** Machines that are destroyed. */
  readonly destroyed: readonly string[];
  /** Hosts that belt did not create. */
  readonly kept: readonly string[];
  /** The swarm nodes among both lists. */
  readonly nodes: readonly string[];
}

/** `belt rm`: destroys machines, or only forgets those that belt did not create. Then removes their nodes. */
export function removeSteps({ destroyed, kept, nodes }: Removed, seen: Seen, { drained, cleared }: Around): Step[] {
  const gone = nodes.filter((name) => destroyed.includes(name));
  return begin(seen)
    .add('drain', drained, MOVES)
    .add('clear', cleared, CLEARED)
    .add('destroy', destroyed, 'deletes all data on the machine', { silences: destroyed })
    .add('forget', kept, 'not created by belt, so the host keeps running', { loses: kept })
    .add('forget', gone, 'remove the node from the swarm', { loses: gone }).steps;
}

/** `belt certs rotate`: every node trusts both CAs before the first certificate changes. */
export function rotateSteps(nodes: readonly string[], seen: Seen): Step[] {
  return begin(seen)
    .add('rotate', nodes, 'trust both the old and the new CA')
    .add('rotate', nodes, 'issue certificates from the new CA')
    .add('rotate', nodes, 'stop trusting the old CA, and change the join tokens').steps;
}

export interface RestoreStepsInput {
  /** Node IDs by name, from the backup or from the managers that an earlier run restored. */
  readonly known: ReadonlyMap<string, string>;
  /** Whether Docker's Swarm state is restored too. */
  readonly services: boolean;
  /** The machines to create first. */
  readonly made: readonly string[];
  /** Workers whose machines are new. */
  readonly bare: readonly string[];
}

/** `belt swarm restore`. */
export function restoreSteps(plan: RestorePlan, { known, services, made, bare }: RestoreStepsInput): Step[] {
  const { target, others, workers } = plan;
  const back = workers.filter(({ name, id }) => known.get(name) === id);
  const strangers = namesOf(workers.filter((one) => !back.includes(one)));
  const coming = [...namesOf([target, ...others]), ...bare];
  const what = services ? 'restore the backup, including services' : 'restore the backup';
  return new StepList([], [])
    .add('create', made, 'recreate lost machines')
    .add('open', coming, OPEN)
    .add('bootstrap', coming, LACK)
    .add('restore', [target.name], what, { as: 'manager', restarts: [target.name] })
    .add('rejoin', namesOf(back), 'workers that are in the backup', { as: 'worker' })
    .add('join', strangers, 'workers that joined after the backup was taken', { as: 'worker' })
    .add('join', bare, 'replaces a lost worker', { as: 'worker' })
    .add('join', namesOf(others), 'additional managers', { as: 'manager', gains: namesOf(others) }).steps;
}
